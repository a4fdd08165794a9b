package broker

import (
	"cmp"
	"context"
	"fmt"
	"time"
)

// catchUpRetry is how soon the same leader is asked again.
const catchUpRetry = 250 * time.Millisecond

// CatchUp waits until this node has applied what was committed when it was called, or until ctx ends: what follows then sees what clients of other nodes were told before.
// A node that serves clients waits for a leader too: it knows none during an election, and for a moment after its process was paused, which is when it is furthest behind.
// Late is no error: the views are then as old as before. Any goroutine.
func (n *Node) CatchUp(ctx context.Context) {
	if n.isAttached() {
		_, _ = n.catchUpWhile(ctx, func() bool { serves, _ := n.Accepting(); return serves })
	}
}

// catchUpWhile waits until this node has applied a read index, and asks for one again while that is worth it.
func (n *Node) catchUpWhile(ctx context.Context, worth func() bool) (index uint64, err error) {
	for ctx.Err() == nil {
		_, changed := n.log.Leadership()
		if index, err = n.log.ReadIndex(ctx); err == nil {
			return index, n.applied.wait(ctx, index, nil)
		}
		if !worth() {
			break
		}
		select {
		case <-changed:
		case <-time.After(catchUpRetry):
		case <-ctx.Done():
		}
	}
	return 0, fmt.Errorf("broker: no leader confirms what is committed: %w", cmp.Or(err, ctx.Err()))
}
