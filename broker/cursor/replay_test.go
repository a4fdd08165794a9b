package cursor

import (
	"testing"
	"time"
)

func TestReplayLimiter(t *testing.T) {
	l, now := replayLimiter{bytesPerSecond: 1000}, time.Unix(1000, 0)
	for i, step := range []struct {
		advance   time.Duration
		readBytes int
		wantWait  time.Duration
	}{
		{0, 1000, time.Second - replayBurst},
		{0, 2000, 3*time.Second - replayBurst},
		{3 * time.Second, 0, -replayBurst},
		{time.Hour, 1000, time.Second - replayBurst},
	} {
		now = now.Add(step.advance)
		if got := l.charge(now, step.readBytes).Sub(now); got != step.wantWait {
			t.Errorf("step %d: the consumer waits for %v, want %v", i, got, step.wantWait)
		}
	}
}

func TestOnlyAReplayWithALimitWaits(t *testing.T) {
	for name, c := range map[string]struct {
		bytesPerSecond int64
		next           uint64
		waits          bool
	}{
		"during a replay": {1, 9, true},
		"at its end":      {1, 10, false},
		"without a limit": {0, 9, false},
	} {
		replay := Replay{End: 10}
		replay.Count(c.next-1, 1000)
		if waits := NewLimits(c.bytesPerSecond).Charge(&replay, c.next).After(time.Now()); waits != c.waits {
			t.Errorf("%s: the consumer waits = %v, want %v", name, waits, c.waits)
		}
	}
}
