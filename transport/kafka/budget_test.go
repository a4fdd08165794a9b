package kafka

import (
	"testing"
	"testing/synctest"

	"github.com/triagemq/triagemq/testing/faketime"
)

func TestSmallReservationDoesNotOvertakeALargeOne(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		b := budget{maxBytes: 100}
		wantUsed := func(when string, want int) {
			t.Helper()
			synctest.Wait()
			if got := b.usedBytes(); got != want {
				t.Fatalf("%s, %d bytes are in use, want %d", when, got, want)
			}
		}
		b.tryTake(30)
		b.tryTake(30)
		wantUsed("after two reservations that fit", 60)
		go b.take(t.Context(), 150)
		wantUsed("while a large reservation waits", 60)
		if !b.isContested(30) {
			t.Error("the budget does not count as contested")
		}
		go b.take(t.Context(), 10)
		wantUsed("with a small one behind it", 60)
		b.add(-60)
		wantUsed("once the budget is unused", 150)
		b.add(-150)
		wantUsed("after the large one", 10)
	})
}
