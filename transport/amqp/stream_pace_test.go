package amqp

import (
	"testing"
	"time"
)

func TestReplaysArePacedOnlyBesidePublishers(t *testing.T) {
	const cost = time.Millisecond
	b, now := replayBudget{spareCores: 2}, time.Unix(1000, 0)
	for i, step := range []struct {
		advance   time.Duration
		published uint64
		wantWait  time.Duration
	}{
		{0, 0, 0}, {0, 0, 0},
		{time.Second, 1, 0}, {0, 1, 0},
		{paceQuiet, 2, 0}, {0, 2, cost * paceDivisor / 2}, {cost, 3, cost*paceDivisor - cost},
		{2 * paceQuiet, 3, 0}, {0, 3, 0},
	} {
		now = now.Add(step.advance)
		if got := b.charge(now, cost, step.published).Sub(now); got != step.wantWait {
			t.Errorf("step %d: the feed waits for %v, want %v", i, got, step.wantWait)
		}
	}
}

func TestGrowthOfAStreamPaysForReading(t *testing.T) {
	var p feedPace
	for i, step := range []struct{ records, end, wantCharged uint64 }{{100, 1000, 100}, {100, 1010, 80}, {100, 1110, 0}, {150, 1110, 50}} {
		for range step.records {
			p.count(0)
		}
		if got, want := p.take(step.end), time.Duration(step.wantCharged)*paceRecordCost; got != want {
			t.Errorf("step %d: the cost is %v, want %v", i, got, want)
		}
	}
}
