package broker

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/triagemq/triagemq/broker/internal/clock"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

// The leader maintains the virtual clock, which timestamps log entries and drives the state
// machine's timers. The leader continues from its predecessor's time and steers the clock toward
// the voters' wall clocks. It records the lag, which is how far the virtual clock is still behind
// them, in the log for its successors. leader_clock_step.go handles wall clocks that are far off.

const (
	// lagChangeMin is the smallest change in the virtual clock's lag that is worth a log item.
	lagChangeMin = 5 * time.Millisecond
	// clockTransferInterval is the shortest time between two leadership transfers for a wrong
	// clock.
	clockTransferInterval = time.Hour
)

// startClock starts the virtual clock of a term. If no node has a reading of the previous leader's
// clock, then the whole cluster was down, and only the wall clocks can tell for how long.
func (l *leaderState) startClock(ctx context.Context) {
	state := l.node.stateClock()
	start, isContinued := l.node.termStart(ctx, state)
	l.clock = clock.NewVirtual(max(start.Millis, state.NowMillis))
	l.stepper.count, l.stepper.agreedIndex = state.Steps, cmp.Or(start.AgreedIndex, l.node.applied.get())
	if !isContinued && start.Millis-state.NowMillis >= clock.FarOff.Milliseconds() {
		l.pauseTimers(state.NowMillis, start.Millis)
	}
}

// termStart returns the virtual time at which a term begins. It continues the previous
// leader's clock if there is an estimate of it. Otherwise it uses the median of the voters' wall
// clocks minus the lag in the log.
//
// A new leader usually has the clocks from its predecessor's beacons. After a restart it fetches
// them.
func (n *Node) termStart(ctx context.Context, state fsm.ClockView) (start clock.Reading, isContinued bool) {
	lag, _ := n.replica.clockLag()
	attached := time.NewTimer(clockFetchTimeout)
	defer attached.Stop()
	select {
	case <-n.attached:
	case <-attached.C:
		return clock.Reading{Millis: n.cfg.Clock.Now().UnixMilli() - int64(lag.Millis)}, false
	}
	isCurrent := func(r clock.Reading) bool { return r.Term >= max(lag.Term, 1) && r.Steps == state.Steps }
	voters := n.voters()
	if len(n.voterWallMillis(voters)) <= len(voters)/2 || !isCurrent(n.clockEstimate.Now(0)) {
		n.fetchClocks(ctx, voters)
	}
	wall := n.medianWallMillis()
	if estimate := n.clockEstimate.Now(wall); isCurrent(estimate) {
		return estimate, true
	}
	return clock.Reading{Millis: wall - int64(lag.Millis)}, false
}

// lagItem returns an item that records how far the virtual clock is behind wallMillis, or nil if
// the logged lag is close enough. A logged lag that is too large can only delay timers, so it is
// kept until the actual lag has halved.
func (l *leaderState) lagItem(wallMillis int64) []byte {
	lag, ok := l.node.replica.clockLag()
	logged, current := int64(lag.Millis), wallMillis-l.clock.NowMillis()
	if !ok || max(current, -current) >= clock.FarOff.Milliseconds() {
		return nil
	}
	current = max(current, 0)
	if current-logged < lagChangeMin.Milliseconds() && logged-2*current < lagChangeMin.Milliseconds() {
		return nil
	}
	return command.AppendClockLag(nil, command.ClockLag{Term: l.term, Millis: uint32(current)})
}

// stateMillis returns the virtual time of the last applied entry.
func (n *Node) stateMillis() (millis int64) {
	n.replica.view(func(s *fsm.State) { millis = s.NowMillis() })
	return millis
}

func (n *Node) stateClock() (view fsm.ClockView) {
	n.replica.view(func(s *fsm.State) { view = s.Clock() })
	return view
}

// clockReading returns the virtual time, or the zero Reading if this node has no estimate of it.
func (n *Node) clockReading() clock.Reading {
	if leader := n.leader.Load(); leader != nil {
		return leader.clockReading()
	}
	return n.clockEstimate.Now(n.medianWallMillis())
}

// ClusterTime returns the time that the leader's clock follows. Unlike the time of the state, it
// advances while the cluster is idle, and unlike this node's clock, one wrong clock cannot skew it.
func (n *Node) ClusterTime() time.Time {
	if !n.isAttached() {
		return n.cfg.Clock.Now()
	}
	return time.UnixMilli(n.medianWallMillis())
}

// medianWallMillis returns the median of the voters' known wall clocks, or this node's own clock if
// none is known.
func (n *Node) medianWallMillis() int64 {
	if known := n.voterWallMillis(n.voters()); len(known) > 0 {
		return clock.Median(known)
	}
	return n.cfg.Clock.Now().UnixMilli()
}

// voterWallMillis returns the current wall clock time of each voter for which it is known.
func (n *Node) voterWallMillis(voters []string) []int64 {
	known := n.wallClocks.Now(voters)
	if slices.Contains(voters, n.self) {
		known[n.self] = n.cfg.Clock.Now().UnixMilli()
	}
	out := make([]int64, 0, len(known))
	for _, millis := range known {
		out = append(out, millis)
	}
	return out
}

// fetchClocks requests a beacon (the heartbeat payload, which includes the clocks) from all other
// voters in parallel.
func (n *Node) fetchClocks(ctx context.Context, voters []string) {
	ctx, cancel := context.WithTimeout(ctx, clockFetchTimeout)
	defer cancel()
	var calls sync.WaitGroup
	for _, node := range voters {
		if node == n.self {
			continue
		}
		calls.Go(func() {
			if answer, err := n.log.Call(ctx, node, []byte(requestBeacon)); err == nil {
				n.Heard(node, answer)
			}
		})
	}
	calls.Wait()
}

// steerClock keeps the virtual clock near the median of the voters' wall clocks. It also transfers
// leadership if this node's wall clock is far from both. The state would be unaffected by such a
// clock, but log timestamps and certificate checks would be wrong.
func (l *leaderState) steerClock() {
	n := l.node
	voters := n.voters()
	known := n.voterWallMillis(voters)
	if len(known) == 0 {
		return
	}
	medianMillis := clock.Median(known)
	hasMajority := len(known) > len(voters)/2
	l.followWallClocks(medianMillis, hasMajority && clock.IsFarOff(l.clock.NowMillis(), known))
	if item := l.lagItem(medianMillis); item != nil {
		l.propose(item, "clock lag")
	}
	own := n.cfg.Clock.Now().UnixMilli()
	isOwnWrong := n.isOwnClockFarOff(medianMillis) && n.isOwnClockFarOff(l.clock.NowMillis())
	if hasMajority && isOwnWrong && len(voters) > 1 && n.allowClockTransfer() {
		n.logger.Warn("transferring leadership because this node's clock differs from the other nodes' clocks", "off_millis", own-medianMillis)
		// The transfer continues by itself once it has begun. Follow then cancels l.ctx and waits
		// for this goroutine.
		if err := n.log.TransferLeadership(l.ctx); err != nil && l.ctx.Err() == nil {
			n.logger.Warn("cannot transfer leadership", "error", err)
		}
	}
}

// allowClockTransfer allows one clock-related leadership transfer per hour. Without a limit, two
// nodes with wrong clocks could pass leadership back and forth forever.
func (n *Node) allowClockTransfer() bool {
	n.runMu.Lock()
	defer n.runMu.Unlock()
	if !n.lastClockTransfer.IsZero() && time.Since(n.lastClockTransfer) < clockTransferInterval {
		return false
	}
	n.lastClockTransfer = time.Now()
	return true
}
