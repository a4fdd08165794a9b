package cluster

import (
	"fmt"
	"slices"
	"time"

	"github.com/triagemq/triagemq/broker/stall"
)

// This file holds the rule for a node that makes no progress, whatever blocks it. Raft cannot
// notice such a node, because heartbeats touch neither the disk nor the Machine.
//
//   - A stalled node reports that it is not ready, and gives up its leadership to a voter that is
//     not delayed. Both are harmless if the node is merely slow, and it recovers by itself.
//   - A stuck node exits, which is the only way to release its clients and their unacked messages.
//     It does so only if it has clients to release, and if a quorum is making progress without it.
//     An entry that is slow on every node therefore stops none of them, and a node that replays
//     its log cannot get into a crash loop.
//
// A write of the log has its own, stricter timeout, which protects the data (package logstore).

// stallRetryInterval is the pause between two attempts to respond to a stall.
const stallRetryInterval = 250 * time.Millisecond

// watchStalls samples the node's tasks and publishes the result. It never blocks, so it leaves the
// response to respondToStalls.
func (g *Group) watchStalls() {
	own := []*stall.Task{g.fsm.applying, &g.proposing, &g.stores.Logs.Reading, &g.stores.Snapshots.Writing}
	watch := stall.NewWatch(g.cfg.LogWriteBound, slices.Concat(own, g.machine.Tasks())...)
	tick := time.NewTicker(stall.Interval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-g.ctx.Done():
			return
		}
		// A restore takes as long as its snapshot is large, and other tasks wait for it. The node
		// neither leads nor serves clients meanwhile.
		if g.fsm.restoring.Load() {
			watch.Reset()
		}
		report := watch.Sample(time.Now())
		g.lastSample.Store(&report)
		if report.Stalled != "" {
			select {
			case g.stalls <- struct{}{}:
			default:
			}
		}
	}
}

// stallReport returns the result of the last sample.
func (g *Group) stallReport() stall.Report { return *g.lastSample.Load() }

func (g *Group) isStalled() bool { return g.stallReport().Stalled != "" }

// respondToStalls calls outlastStall for each stall.
func (g *Group) respondToStalls() {
	for {
		select {
		case <-g.stalls:
		case <-g.ctx.Done():
			return
		}
		if report := g.stallReport(); report.Stalled != "" {
			g.log.Warn("this node is making no progress; check its disk and its memory", "task", report.Stalled)
			g.outlastStall()
		}
	}
}

// outlastStall applies the rule until the stall ends, the node exits or the Group closes.
func (g *Group) outlastStall() {
	for report := g.stallReport(); report.Stalled != ""; report = g.stallReport() {
		g.handover.StepAside(g.ctx, report.Delay)
		if report.Stuck && g.machine.Serving() && g.quorumIsFasterThan(report.Delay) {
			g.cfg.Fatal(fmt.Errorf("%w: it has been %s for %v; no confirmed message is lost; check the disk and start the node again",
				ErrStuck, report.Stalled, report.Delay.Round(time.Second)))
			<-g.ctx.Done() // Fatal returns only in tests.
		}
		select {
		case <-time.After(stallRetryInterval):
		case <-g.ctx.Done():
			return
		}
	}
	g.log.Info("this node is making progress again")
}

// quorumIsFasterThan reports whether the other voters include a quorum that responds and is delayed
// by much less.
func (g *Group) quorumIsFasterThan(delay time.Duration) bool {
	return 2*len(g.handover.FasterVoters(g.ctx, delay)) > len(g.voters())
}
