package broker

import (
	"context"
	"time"

	"github.com/triagemq/triagemq/broker/internal/auth"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

const (
	firstUserTimeout = 5 * time.Second        // for one attempt
	firstUserRetry   = 250 * time.Millisecond // between attempts
)

// createFirstUser runs until the cluster has users. Whenever this node is the leader and its origin
// is open, which means that it can submit commands, it proposes the default user from its own
// configuration. The command takes effect only once in a cluster's lifetime, so an extra attempt is
// harmless. No clients are accepted until it has been applied.
func (n *Node) createFirstUser(ctx context.Context) {
	for {
		if done, _ := n.hasUsers.State(); done {
			return
		}
		leadership, changed := n.log.Leadership()
		live, opened := n.live.State()
		if live {
			opened = nil // already closed, so there is nothing to wait for
		}
		if live && leadership.Self {
			if err := n.initUsers(ctx); err != nil && ctx.Err() == nil {
				n.logger.Warn("cannot create the first user; will retry", "error", err)
			}
		}
		if !n.awaitChange(ctx, changed, opened) {
			return
		}
	}
}

// awaitChange waits until the leader changes, the origin opens, users exist or it is time to retry.
// It returns false if ctx has ended.
func (n *Node) awaitChange(ctx context.Context, changed, opened <-chan struct{}) bool {
	pause := time.NewTimer(firstUserRetry)
	defer pause.Stop()
	_, done := n.hasUsers.State()
	select {
	case <-changed:
	case <-opened:
	case <-done:
	case <-pause.C:
	case <-ctx.Done():
		return false
	}
	return true
}

func (n *Node) initUsers(ctx context.Context) error {
	h, err := auth.HashPassword(n.cfg.DefaultPass, n.cfg.HashIterations)
	if err != nil {
		return err
	}
	if err := n.raiseFirstLevel(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, firstUserTimeout)
	defer cancel()
	_, err = n.Operate(ctx, func(ref command.Ref) command.Command {
		return &command.InitUsers{Ref: ref, Name: n.cfg.DefaultUser, Hash: h.Hash, Algorithm: h.Algorithm}
	})
	if err == nil {
		n.logger.Info("created the first user", "user", n.cfg.DefaultUser)
	}
	return err
}

// updateHasUsers starts accepting clients once the state has its first user. It is called after
// each entry, with applyMu held.
func (n *Node) updateHasUsers() {
	if done, _ := n.hasUsers.State(); done {
		return
	}
	n.replica.view(func(s *fsm.State) {
		if s.UsersInitialised() {
			n.hasUsers.Set(true)
		}
	})
	n.setPhase(n.phase())
}
