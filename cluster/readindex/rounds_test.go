package readindex

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/triagemq/triagemq/testing/faketime"
)

// TestRounds: calls that wait for the same round are served by one answer, and none by one to a question that was asked before it.
func TestRounds(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		asked := uint64(0)
		r := Rounds{Go: func(run func()) error { go run(); return nil }}
		r.Ask = func(context.Context) (uint64, error) {
			asked++
			index := asked
			time.Sleep(time.Second)
			return index, nil
		}
		answers := make(chan uint64, 3)
		for range 3 { // the first begins a round, the others wait for the next one
			go func() {
				index, err := r.Await(t.Context())
				if err != nil {
					t.Error(err)
				}
				answers <- index
			}()
			synctest.Wait()
		}
		if a, b, c := <-answers, <-answers, <-answers; a != 1 || b != 2 || c != 2 {
			t.Errorf("answered by the rounds %d, %d, %d", a, b, c)
		}
	})
}

// TestConfirm: of two followers one is silent, and costs one question however often the others are asked.
func TestConfirm(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		over := make(chan struct{})
		var silent atomic.Int64 // questions to the one of that name
		f := Followers{Over: over, Go: func(run func()) error { go run(); return nil }, Follows: func(voter string) bool {
			if voter == "silent" {
				silent.Add(1)
				time.Sleep(time.Hour)
			}
			return voter == "b"
		}}
		for range 100 {
			if !f.Confirm(t.Context(), []string{"b", "silent"}) {
				t.Fatal("no majority")
			}
		}
		if n := silent.Load(); n != 1 {
			t.Errorf("%d questions to the silent one", n)
		}
		if f.Confirm(t.Context(), []string{"c", "d"}) {
			t.Error("confirmed by nobody")
		}
		close(over)
		time.Sleep(2 * time.Hour)
	})
}
