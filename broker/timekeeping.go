package broker

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

// What a leader does for the virtual clock: it goes on where its predecessor was, steers, and leaves in the log what its successor may need.

// lagNoted is the least change of the virtual clock's lag that is worth an item in the log.
const lagNoted = 5 * time.Millisecond

// startMillis is the virtual time at which a term begins, no earlier than the state has seen: the predecessor's, as far as it is known, else the median of the voters' wall
// clocks less the lag that the log tells. What it is off them is worked off, unless it is far off: then the machines slept, and their monotonic clocks with them.
//
// A new leader knows the clocks from its predecessor's beacons; after a start it asks for them.
func (n *Node) startMillis(ctx context.Context) int64 {
	state := n.stateMillis()
	lag, _ := n.clockLag()
	attached := time.NewTimer(clocksBound)
	defer attached.Stop()
	select {
	case <-n.attached:
	case <-attached.C:
		return max(state, n.cfg.Clock.Now().UnixMilli()-int64(lag.Millis))
	}
	voters := n.voters()
	if len(n.wallMillis(voters)) <= len(voters)/2 || n.reckoning.word(0).Term == 0 {
		n.askClocks(ctx, voters)
	}
	wall := n.medianMillis()
	switch w := n.reckoning.word(wall); {
	case w.Term < max(lag.Term, 1): // none, or of a clock that was set back since
		return max(state, wall-int64(lag.Millis))
	case isFarOff(w.Millis, n.wallMillis(voters)):
		return max(state, wall)
	default:
		return max(state, w.Millis)
	}
}

// isFarOff tells whether most wall clocks are far from a time, on one side of it. One of two is not: it may be the one that is wrong.
func isFarOff(millis int64, walls []int64) bool {
	ahead, behind := 0, 0
	for _, wall := range walls {
		switch {
		case wall-millis >= clockFarOff.Milliseconds():
			ahead++
		case millis-wall >= clockFarOff.Milliseconds():
			behind++
		}
	}
	return max(ahead, behind) > len(walls)/2
}

// clockLag is what the log tells; ok is false at a feature level that has no item for it.
func (n *Node) clockLag() (lag command.ClockLag, ok bool) {
	n.replica.view(func(s *fsm.State) { lag, ok = s.ClockLag(), s.FeatureLevel() >= feature.Level3 })
	return lag, ok
}

// lagItem tells how far the clock is behind wallMillis; it is nil where the log tells that well enough. Too much in the log only delays, so that is let be until half is made up for.
func (d *duties) lagItem(wallMillis int64) []byte {
	noted, ok := d.node.clockLag()
	was, is := int64(noted.Millis), wallMillis-d.clock.nowMillis()
	if !ok || max(is, -is) >= clockFarOff.Milliseconds() {
		return nil
	}
	is = max(is, 0)
	if is-was < lagNoted.Milliseconds() && was-2*is < lagNoted.Milliseconds() {
		return nil
	}
	return command.AppendClockLag(nil, command.ClockLag{Term: d.term, Millis: uint32(is)})
}

// stateMillis is the time of the last entry that was applied.
func (n *Node) stateMillis() (millis int64) {
	n.replica.view(func(s *fsm.State) { millis = s.NowMillis() })
	return millis
}

func (d *duties) clockWord() clockWord { return clockWord{Term: d.term, Millis: d.clock.nowMillis()} }

// medianMillis is the median of the voters' wall clocks, as far as known, or this node's own.
func (n *Node) medianMillis() int64 {
	if known := n.wallMillis(n.voters()); len(known) > 0 {
		return median(known)
	}
	return n.cfg.Clock.Now().UnixMilli()
}

// wallMillis are the present wall clocks of voters, as far as known; this node's own is read.
func (n *Node) wallMillis(voters []string) []int64 {
	known := n.clocks.known(voters)
	if slices.Contains(voters, n.self) {
		known[n.self] = n.cfg.Clock.Now().UnixMilli()
	}
	out := make([]int64, 0, len(known))
	for _, millis := range known {
		out = append(out, millis)
	}
	return out
}

// askClocks asks the voters, all at once.
func (n *Node) askClocks(ctx context.Context, voters []string) {
	ctx, cancel := context.WithTimeout(ctx, clocksBound)
	defer cancel()
	var calls sync.WaitGroup
	for _, node := range voters {
		if node == n.self {
			continue
		}
		calls.Go(func() {
			if answer, err := n.log.Call(ctx, node, []byte(askBeacon)); err == nil {
				n.Heard(node, answer)
			}
		})
	}
	calls.Wait()
}

// steerClock bends the virtual clock towards the voters' median, and hands over where this node's wall clock is far off it: its state would be fine, but its
// logs, certificates and the people who read them would not.
func (d *duties) steerClock() {
	n := d.node
	voters := n.voters()
	known := n.wallMillis(voters)
	if len(known) == 0 {
		return
	}
	middle := median(known)
	off := n.cfg.Clock.Now().UnixMilli() - middle
	d.clock.steer(middle)
	if item := d.lagItem(middle); item != nil {
		d.propose(item, "clock lag")
	}
	if len(known) > len(voters)/2 && max(off, -off) > clockFarOff.Milliseconds() && len(voters) > 1 && n.mayHandOver() {
		n.logger.Warn("this leader's wall clock is off, handing over", "off_millis", off)
		// The transfer goes on by itself once it has begun: Follow then ends d.ctx, and waits for this goroutine.
		if err := n.log.TransferLeadership(d.ctx); err != nil && d.ctx.Err() == nil {
			n.logger.Warn("leadership not handed over", "error", err)
		}
	}
}

// mayHandOver allows one transfer an hour: with two clocks wrong in turn, leadership would wander for ever.
func (n *Node) mayHandOver() bool {
	n.runMu.Lock()
	defer n.runMu.Unlock()
	if !n.handedOver.IsZero() && time.Since(n.handedOver) < handOverEvery {
		return false
	}
	n.handedOver = time.Now()
	return true
}
