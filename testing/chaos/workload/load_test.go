package workload

import (
	"testing"
	"time"
)

func TestSlowdown(t *testing.T) {
	for rate, want := range map[int]int{1: slowdownMax, 15: 10, 50: 3, FullRate: 1, 1000: 1} {
		env := Env{Rate: rate, Nodes: []Node{{Name: "n1"}, {Name: "n2", Standby: true}}}
		if got := env.slowdown(); got != want {
			t.Errorf("slowdown() at the rate %d = %d, want %d", rate, got, want)
		}
		nodes := env.pacedNodes()
		if pause := nodes[0].extraPause; pause != 0 {
			t.Errorf("extra pause for an active node at the rate %d = %v, want none", rate, pause)
		}
		if pause := retryEvery + nodes[1].extraPause; pause != retryEvery*time.Duration(want) {
			t.Errorf("pause for a standby at the rate %d = %v, want %d times %v", rate, pause, want, retryEvery)
		}
	}
}

// TestLowRateKeepsLargeBatches checks that the broker needs several steps to move a batch.
func TestLowRateKeepsLargeBatches(t *testing.T) {
	const brokerStep = 500
	if isFull := fullByCount(Env{Rate: 1}); isFull(brokerStep, 0) {
		t.Errorf("a batch of %d messages is full, want a larger one", brokerStep)
	}
}

func TestPacerCatchesUpOnlyBriefly(t *testing.T) {
	p := newPacer(10, 1)
	began := p.last
	for _, c := range []struct {
		at   time.Duration
		want int
	}{{time.Second, 10}, {time.Minute, 31}, {time.Minute + time.Second, 10}} {
		if got := p.due(began.Add(c.at)); got != c.want {
			t.Errorf("due() after %v = %d, want %d", c.at, got, c.want)
		}
	}
}

// TestPacersAreOutOfStep checks that many slow publishers add up to a steady load.
func TestPacersAreOutOfStep(t *testing.T) {
	const publishers = 100
	due := 0
	for range publishers {
		p := newPacer(1, 3600)
		due += p.due(time.Now().Add(p.interval / 2))
	}
	if due == 0 || due == publishers {
		t.Errorf("%d of %d publishers are due after half an interval, want some of them", due, publishers)
	}
}
