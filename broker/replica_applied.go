package broker

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"
)

// appliedIndex tracks the highest log index that this node has applied, and lets goroutines wait
// for an index.
type appliedIndex struct {
	mu      sync.Mutex
	index   uint64
	waiters []appliedWaiter
}

type appliedWaiter struct {
	index uint64
	done  chan struct{}
}

func (a *appliedIndex) get() uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.index
}

// advance records that all entries up to index have been applied, and wakes the waiters.
func (a *appliedIndex) advance(index uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.index = max(a.index, index)
	kept := a.waiters[:0]
	for _, w := range a.waiters {
		if w.index <= a.index {
			close(w.done)
		} else {
			kept = append(kept, w)
		}
	}
	clear(a.waiters[len(kept):])
	a.waiters = kept
}

// wait blocks until index has been applied. It returns ErrSessionOver if sessionDone is closed
// first, or the context's error. Most waiters are calls of Session.Probe, and a session makes at
// most one of those at a time.
func (a *appliedIndex) wait(ctx context.Context, index uint64, sessionDone <-chan struct{}) error {
	a.mu.Lock()
	if a.index >= index {
		a.mu.Unlock()
		return nil
	}
	done := make(chan struct{})
	a.waiters = append(a.waiters, appliedWaiter{index: index, done: done})
	a.mu.Unlock()
	select {
	case <-done:
		return nil
	case <-sessionDone:
		return ErrSessionOver
	case <-ctx.Done():
		return ctx.Err()
	}
}

// catchUpRetry is the delay before a failed read index request is repeated with the same leader.
const catchUpRetry = 250 * time.Millisecond

// CatchUp waits until this node has applied everything that was committed before the call, or until
// ctx ends. Reads that follow then see every result that other nodes had already given to their
// clients. A timeout is not an error. Reads are then as stale as they would have been without the
// call.
//
// A node that is Connected also waits for a leader. It has none during an election, and for
// a moment after its process was paused, which is when it is furthest behind.
func (n *Node) CatchUp(ctx context.Context) {
	if n.isAttached() {
		_, _ = n.catchUpWhile(ctx, func() bool { connected, _ := n.Connected(); return connected })
	}
}

// catchUpWhile gets a read index and waits until this node has applied it. It repeats a failed
// request for as long as shouldRetry returns true.
func (n *Node) catchUpWhile(ctx context.Context, shouldRetry func() bool) (index uint64, err error) {
	for ctx.Err() == nil {
		_, changed := n.log.Leadership()
		if index, err = n.log.ReadIndex(ctx); err == nil {
			return index, n.applied.wait(ctx, index, nil)
		}
		if !shouldRetry() {
			break
		}
		select {
		case <-changed:
		case <-time.After(catchUpRetry):
		case <-ctx.Done():
		}
	}
	return 0, fmt.Errorf("cannot get the commit index from a leader: %w", cmp.Or(err, ctx.Err()))
}
