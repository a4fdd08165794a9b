package client

import "testing"

func TestLatch(t *testing.T) {
	var early, late latch
	ch := early.channel()
	if isClosed(ch) || early.hasBeenSet() {
		t.Error("a new latch is set")
	}
	early.set()
	late.set()
	if !isClosed(ch) {
		t.Error("the channel of a waiter was not closed")
	}
	if early.channel() != ch {
		t.Error("the channel has changed")
	}
	if !late.hasBeenSet() || !isClosed(late.channel()) {
		t.Error("a latch that was set without a waiter is not set")
	}
}
