package checker

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// triage checks a workload of kind triage. It applies each completed operation to a model of the
// queues, and compares the model with the census that follows: every message must be there exactly
// once, intact, and in the queue where the operations put it.
type triage struct {
	opinion
	drain  drain
	origin string // the queue that messages are published to

	messages map[uint64]*tracked // those that are, or may be, in a queue
	ended    table[bool]         // those that were collected, discarded, refused or reported as lost
	last     string              // describes the last completed operation

	confirmed, censuses int
	bytes, peakBytes    int64                  // of all messages, and of the largest census
	affected            map[history.Action]int // messages, by action
}

// tracked is the model's state of one message.
type tracked struct {
	group string
	bytes int64

	// certain is false while nobody knows whether the publish took effect. It may still do so at
	// any time, and the message then appears in the origin queue.
	certain bool

	queue     string   // where it should be; empty once it has left the broker
	moves     []undoTo // that can be taken back, the latest last
	found     []string // the queues in which the current census has found it
	delivered bool     // during the current operation
}

// undoTo is the queue that a named move took a message from.
type undoTo struct{ name, queue string }

// triageActions must each have affected a message, or the run proves nothing about them.
var triageActions = []history.Action{history.Replay, history.Move, history.Delete, history.Undo}

func newTriage(w *history.Workload) *triage {
	return &triage{
		opinion: newOpinion("triage", w.Name), drain: newDrain(w), origin: w.Queues[0],
		messages: map[uint64]*tracked{}, affected: map[history.Action]int{},
	}
}

// Observe implements Checker.
func (t *triage) Observe(e *history.Event) {
	switch {
	case e.Workload != t.workload:
	case e.F == "fill":
		t.fill(e)
	case e.F == "found", e.F == "deliver":
		t.see(e)
	case e.F == "census":
		t.compare(e)
	case e.F == "left":
		t.drain.observe(e)
	case e.F != "operate" || e.Value.Operation == nil:
	case e.Type == history.OK:
		t.apply(e.Value.Operation)
	case e.Type == history.Fail:
		t.object(Anomaly{Kind: Refused, Index: e.Index}, "%v: %s", e.Value.Operation, e.Error)
	}
}

func (t *triage) fill(e *history.Event) {
	id := e.Value.ID
	switch m := t.messages[id]; {
	case e.Type == history.Invoke:
		t.messages[id] = &tracked{group: e.Value.Key, bytes: e.Value.Count, queue: t.origin}
		t.last = "publishing"
	case m == nil:
	case e.Type == history.OK:
		m.certain = true
		t.confirmed++
		t.bytes += m.bytes
	case e.Type == history.Fail:
		t.end(id)
	}
}

func (t *triage) end(id uint64) {
	delete(t.messages, id)
	*t.ended.at(id) = true
}

// see notes a message that a census has found or that a consumer has received.
func (t *triage) see(e *history.Event) {
	about, queue := Anomaly{ID: e.Value.ID, Index: e.Index}, e.Value.Queue
	m := t.messages[about.ID]
	switch {
	case m == nil && *t.ended.at(about.ID):
		about.Kind = Resurrected
		t.object(about, "is in %s after %s, but it had already left the broker or been refused", queue, t.last)
	case m == nil:
		about.Kind = Phantom
		t.object(about, "is in %s, and was never published", queue)
	case e.F == "found":
		m.found = append(m.found, queue)
	default:
		m.delivered = true
	}
	if m != nil && e.Value.Corrupt {
		about.Kind = Corrupt
		t.object(about, "in %s does not have the body that was published", queue)
	}
}

// apply carries out an operation on the model.
func (t *triage) apply(op *history.Operation) {
	t.last = op.String()
	for _, id := range slices.Sorted(maps.Keys(t.messages)) {
		m := t.messages[id]
		if m.apply(op) && m.certain {
			t.affected[op.Action]++
			if op.Action == history.Collect && !m.delivered {
				t.object(Anomaly{Kind: Lost, ID: id}, "was in %s and was never delivered from there", op.From)
			}
		}
		m.delivered = false
	}
}

// apply reports whether the operation affects the message.
func (m *tracked) apply(op *history.Operation) bool {
	if op.Action == history.Undo {
		last := len(m.moves) - 1
		if last < 0 || m.moves[last].name != op.Name || m.queue == "" {
			return false
		}
		m.queue, m.moves = m.moves[last].queue, m.moves[:last]
		return true
	}
	if m.queue != op.From || op.Group != "" && op.Group != m.group {
		return false
	}
	if op.Name != "" {
		m.moves = append(m.moves, undoTo{op.Name, m.queue})
	}
	m.queue = op.To
	return true
}

// compare checks a complete census against the model. The model then adopts what was found, so that
// a misplaced message is reported only once.
func (t *triage) compare(e *history.Event) {
	t.censuses++
	var bytes int64
	for _, id := range slices.Sorted(maps.Keys(t.messages)) {
		m := t.messages[id]
		if !m.certain && !slices.Contains(m.found, m.queue) {
			m.queue, m.moves = t.origin, nil // If it arrives at all, it has missed the operation.
		}
		t.judge(Anomaly{ID: id, Index: e.Index}, m)
		switch {
		case len(m.found) > 0:
			m.certain, m.queue, m.found = true, m.found[0], nil
			bytes += m.bytes
		case m.certain:
			t.end(id)
		}
	}
	t.peakBytes = max(t.peakBytes, bytes)
}

func (t *triage) judge(about Anomaly, m *tracked) {
	switch {
	case len(m.found) == 0 && (!m.certain || m.queue == ""):
	case len(m.found) == 0:
		about.Kind = Lost
		t.object(about, "should be in %s after %s, and is in no queue", m.queue, t.last)
	case len(m.found) > 1:
		about.Kind = Duplicate
		t.object(about, "is in %s after %s", strings.Join(m.found, " and in "), t.last)
	case m.found[0] != m.queue:
		about.Kind = Misplaced
		t.object(about, "should be in %s after %s, and is in %s", cmp.Or(m.queue, "no queue"), t.last, m.found[0])
	}
}

// Finish implements Checker.
func (t *triage) Finish() Result {
	t.doubtDrain(&t.drain)
	var counts []string
	for _, action := range triageActions {
		counts = append(counts, fmt.Sprintf("%s %d", action, t.affected[action]))
		if t.affected[action] == 0 {
			t.doubt("no %s was completed", action)
		}
	}
	return t.result("%d messages (%d MiB, at most %d MiB at once) were counted in %d censuses; messages by operation: %s",
		t.confirmed, t.bytes>>20, t.peakBytes>>20, t.censuses, strings.Join(counts, ", "))
}
