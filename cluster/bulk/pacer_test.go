package bulk

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/seeds"
)

// transfer is one of the requests that share a simulated link.
type transfer struct {
	Pacer
	left    int
	acks    []time.Time // when the outstanding acknowledgments arrive
	behind  bool        // the receiver is a follower that is behind
	distant bool        // the receiver is a standby
	took    time.Duration
}

// link is a simulated network link with an unlimited queue.
type link struct {
	rate            int // bytes per second
	burst           int // bytes that pass at once after a pause
	roundTrip       time.Duration
	schedulingDelay func() time.Duration // delays each acknowledgment if not nil
}

// simulate sends requests of the given sizes over the link concurrently. It returns the total time
// and the longest time that a byte spent in the queue.
func simulate(l link, sizes ...int) (took, queued time.Duration) {
	transfers := make([]*transfer, len(sizes))
	for i, size := range sizes {
		transfers[i] = &transfer{left: size}
	}
	return simulateTransfers(l, transfers...)
}

func simulateTransfers(l link, transfers ...*transfer) (took, queued time.Duration) {
	start := time.Unix(1e9, 0)
	now, idle := start, start // idle is when the link's queue will be empty, ignoring the burst
	burst := l.transmitTime(l.burst)
	for _, f := range transfers {
		if f.distant {
			f.BeginDistant(now)
		} else {
			f.Begin(now)
		}
		if f.behind {
			f.catchUp()
		}
	}
	for {
		var first *transfer
		for _, f := range transfers {
			for f.left > 0 {
				size := f.Next(f.left)
				if size == 0 {
					break
				}
				f.Sent(size, now)
				f.left -= size
				if idle.Before(now.Add(-burst)) {
					idle = now.Add(-burst)
				}
				idle = idle.Add(l.transmitTime(size))
				at := now.Add(max(0, idle.Sub(now)) + l.roundTrip)
				queued = max(queued, idle.Sub(now))
				if l.schedulingDelay != nil {
					at = at.Add(l.schedulingDelay())
				}
				if k := len(f.acks); k > 0 && at.Before(f.acks[k-1]) {
					at = f.acks[k-1]
				}
				f.acks = append(f.acks, at)
			}
			if len(f.acks) > 0 && (first == nil || f.acks[0].Before(first.acks[0])) {
				first = f
			}
		}
		if first == nil {
			return now.Sub(start), queued
		}
		now, first.acks = first.acks[0], first.acks[1:]
		first.Confirmed(now)
		first.took = now.Sub(start)
	}
}

func (l link) transmitTime(bytes int) time.Duration {
	return time.Duration(bytes) * time.Second / time.Duration(l.rate)
}

// TestPacingKeepsTheLinkQueueShort sends the largest message to two followers. The queueing delay
// must stay well below the leader's lease (250 ms) minus the heartbeat interval (100 ms), and the
// link must be well utilized.
func TestPacingKeepsTheLinkQueueShort(t *testing.T) {
	const message = 16 << 20
	// Each case gives the link, the sizes of the concurrent requests, the longest acceptable
	// queueing delay, and the lowest acceptable utilization.
	for _, tt := range []struct {
		name   string
		link   link
		sizes  []int
		queued time.Duration
		used   float64 // minimum utilization of the link
	}{
		{"10 Mbit/s", link{rate: 10_000_000 / 8, roundTrip: time.Millisecond}, []int{message, message}, 100 * time.Millisecond, 0.95},
		{"10 Mbit/s, long round trip", link{rate: 10_000_000 / 8, roundTrip: 30 * time.Millisecond}, []int{message, message}, 100 * time.Millisecond, 0.9},
		{"10 Mbit/s, one follower", link{rate: 10_000_000 / 8, roundTrip: time.Millisecond}, []int{message}, 100 * time.Millisecond, 0.95},
		{"10 Mbit/s rate limit, busy machines", link{rate: 10_000_000 / 8, burst: 32 << 10, roundTrip: time.Millisecond, schedulingDelay: busyMachineDelay()}, []int{message, message}, 100 * time.Millisecond, 0.9},
		{"100 Mbit/s", link{rate: 100_000_000 / 8, roundTrip: time.Millisecond}, []int{message, message}, 100 * time.Millisecond, 0.95},
		{"1 Gbit/s, long round trip", link{rate: 1_000_000_000 / 8, roundTrip: 30 * time.Millisecond}, []int{message, message}, 100 * time.Millisecond, 0.3},
		{"10 Gbit/s", link{rate: 10_000_000_000 / 8, roundTrip: 100 * time.Microsecond}, []int{message, message}, 100 * time.Millisecond, 0.8},
	} {
		took, queued := simulate(tt.link, tt.sizes...)
		bytes := 0
		for _, size := range tt.sizes {
			bytes += size
		}
		used := float64(bytes) / float64(tt.link.rate) / took.Seconds()
		t.Logf("%s: took %v, link utilization %.0f%%, longest queueing delay %v", tt.name, took, 100*used, queued)
		if queued > tt.queued || used < tt.used {
			t.Errorf("%s: queueing delay = %v, utilization = %.0f%%; want at most %v and at least %.0f%%", tt.name, queued, 100*used, tt.queued, 100*tt.used)
		}
	}
}

// TestFollowerThatIsBehindGetsTheLargerShare sends the same amount to two followers at once. The
// queueing delay may exceed that of TestPacingKeepsTheLinkQueueShort by catchUpDelay.
func TestFollowerThatIsBehindGetsTheLargerShare(t *testing.T) {
	for _, roundTrip := range []time.Duration{time.Millisecond, 30 * time.Millisecond} {
		for order := range 2 {
			transfers := []*transfer{{left: 4 << 20}, {left: 4 << 20}}
			behind, other := transfers[order], transfers[1-order]
			behind.behind = true
			_, queued := simulateTransfers(link{rate: 10_000_000 / 8, roundTrip: roundTrip}, transfers...)
			if behind.took > other.took*9/10 || queued > 115*time.Millisecond {
				t.Errorf("with a round trip of %v, the follower that is behind took %v, the other took %v, and the queueing delay was %v; want a tenth less time, and a delay of at most 115ms", roundTrip, behind.took, other.took, queued)
			}
		}
	}
}

// busyMachineDelay returns the scheduling delays of a busy machine, with a median of 10 ms and
// peaks of 100 ms.
func busyMachineDelay() func() time.Duration {
	rng := rand.New(rand.NewPCG(1, 2))
	return func() time.Duration { return time.Duration(rng.ExpFloat64() * float64(15*time.Millisecond)) }
}

func TestBusyMachineIsNotASlowLink(t *testing.T) {
	took, _ := simulate(link{rate: 1_000_000_000 / 8, roundTrip: 100 * time.Microsecond, schedulingDelay: busyMachineDelay()}, 16<<20)
	t.Logf("sending 16 MiB took %v", took)
	if took > 2*time.Second {
		t.Errorf("sending 16 MiB took %v, want at most 2s", took)
	}
}

func TestBusyDistantLinkKeepsItsWindow(t *testing.T) {
	now := time.Unix(1e9, 0)
	p := Pacer{window: windowMax, began: now.Add(-2 * pacerMaxAge), lastUsed: now}
	p.BeginDistant(now)
	if p.window != windowMax/2 {
		t.Errorf("window of a busy link = %d, want %d", p.window, windowMax/2)
	}
	p.lastUsed = now
	p.BeginDistant(now.Add(2 * pacerIdleReset))
	if p.window != windowMin {
		t.Errorf("window of an idle link = %d, want %d", p.window, windowMin)
	}
}

// TestHeavyJitterDoesNotStallADistantLink uses simulated time, and more jitter than the Pacer can
// tell from a queue.
func TestHeavyJitterDoesNotStallADistantLink(t *testing.T) {
	random := rand.New(rand.NewPCG(seeds.First(t, 1), 2))
	jitter := func() time.Duration { return time.Duration(random.Int64N(int64(400 * time.Millisecond))) }
	l := link{rate: 1_000_000_000 / 8, roundTrip: 80 * time.Millisecond, schedulingDelay: jitter}
	if took, _ := simulateTransfers(l, &transfer{left: 10 << 20, distant: true}); took > 20*time.Second {
		t.Errorf("sending 10 MiB took %v, want at most 20s", took)
	}
}

// TestJitterDoesNotSlowADistantLink uses simulated time.
func TestJitterDoesNotSlowADistantLink(t *testing.T) {
	random := rand.New(rand.NewPCG(seeds.First(t, 1), 2))
	jitter := func() time.Duration { return time.Duration(random.Int64N(int64(80 * time.Millisecond))) }
	wide := link{rate: 100e6, roundTrip: 80 * time.Millisecond, schedulingDelay: jitter}
	took, _ := simulateTransfers(wide, &transfer{left: 100e6, behind: true, distant: true})
	if took > 10*time.Second {
		t.Errorf("100 MB took %v, want at least 10 MB/s", took)
	}
	thin := link{rate: 10e6 / 8, roundTrip: 80 * time.Millisecond}
	_, queued := simulateTransfers(thin, &transfer{left: 16 << 20, behind: true, distant: true})
	if queued > 400*time.Millisecond {
		t.Errorf("data waited for %v on a thin link, which would make the standby's heartbeats time out", queued)
	}
}
