package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/membership"
)

// removeOptions describes why and how a server is removed.
type removeOptions struct {
	leaving bool // the server is running and has asked to leave
	force   bool // skip the liveness and quorum checks
}

// removeServer removes a server in three steps. It refuses the streams on which the server forwards
// proposals, closes the server's client sessions through the log, and changes the configuration.
// This order requeues the unacked messages of the server's consumers before the cluster stops
// tracking the server.
//
// Every step is idempotent, so the next leader can repeat an interrupted removal. A configuration
// change that returned an error may still commit, under this leader or the next.
func (ls *leaderState) removeServer(ctx context.Context, server string, opts removeOptions) error {
	release, err := ls.lockConfig(ctx)
	if err != nil {
		return err
	}
	defer release()
	if err := ls.verifyRemoval(ctx, server, opts); err != nil {
		return err
	}
	if !ls.isMember(server) {
		return nil // an earlier request has removed it
	}
	if server == ls.g.self {
		// A leader that removed itself would step down without a successor. Transfer leadership
		// instead, so that the request is retried at the new leader.
		return errors.Join(ls.promoteSuccessor(ctx), ls.transferLeadership(ctx, ""), ErrNotLeader)
	}
	ls.setRemoving(server, true)
	if err := ls.g.machine.Depart(ctx, server); err != nil {
		ls.setRemoving(server, false)
		return fmt.Errorf("%w: cannot close the client sessions of %s: %v", replicated.ErrNotNow, server, err)
	}
	// Closing the sessions can take long, so Apply checks the remaining voters again.
	step := membership.Step{Do: membership.DoRemove, Server: server}
	if opts.force {
		err = ls.changer().Force(step)
	} else {
		err = ls.changer().Apply(ctx, step)
	}
	if err != nil {
		ls.setRemoving(server, false)
		return err
	}
	ls.g.log.Info("removed a node from the cluster", "server", server, "by_its_own_wish", opts.leaving, "forced", opts.force)
	return nil
}

// promoteSuccessor makes a live non-voter a voter if this node is the only voter, so that this node
// can leave.
func (ls *leaderState) promoteSuccessor(ctx context.Context) error {
	if len(ls.g.voters()) > 1 {
		return nil
	}
	return ls.changer().Apply(ctx, ls.successorPromotion())
}

// successorPromotion returns the step that gives a vote to a successor of the only voter. If there
// is no successor, it returns a step that applies to no configuration.
func (ls *leaderState) successorPromotion() membership.Step {
	for _, s := range ls.servers() {
		if s.Suffrage != raft.Voter && ls.maySucceed(string(s.ID)) {
			return membership.Step{Do: membership.DoPromote, Server: string(s.ID), Address: string(s.Address), Voter: true}
		}
	}
	return membership.Step{}
}

// maySucceed reports whether a non-voter could take over from the only voter.
func (ls *leaderState) maySucceed(server string) bool {
	return ls.isAlive(server) && !ls.g.machine.Layout().IsStandby(server)
}

// verifyRemoval returns the reason why server cannot be removed now, or nil. It adds a roll call to
// checkRemoval, so that no session is closed for a removal that is then refused.
func (ls *leaderState) verifyRemoval(ctx context.Context, server string, opts removeOptions) error {
	if err := ls.checkRemoval(server, opts); err != nil || opts.force {
		return err
	}
	step := membership.Step{Do: membership.DoRemove, Server: server}
	if server == ls.g.self && len(ls.g.voters()) == 1 {
		step = ls.successorPromotion()
	}
	return ls.changer().Check(ctx, step)
}

// checkRemoval returns the reason why server cannot be removed, as far as this leader already
// knows, or nil.
func (ls *leaderState) checkRemoval(server string, opts removeOptions) error {
	isVoter, remaining, live, member, hasSuccessor := false, 0, 0, false, false
	for _, s := range ls.servers() {
		switch {
		case string(s.ID) == server:
			isVoter, member = s.Suffrage == raft.Voter, true
		case s.Suffrage == raft.Voter:
			remaining++
			if ls.isAlive(string(s.ID)) {
				live++
			}
		default:
			hasSuccessor = hasSuccessor || ls.maySucceed(string(s.ID))
		}
	}
	switch {
	// Either there is nothing to do, or promoteSuccessor will provide another voter.
	case !member, opts.leaving && isVoter && remaining == 0 && hasSuccessor:
		return nil
	case isVoter && remaining == 0:
		return fmt.Errorf("%w: %s", replicated.ErrLastVoter, server)
	case opts.force:
		return nil
	case !opts.leaving && (server == ls.g.self || time.Since(ls.lastContactWith(server)) < membership.GoneAfter):
		return fmt.Errorf("%w: %s", replicated.ErrServerAlive, server)
	case !opts.leaving && time.Since(ls.startedAt) < membership.GoneAfter:
		// Contact times start with the leaderState, so a new leader has no contact yet even with
		// servers that are running.
		return fmt.Errorf("%w: the leader was just elected and does not know yet whether %s is running", replicated.ErrNotNow, server)
	case time.Since(ls.startedAt) < membership.GoneAfter && live < remaining:
		return fmt.Errorf("%w: the leader was just elected and has not heard from all nodes yet", replicated.ErrNotNow)
	case isVoter && live < remaining/2+1:
		return fmt.Errorf("%w: only %d of %d voters would be running without %s", replicated.ErrWouldLoseQuorum, live, remaining, server)
	}
	return nil
}

// setRemoving closes the stream of a server and refuses new ones. With removing set to false, it
// accepts them again.
func (ls *leaderState) setRemoving(server string, removing bool) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if !removing {
		delete(ls.removing, server)
		return
	}
	ls.removing[server] = true
	if in := ls.streams[server]; in != nil {
		in.closeLocked("this node is being removed from the cluster")
	}
}

// lockConfig acquires the lock for configuration changes. Raft allows only one change at a time,
// and an operation such as a removal has several steps. The lock belongs to the Group, because a
// change from an earlier leaderState may still be in progress.
func (ls *leaderState) lockConfig(ctx context.Context) (release func(), err error) {
	select {
	case ls.g.configLock <- struct{}{}:
		return func() { <-ls.g.configLock }, nil
	case <-ls.done:
		return nil, ErrNotLeader
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// updateConfig implements membership.Leader.Amend.
//
// A caller that changes the configuration must hold the lock from lockConfig. Raft can make a
// change conditional on the index of the previous configuration, but it does not expose that index.
func (ls *leaderState) updateConfig(start func(r *raft.Raft, servers []raft.Server) raft.Future) error {
	return ls.runAsLeader(func(r *raft.Raft) raft.Future {
		f := r.GetConfiguration()
		if err := f.Error(); err != nil {
			return doneFuture{err}
		}
		if change := start(r, f.Configuration().Servers); change != nil {
			return change
		}
		return doneFuture{}
	})
}

// runAsLeader starts a Raft operation and waits until it commits or leadership is lost. It does
// nothing if this leaderState has ended. Closing a server's sessions can outlast two elections, and
// another leader may meanwhile have removed a server that this one counted on.
func (ls *leaderState) runAsLeader(start func(*raft.Raft) raft.Future) error {
	err := ls.g.instance().await(func(r *raft.Raft) raft.Future {
		if r != ls.raft || !ls.isReady() {
			return doneFuture{ErrNotLeader}
		}
		return start(r)
	})
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipLost), errors.Is(err, raft.ErrRaftShutdown), errors.Is(err, ErrNotLeader):
		return fmt.Errorf("%w: %v", ErrNotLeader, err)
	}
	return fmt.Errorf("%w: %v", replicated.ErrNotNow, err)
}

// doneFuture is a raft.Future that has already completed.
type doneFuture struct{ err error }

// Error implements raft.Future.
func (f doneFuture) Error() error { return f.err }
