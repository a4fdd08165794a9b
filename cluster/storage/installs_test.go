package storage

import (
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/faketime"
)

// TestLogIsKeptForAnInstall: while a snapshot is on its way, and a while longer, compaction spares the log behind it; not for ever, and not on a full disk.
func TestLogIsKeptForAnInstall(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		u := NewUsage(1<<40, 64<<20, time.Second)
		for i := uint64(1); i <= 2000; i++ {
			u.Add(i, 64<<10, time.Now(), func() int64 { return 0 })
		}
		want := func(what string, low, high uint64) {
			t.Helper()
			if got := keptOf(u, 2000, time.Now()); got < low || got > high {
				t.Errorf("%s: %d entries are kept, want %d to %d", what, got, low, high)
			}
		}
		want("no install", 1000, 1100)
		end := u.Installs.Begin("a", 500)
		other := u.Installs.Begin("b", 300)
		time.Sleep(time.Hour)
		want("under way", 1701, 1701)
		other(false)
		want("one failed", 1501, 1501)
		end(true)
		time.Sleep(installGrace)
		want("installed", 1501, 1501)
		u.Tight.Store(true)
		want("installed, on a full disk", 0, 0)
		u.Tight.Store(false)
		time.Sleep(time.Second)
		want("over", 0, 1100)
		older, newer := u.Installs.Begin("a", 100), u.Installs.Begin("a", 900)
		older(false)
		want("a second attempt", 1101, 1101)
		newer(true)
	})
}

// keptOf is how many entries are left of a log that ends with last and is wholly in a snapshot.
func keptOf(u *Usage, last uint64, now time.Time) uint64 {
	return last + 1 - min(last+1, u.keepFrom(now))
}
