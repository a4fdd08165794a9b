package alone

import "testing"

// Node.Close stops the log and then waits for the node, which may be sending at that moment.
func TestSendFailsOnceTheLogHasStopped(t *testing.T) {
	stopped := make(chan struct{})
	l := &localLog{items: make(chan []byte), stopped: stopped}
	s, err := l.OpenStream(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	close(stopped)
	if s.Send([]byte("item")) == nil {
		t.Error("Send() succeeded without a log")
	}
}
