package replicated

import (
	"context"
	"errors"
)

// Membership changes the members of the cluster, and can be used on any node. A server is
// identified by its name or its server ID. Errors wrap the sentinel errors of this package and add
// the details. After a context error, the change may still take effect.
type Membership interface {
	// TransferLeadershipTo transfers leadership to a voter, or to any other voter if server is
	// empty.
	TransferLeadershipTo(ctx context.Context, server string) error
	// RemoveServer removes another server from the cluster. With force, it also removes a live
	// server, or one without which the remaining voters have no live majority.
	RemoveServer(ctx context.Context, server string, force bool) error
	// MayLeave returns the error with which Leave would be refused, or nil.
	MayLeave(ctx context.Context) error
	// Leave permanently removes this node from the cluster. The process must then exit.
	Leave(ctx context.Context) error

	Sites
}

// These errors explain why a membership change was refused.
var (
	ErrNoSuchServer    = errors.New("no such member")
	ErrAmbiguousName   = errors.New("several members have this name; use the server ID instead")
	ErrWouldLoseQuorum = errors.New("the remaining voters would not have a quorum")
	ErrLastVoter       = errors.New("the last voter cannot be removed")
	ErrServerAlive     = errors.New("the node is alive, or was a moment ago; run triagemq cluster leave on it, or try again in two seconds if it has just stopped")
	ErrServerNotVoter  = errors.New("the node is not a voter")
	ErrNotNow          = errors.New("the change is not possible at the moment")
)
