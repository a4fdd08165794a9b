package http

import (
	"context"
	"io"
	"net/http/httptest"
	"strings"
	"testing"
)

// canceledContext returns a context that makes blocking calls return at once.
func canceledContext() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

func TestAnAnnouncedBodyTakesNoMemory(t *testing.T) {
	s, _ := startNode(t)
	out, in := io.Pipe()
	r := httptest.NewRequest("POST", "/api/definitions", out)
	r.RemoteAddr, r.ContentLength = "127.0.0.1:1000", largeBodyBytesMax
	r.SetBasicAuth("guest", "guest")
	w, done := httptest.NewRecorder(), make(chan struct{})
	go func() {
		defer close(done)
		s.dispatch(w, r)
	}()
	if _, err := io.WriteString(in, "{"); err != nil {
		t.Fatal(err)
	}
	if s.port.Usage().MemoryHolders != 0 {
		t.Error("the request holds budget after one byte of its body, want none")
	}
	in.CloseWithError(io.ErrUnexpectedEOF)
	if <-done; w.Code != 400 || !strings.Contains(w.Body.String(), "incomplete") {
		t.Errorf("response to an interrupted body = %d %s, want 400 with \"incomplete\"", w.Code, w.Body)
	}
}

func TestOneUserCannotFillAPool(t *testing.T) {
	p := newPools(&Config{})[searchPool]
	var leaves []func()
	fill := func(user string) (n int) {
		for leave, entered := p.enter(canceledContext(), user); entered; leave, entered = p.enter(canceledContext(), user) {
			leaves, n = append(leaves, leave), n+1
		}
		return n
	}
	if ann, bob := fill("ann"), fill("bob"); ann != 6 || bob != 2 {
		t.Errorf("the first user got %d of 8 slots and the second %d, want 6 and 2", ann, bob)
	}
	for _, leave := range leaves {
		leave()
	}
	if len(p.slots) != 0 || len(p.users) != 0 {
		t.Errorf("the pool has %d used slots and %d users after all have left, want none", len(p.slots), len(p.users))
	}
}
