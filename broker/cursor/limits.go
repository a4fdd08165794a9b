package cursor

import (
	"context"
	"runtime"
	"time"
)

// Limits bounds the CPU time, the memory and the replay speed of the stream consumers of a node.
type Limits struct {
	// turns holds a token for each batch that may be read and encoded at once. A replay has
	// unlimited work, so it would otherwise keep the apply and network goroutines from running.
	turns chan struct{}
	// parked holds a token for each Cursor that may keep its buffer while it waits.
	parked  chan struct{}
	replays replayLimiter
}

const (
	// turnLease is how long a Turn keeps its token. One that takes longer is waiting for the disk
	// or for a repair, and must not hold up the other consumers.
	turnLease = 100 * time.Millisecond

	parkedMax     = 64
	parkedTimeMax = 100 * time.Millisecond
)

// NewLimits returns the limits for a node. If replayBytesPerSecond is 0, replays are not limited.
func NewLimits(replayBytesPerSecond int64) *Limits {
	return &Limits{
		turns:   newTokens(max(runtime.GOMAXPROCS(0)/2, 1)),
		parked:  newTokens(parkedMax),
		replays: replayLimiter{bytesPerSecond: replayBytesPerSecond},
	}
}

// Turn is the right to read and encode one batch of messages.
type Turn struct {
	limits *Limits
	lease  *time.Timer
}

// AwaitTurn waits for a Turn. A caller that has a Cursor uses Cursor.AwaitTurn instead.
func (l *Limits) AwaitTurn(ctx context.Context) (Turn, error) {
	select {
	case <-l.turns:
		return l.beginTurn(), nil
	case <-ctx.Done():
		return Turn{}, ctx.Err()
	}
}

func (l *Limits) beginTurn() Turn {
	return Turn{limits: l, lease: time.AfterFunc(turnLease, func() { l.turns <- struct{}{} })}
}

// End lets the next consumer read.
func (t Turn) End() {
	if t.lease.Stop() {
		t.limits.turns <- struct{}{}
	}
}

// newTokens returns a semaphore. A goroutine receives a token, and later sends it back.
func newTokens(n int) chan struct{} {
	tokens := make(chan struct{}, n)
	for range n {
		tokens <- struct{}{}
	}
	return tokens
}

// tryReceive receives from a channel if that does not block.
func tryReceive(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
