package broker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/piecewise"
)

// A request is a command from a client that has no connection, such as an SQS client. It travels on
// a session that this node shares between all requests of one user (request_session.go). The state
// machine answers it with any number of item effects, followed by one Replied effect.

// Principal says for whom a request runs.
type Principal = fsm.Principal

// BuildRequest creates a request's command from the Ref and the request number that it must carry.
// It may be called several times, for example if the request has to move to another session. The
// command's fields must be within the limits of command.Command.Append.
type BuildRequest func(ref command.Ref, request uint64) command.Command

// Reply is the answer to a request. It owns its memory.
type Reply struct {
	fsm.Effect              // the Replied effect
	Items      []fsm.Effect // the effects that preceded it, in order
}

// ErrBlocked is wrapped by the error of a send that a resource alarm has kept from being submitted.
var ErrBlocked = errors.New("publishers are blocked")

// errSessionFailed means that the state machine ended a shared session before it reached a request.
var errSessionFailed = errors.New("the shared session has ended")

// Request runs one request command and waits until this node has applied it. It has three outcomes:
//
//   - If the error is nil, the command has been applied.
//   - If the error wraps ErrOutcomeUnknown, the command may or may not take effect.
//   - After any other error, the command has had no effect and never will. The error is a *Refusal
//     (the Reply is then set if the state machine sent one), ErrNotAccepting, ErrMemoryShort, or
//     the context's.
//
// Concurrent requests are applied in any order. Use Send for commands that add messages.
func (n *Node) Request(ctx context.Context, who Principal, build BuildRequest) (Reply, error) {
	if err := n.checkRequestMemory(ctx, who, build); err != nil {
		return Reply{}, err
	}
	return n.request(ctx, keyOf(who, false), build, nil)
}

// Send is like Request for a command that adds messages. It waits behind the user's other sends
// when the log is saturated, while other requests overtake it. During a resource alarm it waits for
// a few seconds at most, and then returns an error that wraps ErrBlocked. It returns a
// *ThrottledError if the virtual host's publish rate does not allow the messages now.
func (n *Node) Send(ctx context.Context, who Principal, build BuildRequest) (Reply, error) {
	if err := n.awaitSendAllowed(ctx); err != nil {
		return Reply{}, err
	}
	refund, err := n.admitSend(who, build)
	if err != nil {
		return Reply{}, err
	}
	reply, err := n.request(ctx, keyOf(who, true), build, nil)
	// A send that is refused as a whole may be repeated at once, or come from a user who must not
	// use up the rate.
	if err != nil && !errors.Is(err, ErrOutcomeUnknown) {
		refund()
	}
	return reply, err
}

// request implements Request. If ctx ends after the command has been submitted, orphaned is called
// with its outcome later. That function may be nil, and must not block.
func (n *Node) request(ctx context.Context, key sharedKey, build BuildRequest, orphaned func(*sharedSession, *Reply)) (Reply, error) {
	for {
		s, err := n.sharedSession(key)
		if err != nil {
			return Reply{}, err
		}
		reply, err := s.call(ctx, build, orphaned)
		if err == nil && reply.Code != fsm.OK {
			err = &Refusal{Code: reply.Code, Text: reply.Text}
		}
		if err != errSessionFailed {
			return reply, err
		}
	}
}

// A send that waits for an alarm to clear holds its body in memory and occupies a connection of the
// front end, which the receives and deletes that could clear the alarm also need. Few sends may
// therefore wait, and only for as long as it takes to move a burst to disk.
const (
	blockedSendsMax    = 16
	blockedSendTimeout = 5 * time.Second
)

func (n *Node) awaitSendAllowed(ctx context.Context) error {
	allowed, opened := n.alarms.CanPublish()
	if allowed {
		return nil
	}
	defer n.blockedSends.Add(-1)
	if n.blockedSends.Add(1) <= blockedSendsMax && await(ctx, opened, blockedSendTimeout) == nil {
		return nil
	}
	return fmt.Errorf("%w: %s", ErrBlocked, n.alarms.Reason())
}

// ReadBarrier waits until this node has applied everything that was committed before the call, so
// that the views that follow show every result that any node has given to a client. It writes
// nothing to the log, and concurrent calls share one round trip to the leader. It returns
// ErrNotAccepting if this node cannot reach a leader, or the context's error.
func (n *Node) ReadBarrier(ctx context.Context) error {
	accepting := func() bool { accepting, _ := n.Accepting(); return accepting }
	if !accepting() {
		return ErrNotAccepting
	}
	bounded, cancel := context.WithTimeout(ctx, quorumLossTimeout)
	defer cancel()
	if _, err := n.catchUpWhile(bounded, accepting); err == nil {
		return nil
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	return ErrNotAccepting
}

// ownEffect returns a copy of an effect that does not refer to the state's memory.
func ownEffect(e *fsm.Effect) fsm.Effect {
	own := *e
	own.Exchange, own.RoutingKey = bytes.Clone(e.Exchange), bytes.Clone(e.RoutingKey)
	own.Properties, own.Body = bytes.Clone(e.Properties), piecewise.Clone(e.Body)
	return own
}

// requestBuffers holds buffers for encoding commands, which the pipeline copies.
var requestBuffers = sync.Pool{New: func() any { return new([]byte) }}

// requestBufferBytesMax is the size above which a buffer is not kept for reuse.
const requestBufferBytesMax = 64 << 10
