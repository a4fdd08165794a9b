package main

import (
	"strings"
	"testing"
	"time"
)

func TestIdleTimeIsRead(t *testing.T) {
	for stat, want := range map[string]time.Duration{
		"cpu  4705 356 584 3699 23 23 0 0 0 0\ncpu0 1 2 3 4 5 6 7 8 9 10\n": 37220 * time.Millisecond,
		"cpu  0 0 0 0 0 0 0 0 0 0\n":                                        0,
		"cpu  4705 356 584 3699\n":                                          0,
		"":                                                                  0,
	} {
		if got, ok := idleIn(strings.NewReader(stat)); ok != (want > 0) || ok && got != want {
			t.Errorf("%q: %v, %v; want %v", stat, got, ok, want)
		}
	}
}

func TestUsedTimeGrows(t *testing.T) {
	times := systemTimes()
	for before, began := times.used(), time.Now(); times.used() < before+10*time.Millisecond; {
		if time.Since(began) > time.Minute {
			t.Fatalf("%v, and %v after a minute of work", before, times.used())
		}
	}
}
