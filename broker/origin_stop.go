package broker

import (
	"context"
	"errors"
	"sync"
	"time"
)

// These timeouts limit the steps of a graceful stop. Their sum is below ten seconds.
const (
	drainTimeout      = 2 * time.Second
	transferTimeout   = 3 * time.Second
	originDownTimeout = 3 * time.Second
	runExitTimeout    = time.Second
)

// quorumCheckInterval is how often a stopping node checks whether a quorum is still running. Most
// stops finish before the first check.
const quorumCheckInterval = 200 * time.Millisecond

// errQuorumGone ends the wait of the last nodes when a whole cluster is being stopped.
var errQuorumGone = errors.New("too few nodes are running for a quorum")

// errUnclean means that the log did not close this node's sessions in time. They are closed by the
// next leader, or when this node restarts.
var errUnclean = errors.New("the node stopped before the cluster had closed its client sessions")

// Stop shuts the node down gracefully, in bounded time:
//
//  1. It stops accepting commands, and waits up to 2 s for the submitted ones to be applied.
//  2. It transfers leadership if this node is the leader.
//  3. It closes the node's origin in the log, which ends its sessions.
//  4. It closes the client connections with reply code 320, and waits for Run to return.
//
// The safety of confirmed messages depends on none of these steps.
func (n *Node) Stop(ctx context.Context) error {
	n.runMu.Lock()
	cancel, runDone := n.cancel, n.runDone
	n.runMu.Unlock()
	if runDone == nil {
		n.closeBoot(phaseStopped, textShutdown)
		return nil
	}
	var err error
	if n.beginStop() {
		err = n.closeOwnOrigin(ctx)
	}
	n.closeBoot(phaseStopped, textShutdown)
	cancel()
	return errors.Join(err, await(ctx, runDone, runExitTimeout))
}

// beginStop starts refusing new clients and commands. It reports whether the node has an open
// origin (a registration as a source of commands) that must be closed in the log.
func (n *Node) beginStop() bool {
	// A standby has no sessions, so it need not wait for a leader. Its promotion would wait too.
	isLoneStandby := false
	if n.Inactive() != nil {
		leadership, _ := n.log.Leadership()
		isLoneStandby = leadership.Node == ""
	}
	n.applyMu.Lock()
	defer n.applyMu.Unlock()
	if n.phase() != phaseLive || isLoneStandby {
		n.closeBootLocked(phaseStopped, textShutdown)
		return false
	}
	n.logger.Info("stopping", "sessions", len(n.sessions))
	n.setPhase(phaseStopping)
	n.pipeline.StopAccepting()
	return true
}

// closeOwnOrigin drains the pipeline, transfers leadership and closes this boot in the log. Each
// step has a timeout, and the next step runs even if it fails.
func (n *Node) closeOwnOrigin(ctx context.Context) error {
	ctx, done := n.withQuorum(ctx)
	defer done()
	if await(ctx, n.pipeline.WhenIdle(), drainTimeout) != nil {
		n.logger.Warn("timed out while applying the last client commands before shutdown")
	}
	if leadership, _ := n.log.Leadership(); leadership.Self {
		transfer, cancel := context.WithTimeout(ctx, transferTimeout)
		if err := n.log.TransferLeadership(transfer); err != nil {
			// No other node can take over, so this node commits its own OriginDown.
			n.logger.Info("cannot transfer leadership before stopping", "error", err)
		}
		cancel()
	}
	n.pipeline.CloseOrigin()
	switch {
	case await(ctx, n.stopped, originDownTimeout) == nil:
	case errors.Is(context.Cause(ctx), errQuorumGone):
		n.logger.Info("stopping without a quorum; the cluster will close this node's client sessions when it has a quorum again")
	default:
		return errUnclean
	}
	return nil
}

// withQuorum returns a context that is canceled with errQuorumGone once too few voters are running
// to commit anything.
func (n *Node) withQuorum(ctx context.Context) (_ context.Context, done func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		for ctx.Err() == nil {
			select {
			case <-time.After(quorumCheckInterval):
				if n.log.QuorumGone(ctx) {
					cancel(errQuorumGone)
				}
			case <-ctx.Done():
			}
		}
	})
	return ctx, func() {
		cancel(nil)
		wg.Wait()
	}
}

// await waits until c is closed, the timeout expires or ctx ends.
func await(ctx context.Context, c <-chan struct{}, timeout time.Duration) error {
	t := time.NewTimer(timeout)
	defer t.Stop()
	select {
	case <-c:
		return nil
	case <-t.C:
		return context.DeadlineExceeded
	case <-ctx.Done():
		return ctx.Err()
	}
}
