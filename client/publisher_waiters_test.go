package client

import (
	"context"
	"errors"
	"testing"
)

// TestWaitersAreFIFO checks that when the in-flight limits allow another message, the oldest
// waiting publisher is admitted and no other one wakes.
func TestWaitersAreFIFO(t *testing.T) {
	p := &Publisher{autoSequence: true, conf: PublisherConfig{InFlight: 2, InFlightBytes: 10}, unconfirmed: unconfirmedSet{firstTag: 1}}
	enter := func(bytes int) (*publication, *waiter) {
		x := &publication{message: outgoing{Body: make([]byte, bytes)}}
		w, err := p.addOrWait(x)
		if err != nil {
			t.Fatal(err)
		}
		return x, w
	}
	free := func(x *publication) {
		p.mu.Lock()
		defer p.unlock()
		p.giveUp(x, errors.New("over"))
	}
	has := func(w *waiter) bool {
		select {
		case <-w.ready:
			return true
		default:
			return false
		}
	}
	first, _ := enter(5)
	second, _ := enter(5)
	var waiting []*waiter
	for _, bytes := range []int{1, 9, 1, 1} {
		_, w := enter(bytes)
		waiting = append(waiting, w)
	}
	expect := func(served int) {
		t.Helper()
		for i, w := range waiting {
			if has(w) != (i < served) {
				t.Fatalf("waiter %d admitted = %v, want only the first %d admitted", i, has(w), served)
			}
		}
	}
	expect(0)
	free(first)
	expect(1) // the second waiter does not fit, and holds up those behind it
	free(second)
	expect(2)
	free(waiting[0].pub)
	expect(3)
	if !p.cancelWait(waiting[3]) || p.cancelWait(waiting[3]) || p.cancelWait(waiting[0]) {
		t.Error("cancelWait must succeed once, and only for a waiter that was not admitted")
	}
	over, cancel := context.WithCancel(t.Context())
	cancel()
	p.cancel = func() {}
	if err := p.Close(over); !errors.Is(err, context.Canceled) {
		t.Errorf("Close() with a canceled context and messages in flight = %v, want context.Canceled", err)
	}
	if _, err := p.addOrWait(&publication{}); !errors.Is(err, ErrClosed) {
		t.Errorf("addOrWait() = %v, want ErrClosed", err)
	}
}
