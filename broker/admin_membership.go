package broker

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

// checkCanChangeMembership fails immediately if a membership change cannot succeed. A change waits
// for a leader until its context ends. That is right during an election, but pointless if too few
// voters are reachable to elect a leader.
func (n *Node) checkCanChangeMembership(ctx context.Context) error {
	if !n.isAttached() {
		return fmt.Errorf("%w: %w", replicated.ErrNotNow, ErrStarting)
	}
	s := n.ClusterStatus(ctx)
	// Try a leader that answers even if this node reaches no one else, because the two may see
	// different parts of the cluster. s.Leader is not reliable here. That node may have just died,
	// or it may be this node, which has not yet noticed that its followers are gone.
	isOtherLeader := func(m NodeStatus) bool { return m.State == "leader" && m.Server != n.self }
	if q := s.Quorum; q.Reachable < q.Needed && !slices.ContainsFunc(s.Nodes, isOtherLeader) {
		return fmt.Errorf("%w: no leader: only %d of %d voters are reachable from %s, but an election needs %d", replicated.ErrNotNow, q.Reachable, q.Voters, s.Asked, q.Needed)
	}
	return nil
}

// TransferLeadershipTo transfers leadership to the voter with the given name or server ID. An empty
// name selects any voter other than the current leader. It can be called on any node.
func (n *Node) TransferLeadershipTo(ctx context.Context, name string) error {
	if err := n.checkCanChangeMembership(ctx); err != nil {
		return err
	}
	return n.log.TransferLeadershipTo(ctx, name)
}

// RemoveServer removes a dead server from the cluster, by name or server ID. It can be called on
// any node.
//
// With force, it also removes a live server, or one without which the remaining voters have no live
// majority. In the latter case the cluster stalls until they have one.
func (n *Node) RemoveServer(ctx context.Context, name string, force bool) error {
	if err := n.checkCanChangeMembership(ctx); err != nil {
		return err
	}
	return n.log.RemoveServer(ctx, name, force)
}

// Leave permanently removes this node from the cluster. It first stops the node gracefully, as Stop
// does, and then changes the Raft configuration. It does neither if the remaining nodes could not
// continue without this one.
//
// The process should exit afterwards, even if the configuration change fails. The node no longer
// serves clients in that case, and is a member again after a restart.
func (n *Node) Leave(ctx context.Context) error {
	if err := n.checkCanChangeMembership(ctx); err != nil {
		return err
	}
	if err := n.log.MayLeave(ctx); err != nil {
		return err
	}
	// Once the node has begun to leave, it continues even if the caller stops waiting.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaveTimeout)
	defer cancel()
	n.logger.Info("leaving the cluster")
	if err := n.Stop(ctx); err != nil {
		n.logger.Warn("this node did not stop cleanly before leaving the cluster; the leader will close its remaining sessions", "error", err)
	}
	return n.log.Leave(ctx)
}

// leaveTimeout covers the graceful stop and the configuration change.
const leaveTimeout = 30 * time.Second

// departRetry is how long an OriginDown may take to be applied before it is proposed again.
const departRetry = 2 * time.Second

// Depart ends the client sessions of a server that is about to be removed. It proposes an
// OriginDown item, which closes the server's origin (its registration as a source of commands), and
// waits until this node has applied the item. It may be called only between Lead and Follow.
func (n *Node) Depart(ctx context.Context, server string) error {
	if !n.isAttached() {
		return ErrStarting
	}
	for {
		seen := n.applied.get()
		var o fsm.OriginInfo
		n.replica.view(func(s *fsm.State) { o, _ = s.Origin(server) })
		if !o.Open {
			return nil
		}
		n.logger.Info("closing the client sessions of a node that is being removed", "node", server, "boot", o.Boot)
		if err := n.log.Propose(ctx, command.AppendOriginDown(nil, o.Origin)); err != nil {
			return err
		}
		if err := n.awaitClosed(ctx, o.Origin, seen); err != nil {
			return err
		}
	}
}

// awaitClosed waits until an origin is closed, but for at most departRetry.
func (n *Node) awaitClosed(ctx context.Context, origin command.Origin, seen uint64) error {
	again, cancel := context.WithTimeout(ctx, departRetry)
	defer cancel()
	for again.Err() == nil {
		_ = n.applied.wait(again, seen+1, nil)
		seen = n.applied.get()
		open := false
		n.replica.view(func(s *fsm.State) {
			o, _ := s.Origin(origin.Node)
			open = o.Open && o.Boot == origin.Boot
		})
		if !open {
			return nil
		}
	}
	return ctx.Err()
}

// Known reports whether a server has ever opened an origin. The state keeps that record
// permanently.
func (n *Node) Known(server string) (known bool) {
	n.replica.view(func(s *fsm.State) { _, known = s.Origin(server) })
	return known
}
