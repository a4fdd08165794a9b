package broker

import (
	"context"
	"crypto/sha256"
	"fmt"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/fsm"
)

// A standby runs like any other node. It applies the log, has an open origin and answers reads.
// It differs in one rule, which InactiveError owns: it admits no clients.

// InactiveError explains why a node serves no clients although nothing is wrong with it: it is a
// standby, or its cluster is fenced. It matches ErrNotAccepting.
type InactiveError struct {
	Site       string            // of this node
	ActiveSite string            // where clients should go; empty if that is unknown
	Fence      *replicated.Fence // nil on a standby
}

func (e *InactiveError) Error() string {
	switch {
	case e.Fence == nil:
		return fmt.Sprintf("this node is a standby in the site %s; connect to the active site %s", e.Site, e.ActiveSite)
	case e.ActiveSite == "":
		return "an operator has fenced this node's cluster, so it serves no clients"
	}
	return fmt.Sprintf("this node's cluster is fenced because the site %s was promoted; connect to that site", e.ActiveSite)
}

// Unwrap returns ErrNotAccepting.
func (e *InactiveError) Unwrap() error { return ErrNotAccepting }

// Inactive returns why this node must not serve clients, or nil if it is in the active site.
func (n *Node) Inactive() *InactiveError {
	if !n.isAttached() {
		return nil
	}
	layout, fence := n.Layout(), n.fence.Load()
	if fence == nil && !layout.IsStandby(n.self) {
		return nil
	}
	e := &InactiveError{Site: layout.SiteOf(n.self), Fence: fence}
	if fence == nil {
		e.ActiveSite = layout.ActiveSite()
	} else if fence.Successor != nil {
		e.ActiveSite = fence.Successor.Site
	}
	return e
}

// KnowsUsers reports whether this node's state can be trusted to refuse a login. A node that is
// starting or cut off may lack users, and its clients should try another node. A standby or a
// fenced node may stay without a leader, so it decides by the state that it has, once it has
// replayed its log.
func (n *Node) KnowsUsers() bool {
	if connected, _ := n.Connected(); connected {
		return true
	}
	return n.Inactive() != nil && n.Layout().Version > 0 && n.applied.get() >= n.log.CommitIndex()
}

// updateFence closes all client connections when the log reports a new fence. Only originLoop
// calls it.
func (n *Node) updateFence() {
	fence := n.log.Trouble().Fence
	if fence == n.fence.Load() {
		return
	}
	n.applyMu.Lock()
	defer n.applyMu.Unlock()
	n.fence.Store(fence)
	n.updateAccepting()
	if fence != nil && n.phase() == phaseLive {
		n.closeBootLocked(phaseClosed, textForced+n.Inactive().Error())
	}
}

// originClosedText returns the reason for the clients of a boot that the log has closed.
func (n *Node) originClosedText() string {
	if s := n.Layout().Switch; s != nil {
		return textForced + "the cluster is switching to the site " + s.To
	}
	return textCutOff
}

// These are the shortest times between two snapshots for changed users. An active node needs them
// only to be read after it has been fenced, and its clients would pay for frequent ones.
const (
	standbySnapshotInterval = 2 * time.Second
	activeSnapshotInterval  = 10 * time.Minute
)

// standbySnapshotLoop requests a snapshot whenever the users or the sites change in a cluster that
// has standbys.
//
// If a standby restarts after the active site is lost, the operator must be able to log in and
// promote it. With the users in its snapshot, that does not have to wait until the standby has
// replayed its log, which the promotion then replays again.
func (n *Node) standbySnapshotLoop(ctx context.Context) {
	ticker := time.NewTicker(standbySnapshotInterval)
	defer ticker.Stop()
	var saved [sha256.Size]byte
	var savedAt time.Time
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		if n.phase() != phaseLive || len(n.Layout().Standbys()) == 0 {
			continue
		}
		if n.Inactive() == nil && time.Since(savedAt) < activeSnapshotInterval {
			continue
		}
		if now := n.loginFingerprint(); now != saved {
			saved, savedAt = now, time.Now()
			n.log.AskSnapshot()
		}
	}
}

// loginFingerprint returns a hash that changes with the users' credentials and with the layout.
func (n *Node) loginFingerprint() [sha256.Size]byte {
	var users []fsm.UserView
	n.replica.view(func(s *fsm.State) { users = s.Users() })
	text := fmt.Append(nil, n.Layout().Version)
	for _, user := range users {
		text = fmt.Appendln(text, user.Name, user.Hash, user.Tags)
	}
	return sha256.Sum256(text)
}
