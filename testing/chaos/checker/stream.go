package checker

import (
	"slices"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// streamChecker checks that all readers see the same gapless sequence, and that the sequence has
// the right messages.
//
// Every message goes to all streams of the workload at once, so the streams share one sequence. A
// stream with a size limit has only its end. What a reader may leave out depends on messages that
// no reader has seen yet, so those checks wait for Finish.
type streamChecker struct {
	findings
	streams  []history.Stream
	nodes    []string
	drain    drainState
	idle     idleTimer // idle.since is the start of the drain
	messages table[streamMessage]
	sequence table[uint64] // message ID by offset; 0 if no reader has seen the offset
	length   uint64        // the highest offset seen, plus 1

	sessions map[int]*readSession // the current one of each process
	starts   []*readSession       // those that start at the last or the next message
	gaps     []gap
	names    map[consumerName]*nameState
	complete map[[2]string]*readSession // the final read, by stream and node

	reads, resumes, installs int
}

// streamMessage records what happened to one message.
type streamMessage struct {
	publishState
	confirmedAt uint32 // index of the first confirm; 0 if none
	bodyBytes   int64
	transaction uint64
	offset      uint64
	read        bool // from a stream, at offset
	delivered   bool // from the queue
}

// readSession is one consumer of a stream.
type readSession struct {
	stream          *history.Stream
	start           string
	invoked, opened uint32 // indexes of the two "open" events
	reading         bool   // a message has arrived
	first, next     uint64 // the first offset received, and the one expected next
	firstRead       uint32 // index of the first read
	named           *namedSession
}

// gap is a claim that retention had removed all messages below an offset at the time of an event.
type gap struct {
	stream *history.Stream
	below  uint64
	index  uint32
	text   string // describes how the message before below was left out
}

// recordOverheadMax is an upper bound of the bytes that a message takes in a segment, apart from
// its body.
const recordOverheadMax = 192

func newStreamChecker(w *history.Workload, nodes []string) *streamChecker {
	return &streamChecker{
		findings: newFindings("stream", w.Name), streams: w.Streams, nodes: nodes, drain: newDrainState(w),
		sessions: map[int]*readSession{}, names: map[consumerName]*nameState{}, complete: map[[2]string]*readSession{},
	}
}

// Observe implements Checker.
func (c *streamChecker) Observe(e *history.Event) {
	c.idle.observe(e)
	if e.F == "installs" {
		c.installs += int(e.Value.Count)
	}
	if e.Workload != c.workload {
		return
	}
	switch s := c.sessions[e.Process]; {
	case e.F == "publish":
		c.observePublish(e)
	case e.F == "deliver":
		c.messages.at(e.Value.ID).delivered = true
	case e.F == "left":
		c.drain.observe(e)
	case e.F == "lag":
		c.checkLag(e)
	case e.F == "open" && e.Type == history.Invoke:
		c.observeOpen(e)
	case s == nil:
	case e.F == "open":
		s.opened = eventIndex(e)
	case e.F == "read":
		c.reads++
		c.checkMessage(e)
		c.checkPosition(s, e)
	case e.F == "end":
		c.complete[[2]string{s.stream.Name, e.Node}] = s
	case s.named != nil:
		s.named.observe(s, e)
	}
}

func (c *streamChecker) observePublish(e *history.Event) {
	m := c.messages.at(e.Value.ID)
	if m.observe(e); e.Type == history.Invoke {
		m.bodyBytes, m.transaction = e.Value.Count, e.Value.Transaction
	} else if e.Type == history.OK && m.confirmedAt == 0 {
		m.confirmedAt = eventIndex(e)
	}
}

func (c *streamChecker) observeOpen(e *history.Event) {
	i := slices.IndexFunc(c.streams, func(s history.Stream) bool { return s.Name == e.Value.Queue })
	if i < 0 {
		delete(c.sessions, e.Process)
		return
	}
	s := &readSession{stream: &c.streams[i], start: e.Value.Start, invoked: eventIndex(e), next: e.Value.Offset}
	if e.Value.Consumer != "" {
		s.named = c.nameOf(e).newSession()
	}
	c.sessions[e.Process] = s
}

// checkMessage compares a read with the sequence, and adds it if the offset is new.
func (c *streamChecker) checkMessage(e *history.Event) {
	v, at := &e.Value, Anomaly{ID: e.Value.ID, Index: e.Index}
	m, known := c.messages.at(v.ID), c.sequence.at(v.Offset)
	c.length = max(c.length, v.Offset+1)
	switch {
	case m.invoked == 0:
		at.Kind = Phantom
		c.addAnomaly(at, "was read at offset %d of %s but never published", v.Offset, v.Queue)
	case *known == v.ID:
	case *known != 0:
		at.Kind = Forked
		c.addAnomaly(at, "was read at offset %d of %s on %s, where another reader got message %d", v.Offset, v.Queue, e.Node, *known)
	case m.read:
		*known, at.Kind = v.ID, Duplicate
		c.addAnomaly(at, "was read at offset %d of %s, and also at offset %d", v.Offset, v.Queue, m.offset)
	default:
		*known, m.read, m.offset = v.ID, true, v.Offset
	}
}

// checkPosition checks that a read has the offset that its session must receive next.
func (c *streamChecker) checkPosition(s *readSession, e *history.Event) {
	offset := e.Value.Offset
	if s.named != nil && s.named.isRedelivery(offset) {
		return
	}
	if !s.reading {
		s.reading, s.first, s.firstRead = true, offset, eventIndex(e)
		switch {
		case s.named != nil:
			s.next = offset
			c.checkResume(s, e)
		case s.start == history.StartLast || s.start == history.StartNext:
			s.next, c.starts = offset, append(c.starts, s)
		case s.start == history.StartAge:
			s.next = offset
		}
	}
	switch {
	case offset > s.next:
		c.gaps = append(c.gaps, gap{s.stream, offset, eventIndex(e), "was left out by a reader on " + e.Node})
	case offset < s.next:
		c.addAnomaly(Anomaly{Kind: Reordered, ID: e.Value.ID, Index: e.Index}, "was read at offset %d of %s by a reader that expected offset %d", offset, s.stream.Name, s.next)
	}
	s.next = offset + 1
}

// messageAt returns the message at an offset, or nil if no reader has seen that offset.
func (c *streamChecker) messageAt(offset uint64) (uint64, *streamMessage) {
	if id := c.sequence.find(offset); id != nil && *id != 0 {
		return *id, c.messages.at(*id)
	}
	return 0, nil
}
