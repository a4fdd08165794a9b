package broker

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/triagemq/triagemq/fsm"
)

const (
	watchdogInterval  = 500 * time.Millisecond
	quorumLossTimeout = 10 * time.Second
	probeAfter        = 2 * time.Second // without contact; an applied batch is as good as a probe
	probeTimeout      = 4 * time.Second
)

// watchdog measures how long this node has been without a quorum.
//
// It counts only the time during which the process was running. After a pause or a migration of the
// machine, the node therefore tries to continue. If the leader has ended the node's boot (its
// current incarnation) in the meantime, the node finds that out when it applies the log.
type watchdog struct {
	uptimeMillis atomic.Int64 // process uptime without pauses, as of the last tick
	quorumSeenAt atomic.Int64 // uptime at the last contact with a quorum
	probing      atomic.Bool
	probes       sync.WaitGroup

	// These fields are used only by the goroutine of originLoop.
	lastTick     time.Time
	leaderSeenAt int64 // uptime when a leader was last known
	hadLeader    bool
}

// now returns the process's uptime in milliseconds, as of the last tick.
func (w *watchdog) now() int64 { return w.uptimeMillis.Load() }

// sawQuorum records proof of a leader with a quorum: one of this node's batches was applied, or a
// read index was returned.
func (w *watchdog) sawQuorum() { w.quorumSeenAt.Store(w.uptimeMillis.Load()) }

// tick advances the uptime by the elapsed time, but by at most two intervals, and returns it.
func (w *watchdog) tick() int64 {
	now := time.Now()
	if w.lastTick.IsZero() {
		w.lastTick = now
	}
	ran := min(now.Sub(w.lastTick), 2*watchdogInterval)
	w.lastTick = now
	return w.uptimeMillis.Add(ran.Milliseconds())
}

// checkQuorum runs on every watchdog tick. It ends a live boot, and with it all client connections,
// if the node has had no quorum for quorumLossTimeout or its oldest batch has been stuck for that
// long. It also retries a boot that fails to open.
func (n *Node) checkQuorum(ctx context.Context) {
	now := n.watchdog.tick()
	switch n.phase() {
	case phasePending:
		n.checkPendingBoot(now)
	case phaseLive:
		oldest, hasBatch := n.pipeline.OldestBatchSince()
		if hasBatch && now-oldest >= quorumLossTimeout.Milliseconds() || now-n.watchdog.quorumSeenAt.Load() >= quorumLossTimeout.Milliseconds() {
			n.closeBoot(phaseClosed, textNoQuorum)
			return
		}
		if now-n.watchdog.quorumSeenAt.Load() >= probeAfter.Milliseconds() {
			n.probeQuorum(ctx)
		}
	}
}

// checkPendingBoot abandons a boot that can never open, because the state already has a higher boot
// or has closed this one. If OriginOpen is merely overdue, it closes the stream, so that OriginOpen
// is sent again on a new one.
func (n *Node) checkPendingBoot(now int64) {
	boot := n.pipeline.Origin()
	var seen fsm.OriginInfo
	n.replica.view(func(s *fsm.State) { seen, _ = s.Origin(boot.Node) })
	if seen.Boot > boot.Boot || seen.Boot == boot.Boot && !seen.Open {
		n.logger.Warn("the cluster has already closed or replaced this node's registration; registering again", "boot", boot.Boot, "seen", seen.Boot)
		n.closeBoot(phaseClosed, textCutOff)
		return
	}
	if stream := n.pipeline.OverdueStream(now - quorumLossTimeout.Milliseconds()); stream != nil {
		stream.Close()
	}
}

// probeQuorum requests a read index in the background. Only a leader with a quorum can provide one,
// and the request writes nothing to the log.
func (n *Node) probeQuorum(ctx context.Context) {
	if n.watchdog.probing.Swap(true) {
		return
	}
	n.watchdog.probes.Go(func() {
		defer n.watchdog.probing.Store(false)
		ctx, cancel := context.WithTimeout(ctx, probeTimeout)
		defer cancel()
		if _, err := n.log.ReadIndex(ctx); err == nil {
			n.watchdog.sawQuorum()
		} else {
			n.logger.Debug("cannot reach a leader that has a quorum", "error", err)
		}
	})
}

// cutOffAfter is how long new clients are kept waiting while there is no leader. An election takes
// one to three seconds. After that, this node is probably partitioned from a working majority, and
// clients are better off connecting there. A node that has just started may be ahead of the other
// nodes, so it waits for quorumLossTimeout instead.
const cutOffAfter = 3 * time.Second

// CutOff reports whether this node refuses new clients instead of keeping them waiting. It does so
// if it has been without a leader for too long, or if it is Inactive. The channel is closed while
// that is the case.
func (n *Node) CutOff() (bool, <-chan struct{}) { return n.refusing.State() }

// updateCutOff decides whether the node is cut off. It is called on every watchdog tick and when
// the leader changes.
func (n *Node) updateCutOff(now int64) {
	timeout := quorumLossTimeout
	if n.watchdog.hadLeader {
		timeout = cutOffAfter
	}
	if leadership, _ := n.log.Leadership(); leadership.Node != "" {
		n.watchdog.leaderSeenAt, n.watchdog.hadLeader = now, true
	}
	cut := now-n.watchdog.leaderSeenAt >= timeout.Milliseconds()
	if was, _ := n.cutOff.State(); was == cut {
		return
	}
	n.logger.Info("client admission changed; a node without a leader refuses new clients", "refused_without_leader", cut)
	n.applyMu.Lock()
	defer n.applyMu.Unlock()
	n.cutOff.Set(cut)
	n.updateAccepting()
}

// updateAccepting recomputes whether the node accepts clients. It must be called, with applyMu
// held, whenever one of the conditions changes.
func (n *Node) updateAccepting() {
	done, _ := n.hasUsers.State()
	cut, _ := n.cutOff.State()
	connected := n.phase() == phaseLive && done && !cut
	inactive := n.Inactive() != nil
	n.connected.Set(connected)
	n.refusing.Set(cut || inactive)
	n.accepting.Set(connected && !inactive)
}
