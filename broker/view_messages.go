package broker

import (
	"context"
	"time"

	"github.com/triagemq/triagemq/fsm"
)

// Browsing messages has a low priority, and a queue may have a million of them. Only one walk
// therefore runs at a time, for a short time slice, and the node pauses after each slice that does
// not finish its walk. However many users are browsing, Apply has the state and clients have the
// CPU most of the time.
const (
	walkChunkMessages  = 250 // per acquisition of the state's lock, which can delay Apply
	walkChunkBytes     = 256 << 10
	walkChunksPerSlice = 4
	walkPause          = time.Millisecond
)

// WalkMessages calls f for the messages of a queue, starting at from, until f returns false or ctx
// ends. It returns the position at which to continue. ok is false if the queue does not exist.
//
// The queue keeps working during the walk. Messages that are added or removed meanwhile may or may
// not be visited, and all others are visited exactly once. f runs with the state locked and must be
// fast.
func (n *Node) WalkMessages(ctx context.Context, queue fsm.ObjectName, from fsm.MessagePosition, f func(m *fsm.MessageView) bool) (next fsm.MessagePosition, ok bool) {
	return n.walker.walk(ctx, queue, from, f)
}

// walker lets the walks over messages and keys take turns.
type walker struct {
	replica *replica
	slot    chan struct{} // semaphore for a time slice; capacity 1
}

func newWalker(r *replica) *walker { return &walker{replica: r, slot: make(chan struct{}, 1)} }

// walk implements Node.WalkMessages.
func (k *walker) walk(
	ctx context.Context, queue fsm.ObjectName, from fsm.MessagePosition, f func(m *fsm.MessageView) bool,
) (next fsm.MessagePosition, ok bool) {
	w := messageWalk{replica: k.replica, queue: queue, position: from, visit: f, done: from.AtEnd()}
	for !w.done && ctx.Err() == nil {
		select {
		case <-ctx.Done():
			return w.position, true
		case k.slot <- struct{}{}:
		}
		w.runSlice()
		if !w.done {
			time.Sleep(walkPause)
		}
		<-k.slot
	}
	return w.position, !w.noQueue
}

// walkWithoutPause is like walk, but does not wait for other walks. The caller must keep
// the walk short.
func (k *walker) walkWithoutPause(
	_ context.Context, queue fsm.ObjectName, from fsm.MessagePosition, f func(m *fsm.MessageView) bool,
) (next fsm.MessagePosition, ok bool) {
	w := messageWalk{replica: k.replica, queue: queue, position: from, visit: f, done: from.AtEnd()}
	for !w.done {
		w.runSlice()
	}
	return w.position, !w.noQueue
}

// messageWalk holds the state of one WalkMessages call.
type messageWalk struct {
	replica  *replica
	queue    fsm.ObjectName
	position fsm.MessagePosition
	visit    func(m *fsm.MessageView) bool
	done     bool
	noQueue  bool
}

func (w *messageWalk) runSlice() {
	for chunk := 0; chunk < walkChunksPerSlice && !w.done; chunk++ {
		w.replica.view(w.readChunk)
	}
}

// readChunk visits as many messages as one acquisition of the state's lock allows.
func (w *messageWalk) readChunk(s *fsm.State) {
	size, exists := 0, false
	w.position, exists = s.WalkMessages(w.queue, w.position, walkChunkMessages, func(m *fsm.MessageView) bool {
		w.done = !w.visit(m)
		size += len(m.Body)
		return !w.done && size < walkChunkBytes
	})
	w.noQueue = !exists
	w.done = w.done || !exists || w.position.AtEnd()
}
