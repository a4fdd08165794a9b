package amqp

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
			t.Errorf("step %d: the feed waits for %v, want %v", i, got, step.wantWait)
		}
	}
}

// TestReplayLimitAppliesOnlyToOldMessages uses a limit at which each message takes minutes.
func TestReplayLimitAppliesOnlyToOldMessages(t *testing.T) {
	config := testConfig()
	config.ReplayBytesPerSecond = 1
	f := newStreamFixture(t, config)
	first, second := f.connect(), f.connect()
	first.fill("s", "stream", 2)
	first.do("basic.qos PrefetchCount=10")
	first.consume("s", "c")
	first.expect(0, 1)
	first.post("publish s new")
	first.expect(2)

	second.do("basic.qos PrefetchCount=10")
	second.consume("s", "c")
	first.post("publish s newer")
	first.expect(3)
	second.expectNoMore()
	second.do("basic.cancel ConsumerTag=c")
}
