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
// The queue keeps working during the walk. A message that keeps its state is visited exactly once.
// The walk may miss or repeat any other message, such as one that is requeued or becomes due, so a
// search should use SweepMessages. f runs with the state locked and must be fast.
func (n *Node) WalkMessages(ctx context.Context, queue fsm.ObjectName, from fsm.MessagePosition, f func(m *fsm.MessageView) bool) (next fsm.MessagePosition, ok bool) {
	return n.walker.walk(ctx, queue, from, f)
}

// SweepMessages is like WalkMessages, but misses no message that stays in the queue. It keeps no
// particular order, and may visit a message again after it was requeued. atEnd is false if f or ctx
// has stopped it.
func (n *Node) SweepMessages(
	ctx context.Context, queue fsm.ObjectName, sweep fsm.MessageSweep, f func(m *fsm.MessageView) bool,
) (atEnd, ok bool) {
	step := func(s *fsm.State, visit func(*fsm.MessageView) bool) (bool, bool) {
		return s.SweepMessages(queue, &sweep, walkChunkMessages, visit)
	}
	w := messageWalk{replica: n.walker.replica, step: step, visit: f}
	n.walker.run(ctx, &w)
	return w.atEnd, !w.noQueue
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
	w := k.newWalk(queue, &from, f)
	k.run(ctx, w)
	return from, !w.noQueue
}

// walkWithoutPause is like walk, but does not wait for other walks. The caller must keep
// the walk short.
func (k *walker) walkWithoutPause(
	_ context.Context, queue fsm.ObjectName, from fsm.MessagePosition, f func(m *fsm.MessageView) bool,
) (next fsm.MessagePosition, ok bool) {
	w := k.newWalk(queue, &from, f)
	for !w.done {
		w.runSlice()
	}
	return from, !w.noQueue
}

// newWalk returns a walk that advances position.
func (k *walker) newWalk(queue fsm.ObjectName, position *fsm.MessagePosition, f func(m *fsm.MessageView) bool) *messageWalk {
	step := func(s *fsm.State, visit func(*fsm.MessageView) bool) (atEnd, exists bool) {
		*position, exists = s.WalkMessages(queue, *position, walkChunkMessages, visit)
		return position.AtEnd(), exists
	}
	return &messageWalk{replica: k.replica, step: step, visit: f, done: position.AtEnd()}
}

// run runs a walk in time slices, until it is done or ctx ends.
func (k *walker) run(ctx context.Context, w *messageWalk) {
	for !w.done && ctx.Err() == nil {
		select {
		case <-ctx.Done():
			return
		case k.slot <- struct{}{}:
		}
		w.runSlice()
		if !w.done {
			time.Sleep(walkPause)
		}
		<-k.slot
	}
}

// messageWalk holds the state of one call of WalkMessages or SweepMessages.
type messageWalk struct {
	replica *replica
	// step visits the next chunk of messages, with the state locked.
	step    func(s *fsm.State, visit func(m *fsm.MessageView) bool) (atEnd, exists bool)
	visit   func(m *fsm.MessageView) bool
	done    bool
	atEnd   bool
	noQueue bool
}

func (w *messageWalk) runSlice() {
	for chunk := 0; chunk < walkChunksPerSlice && !w.done; chunk++ {
		w.replica.view(w.readChunk)
	}
}

// readChunk visits as many messages as one acquisition of the state's lock allows.
func (w *messageWalk) readChunk(s *fsm.State) {
	size := 0
	atEnd, exists := w.step(s, func(m *fsm.MessageView) bool {
		w.done = !w.visit(m)
		size += len(m.Body)
		return !w.done && size < walkChunkBytes
	})
	w.atEnd, w.noQueue = atEnd, !exists
	w.done = w.done || !exists || atEnd
}
