package broker

import (
	"container/list"
	"sync"

	"github.com/triagemq/triagemq/fsm"
)

// Long polls wait in a line for each queue. A poll that gets its turn claims as many messages as it
// may receive, and the next poll is woken only while the queue has more messages than are claimed.
// One message therefore wakes one poll on each node.
//
// A line is served whenever it could advance: when a poll joins it, when a poll gives up its claim,
// and after each entry for which the state machine has reported the queue. Joining and serving both
// hold the state's lock, so no entry can fall between a look at the queue and the wait.

// pollTable holds this node's long polls. It implements fsm.Watcher. Its size is limited by the
// number of concurrent requests that the front end admits.
type pollTable struct {
	phase func() phase // the node's

	mu      sync.Mutex           // taken after replica.mu, and otherwise a leaf
	lines   map[uint64]*pollLine // by the queue's serial; no line is empty and without claims
	changed []*pollLine          // the lines whose queues the current entry has reported
}

func newPollTable(phase func() phase) *pollTable {
	return &pollTable{phase: phase, lines: map[uint64]*pollLine{}}
}

// pollLine holds the polls of one queue.
type pollLine struct {
	queue   uint64
	waiting list.List // of *poll, oldest first
	claimed int       // the sum of the claims of the polls that have their turn
}

// poll is one wait of a long poll for its turn.
type poll struct {
	call *receiveCall
	turn chan struct{}   // closed when the poll may proceed
	view fsm.ReceiveView // the reason for the turn; set before turn is closed

	// These fields are guarded by pollTable.mu.
	line  *pollLine     // nil if the poll neither waits nor has a claim
	place *list.Element // in line.waiting, or nil
	claim int
}

// join puts a receive in its queue's line. The caller must call leave when it stops waiting, or
// when it has used its turn.
func (t *pollTable) join(s *fsm.State, r *receiveCall) *poll {
	p := &poll{call: r, turn: make(chan struct{})}
	view := r.viewOf(s)
	t.mu.Lock()
	defer t.mu.Unlock()
	// The repetition of an earlier attempt needs no new message, so it must not wait for one.
	if t.phase() != phaseLive || !mustWait(view) || r.spec.AttemptID != "" && hasMessages(view) {
		p.wake(view)
		return p
	}
	p.line = t.lines[view.Queue]
	if p.line == nil {
		p.line = &pollLine{queue: view.Queue}
		t.lines[view.Queue] = p.line
	}
	p.place = p.line.waiting.PushBack(p)
	t.serve(s, p.line)
	return p
}

// mustWait reports whether a view is not a refusal that ends a long poll.
func mustWait(view fsm.ReceiveView) bool {
	return view.Code == fsm.OK || view.Code == fsm.ResourceError
}

// leave removes a poll from its line, and passes its claim on.
func (t *pollTable) leave(s *fsm.State, p *poll) {
	t.mu.Lock()
	defer t.mu.Unlock()
	line := p.line
	if line == nil {
		return
	}
	line.claimed -= p.claim
	p.remove()
	t.serve(s, line)
}

// serve wakes the polls at the front of a line that have something to do.
func (t *pollTable) serve(s *fsm.State, line *pollLine) {
	for line.waiting.Len() > 0 {
		p := line.waiting.Front().Value.(*poll)
		view := p.call.viewOf(s)
		switch {
		case !mustWait(view):
			p.remove()
		case view.Queue != line.queue: // the queue was deleted and declared again
			p.remove()
			view.Messages = 0
		case view.Code == fsm.OK && view.Messages > line.claimed:
			p.remove()
			p.line, p.claim = line, int(p.call.spec.Messages)
			line.claimed += p.claim
		default:
			return
		}
		p.wake(view)
	}
	if line.claimed == 0 && t.lines[line.queue] == line {
		delete(t.lines, line.queue)
	}
}

// remove detaches a poll from its line.
func (p *poll) remove() {
	if p.place != nil {
		p.line.waiting.Remove(p.place)
	}
	p.line, p.place, p.claim = nil, nil, 0
}

func (p *poll) wake(view fsm.ReceiveView) {
	p.view = view
	close(p.turn)
}

// Watching implements fsm.Watcher.
func (t *pollTable) Watching() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.lines) > 0
}

// Receivable implements fsm.Watcher.
func (t *pollTable) Receivable(queue uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if line := t.lines[queue]; line != nil && line.waiting.Len() > 0 {
		t.changed = append(t.changed, line)
	}
}

// serveChanged serves the lines whose queues the last entry has reported.
func (t *pollTable) serveChanged(s *fsm.State) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i, line := range t.changed {
		t.serve(s, line)
		t.changed[i] = nil
	}
	t.changed = t.changed[:0]
}

// wakeAll wakes every poll. It is called after the node has left phaseLive, which it also does
// before its state is replaced by a snapshot.
func (t *pollTable) wakeAll() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, line := range t.lines {
		for line.waiting.Len() > 0 {
			p := line.waiting.Front().Value.(*poll)
			p.remove()
			p.wake(fsm.ReceiveView{})
		}
	}
	clear(t.lines)
}
