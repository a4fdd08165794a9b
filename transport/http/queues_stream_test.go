package http

import (
	"fmt"
	"net"
	"net/http/httptest"
	"testing"
)

// disconnectedWriter is the response writer of a client whose connection has been closed.
type disconnectedWriter struct {
	*httptest.ResponseRecorder
	offeredBytes int
}

func (w *disconnectedWriter) Write(b []byte) (int, error) {
	w.offeredBytes += len(b)
	return 0, net.ErrClosed
}

func TestAQueueListEndsWhenItsClientHasGone(t *testing.T) {
	s, _ := startNode(t)
	for i := range 150 {
		s.runSteps(t, []step{{"PUT", fmt.Sprintf("queues/%%2F/q%d", i), "{}", 201, ""}})
	}
	if size := s.call("GET", "queues", "").Body.Len(); size < 3*streamFlushBytes {
		t.Fatalf("the whole list has %d bytes, want at least three buffers", size)
	}

	r := httptest.NewRequest("GET", "/api/queues", nil)
	r.RemoteAddr = "127.0.0.1:1000"
	r.SetBasicAuth("guest", "guest")
	w := &disconnectedWriter{ResponseRecorder: httptest.NewRecorder()}
	s.dispatch(w, r)
	if w.Code != 200 {
		t.Fatalf("status = %d, want 200", w.Code)
	}
	if w.offeredBytes >= 2*streamFlushBytes {
		t.Errorf("%d bytes were written to a closed connection, want only the first buffer", w.offeredBytes)
	}
}
