package checker

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// triageChecker checks a workload of kind triage or ordered-triage. It applies each completed
// operation to a model of the queues, and compares the model with the listing that follows (a
// "census" in the history). Every message must be listed exactly once, intact, and in the queue
// where the operations put it.
type triageChecker struct {
	findings
	drain  drainState
	source string // the queue that messages are published to
	// actions must each affect at least one message. Otherwise, the run proves nothing about them.
	actions []history.Action

	messages map[uint64]*trackedMessage // messages that are or may be in a queue
	gone     table[bool]                // collected, discarded, refused or reported as lost
	lastOp   string                     // describes the last completed operation

	confirmed, listings int
	bytes, peakBytes    int64                  // of all messages, and of the largest listing
	affected            map[history.Action]int // number of messages, by action
}

// trackedMessage is the model's state of one message.
type trackedMessage struct {
	group string
	bytes int64

	// certain is false while the publish is indeterminate. The publish may still take effect at any
	// time, and the message then appears in the source queue.
	certain bool

	queue     string       // where it should be; empty once it has left the broker
	revision  int          // the number of edits that have not been undone
	moves     []undoRecord // moves that can be undone, oldest first
	found     []string     // queues in which the current listing has the message
	delivered bool         // during the current operation
}

// undoRecord holds the queue and the revision that a message had before a named operation.
type undoRecord struct {
	name, queue string
	revision    int
}

func newTriageChecker(w *history.Workload) *triageChecker {
	t := &triageChecker{
		findings: newFindings("triage", w.Name), drain: newDrainState(w), source: w.Queues[0],
		actions:  []history.Action{history.Replay, history.Move, history.Delete, history.Undo},
		messages: map[uint64]*trackedMessage{}, affected: map[history.Action]int{},
	}
	if w.Kind == history.KindOrderedTriage {
		t.actions = append(t.actions, history.Edit)
	}
	return t
}

// Observe implements Checker.
func (t *triageChecker) Observe(e *history.Event) {
	switch {
	case e.Workload != t.workload:
	case e.F == "fill":
		t.observePublish(e)
	case e.F == "found", e.F == "deliver":
		t.observeMessage(e)
	case e.F == "census":
		t.compareListing(e)
	case e.F == "left":
		t.drain.observe(e)
	case e.F != "operate" || e.Value.Operation == nil:
	case e.Type == history.OK:
		t.apply(e.Value.Operation)
	case e.Type == history.Fail:
		t.addAnomaly(Anomaly{Kind: Refused, Index: e.Index}, "%v: %s", e.Value.Operation, e.Error)
	}
}

func (t *triageChecker) observePublish(e *history.Event) {
	id := e.Value.ID
	switch m := t.messages[id]; {
	case e.Type == history.Invoke:
		t.messages[id] = &trackedMessage{group: e.Value.Key, bytes: e.Value.Count, queue: t.source}
		t.lastOp = "publishing"
	case m == nil:
	case e.Type == history.OK:
		m.certain = true
		t.confirmed++
		t.bytes += m.bytes
	case e.Type == history.Fail:
		t.markGone(id)
	}
}

func (t *triageChecker) markGone(id uint64) {
	delete(t.messages, id)
	*t.gone.at(id) = true
}

// observeMessage records that a message was listed or delivered.
func (t *triageChecker) observeMessage(e *history.Event) {
	anomaly, queue := Anomaly{ID: e.Value.ID, Index: e.Index}, e.Value.Queue
	m := t.messages[anomaly.ID]
	if m != nil && queue == history.DeletedQueue && e.Value.Revision < m.revision {
		return // The broker keeps the original of an edit for an undo.
	}
	switch {
	case m == nil && *t.gone.at(anomaly.ID):
		anomaly.Kind = Resurrected
		t.addAnomaly(anomaly, "is in %s after %s, but it had already left the broker or been refused", queue, t.lastOp)
	case m == nil:
		anomaly.Kind = Phantom
		t.addAnomaly(anomaly, "is in %s but was never published", queue)
	case e.F == "found":
		m.found = append(m.found, queue)
	default:
		m.delivered = true
	}
	if m != nil && e.Value.Corrupt {
		anomaly.Kind = Corrupt
		t.addAnomaly(anomaly, "in %s does not have the body that was published", queue)
	}
	if m != nil && e.Value.Revision != m.revision {
		anomaly.Kind = Corrupt
		t.addAnomaly(anomaly, "in %s has had %d edits after %s, but should have had %d",
			queue, e.Value.Revision, t.lastOp, m.revision)
	}
}

// apply applies a completed operation to the model.
func (t *triageChecker) apply(op *history.Operation) {
	t.lastOp = op.String()
	for _, id := range slices.Sorted(maps.Keys(t.messages)) {
		m := t.messages[id]
		if (op.ID == 0 || op.ID == id) && m.apply(op) && m.certain {
			t.affected[op.Action]++
			if op.Action == history.Collect && !m.delivered {
				t.addAnomaly(Anomaly{Kind: Lost, ID: id}, "was in %s but was never delivered from it", op.From)
			}
		}
		m.delivered = false
	}
}

// apply applies the operation to the message, and reports whether it had an effect.
func (m *trackedMessage) apply(op *history.Operation) bool {
	if op.Action == history.Undo {
		last := len(m.moves) - 1
		if last < 0 || m.moves[last].name != op.Name || m.queue == "" {
			return false
		}
		m.queue, m.revision, m.moves = m.moves[last].queue, m.moves[last].revision, m.moves[:last]
		return true
	}
	if m.queue != op.From || op.Group != "" && op.Group != m.group {
		return false
	}
	if op.Name != "" {
		m.moves = append(m.moves, undoRecord{op.Name, m.queue, m.revision})
	}
	if op.Action == history.Edit {
		m.revision++
	}
	m.queue = op.To
	return true
}

// compareListing checks a complete listing against the model. The model then adopts the listed
// locations, so that a misplaced message is reported only once.
func (t *triageChecker) compareListing(e *history.Event) {
	t.listings++
	var bytes int64
	for _, id := range slices.Sorted(maps.Keys(t.messages)) {
		m := t.messages[id]
		if !m.certain && !slices.Contains(m.found, m.queue) {
			// The publish may still take effect, but then after the operation, so the message would
			// be in the source queue.
			m.queue, m.moves = t.source, nil
		}
		t.checkLocation(Anomaly{ID: id, Index: e.Index}, m)
		switch {
		case len(m.found) > 0:
			m.certain, m.queue, m.found = true, m.found[0], nil
			bytes += m.bytes
		case m.certain:
			t.markGone(id)
		}
	}
	t.peakBytes = max(t.peakBytes, bytes)
}

func (t *triageChecker) checkLocation(anomaly Anomaly, m *trackedMessage) {
	switch {
	case len(m.found) == 0 && (!m.certain || m.queue == ""):
	case len(m.found) == 0:
		anomaly.Kind = Lost
		t.addAnomaly(anomaly, "should be in %s after %s, but is in no queue", m.queue, t.lastOp)
	case len(m.found) > 1:
		anomaly.Kind = Duplicate
		t.addAnomaly(anomaly, "is in %s after %s", strings.Join(m.found, " and in "), t.lastOp)
	case m.found[0] != m.queue:
		anomaly.Kind = Misplaced
		t.addAnomaly(anomaly, "should be in %s after %s, but is in %s", cmp.Or(m.queue, "no queue"), t.lastOp, m.found[0])
	}
}

// Finish implements Checker.
func (t *triageChecker) Finish() Result {
	t.requireDrained(&t.drain)
	var counts []string
	for _, action := range t.actions {
		counts = append(counts, fmt.Sprintf("%s %d", action, t.affected[action]))
		if t.affected[action] == 0 {
			t.markUnknown("no %s was completed", action)
		}
	}
	return t.result("%d messages (%d MiB, at most %d MiB at once) were verified in %d queue listings; messages by operation: %s",
		t.confirmed, t.bytes>>20, t.peakBytes>>20, t.listings, strings.Join(counts, ", "))
}
