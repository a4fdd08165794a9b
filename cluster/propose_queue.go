package cluster

import (
	"slices"
	"time"

	"github.com/triagemq/triagemq/cluster/bulk"
)

// proposal is data that is waiting to be put into a log entry. It is either a batch of commands
// from a node, which is called its origin, or comes from one of the leader's own tasks. Package
// replicated calls it an item.
type proposal struct {
	data     []byte
	buffer   *[]byte // pooled buffer that backs data, or nil if the caller owns data
	origin   string  // server ID of the node that sent it, or "" for the leader's own tasks
	queuedAt time.Time
}

// canShareEntry reports whether p may share a log entry with other proposals. A command that is
// large enough for SendAhead needs its own entry, because bulk.Cache can find and release it only
// there.
func (p proposal) canShareEntry() bool { return len(p.data) < bulk.MinAheadBytes }

func (p proposal) isLarge() bool { return len(p.data) >= largeProposalBytes }

func (p proposal) free(g *Group) {
	if p.buffer != nil {
		g.buffers.Put(p.buffer)
	}
}

// queueBytesMax limits the size of the leader's queue. A single proposal may exceed it.
const queueBytesMax = 8 << 20

// enqueue adds a proposal to the leader's queue, and blocks while the queue is full. No proposal is
// dropped until the leaderState ends. in is the stream that the proposal came from, or nil for the
// leader's own proposals.
func (ls *leaderState) enqueue(done <-chan struct{}, in *inboundStream, p proposal) error {
	size := int64(len(p.data))
	for {
		ls.mu.Lock()
		switch {
		case in != nil && in.closed:
			ls.mu.Unlock()
			return ErrStreamOver
		case !ls.ready:
			ls.mu.Unlock()
			return ErrNotLeader
		case len(ls.queue) == 0 || ls.queueBytes+size <= queueBytesMax:
			p.queuedAt = time.Now()
			ls.queue, ls.queueBytes = append(ls.queue, p), ls.queueBytes+size
			ls.mu.Unlock()
			ls.wakeProposer()
			return nil
		}
		shrunk := ls.queueShrunk
		ls.mu.Unlock()
		select {
		case <-shrunk:
		case <-ls.done:
		case <-done:
			return ErrStreamOver
		}
	}
}

func (ls *leaderState) wakeProposer() {
	select {
	case ls.wake <- struct{}{}:
	default:
	}
}

// dequeueEntry removes the proposals for the next log entry from the queue, and returns them in
// dst.
func (ls *leaderState) dequeueEntry(dst []proposal, limitBytes int) []proposal {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	n, bytes := 0, 0
	for n < len(ls.queue) && (n == 0 || bytes+len(ls.queue[n].data) <= limitBytes && ls.queue[0].canShareEntry() && ls.queue[n].canShareEntry()) {
		bytes += len(ls.queue[n].data)
		n++
	}
	dst = append(dst[:0], ls.queue[:n]...)
	ls.shrinkQueueLocked(copy(ls.queue, ls.queue[n:]), bytes)
	return dst
}

// dequeueSmall is like dequeueEntry, but passes over large proposals, and so may return none.
//
// Proposals from different nodes may be reordered, because the network could have done that too.
// Those from one node keep their order, because the state machine ignores a batch that comes early,
// and the node would have to send it again. The leader's own proposals keep their order relative to
// all others, because they can depend on what was queued before them.
func (ls *leaderState) dequeueSmall(dst []proposal, limitBytes int) []proposal {
	dst = dst[:0]
	ls.mu.Lock()
	defer ls.mu.Unlock()
	var passed []string // the origins of the proposals that stay
	kept, bytes := 0, 0
	for i, p := range ls.queue {
		fits := bytes+len(p.data) <= limitBytes && !p.isLarge()
		if p.origin == "" && (!fits || kept > 0) {
			kept += copy(ls.queue[kept:], ls.queue[i:])
			break
		}
		isBlocked := slices.Contains(passed, p.origin)
		if fits && !isBlocked {
			dst = append(dst, p)
			bytes += len(p.data)
			continue
		}
		if !isBlocked {
			passed = append(passed, p.origin)
		}
		ls.queue[kept] = p
		kept++
	}
	ls.shrinkQueueLocked(kept, bytes)
	return dst
}

// shrinkQueueLocked cuts the queue to its first count proposals, and wakes the senders that are
// waiting for room.
func (ls *leaderState) shrinkQueueLocked(count, removedBytes int) {
	if count == len(ls.queue) {
		return
	}
	clear(ls.queue[count:])
	ls.queue = ls.queue[:count]
	ls.queueBytes -= int64(removedBytes)
	close(ls.queueShrunk)
	ls.queueShrunk = make(chan struct{})
}

// peek returns the data of the proposal at position i in the queue.
func (ls *leaderState) peek(i int) (data []byte, ok bool) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if i >= len(ls.queue) {
		return nil, false
	}
	return ls.queue[i].data, true
}

func (ls *leaderState) queueSize() (count int, bytes int64) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	return len(ls.queue), ls.queueBytes
}
