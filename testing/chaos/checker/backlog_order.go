package checker

import (
	"slices"
	"strings"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// backlogOrderChecker checks that each ordered key of an ordered-triage workload delivers its
// messages in the order in which they were published, whatever the operator has done to them.
// triageChecker checks that none of them is lost or duplicated.
//
// One client publishes and consumes, so the order of its events is the order at the broker. An
// indeterminate publish may arrive at any time, and is left out.
type backlogOrderChecker struct {
	findings
	keyOf   map[uint64]*keyBacklog // for the confirmed messages of the current batch
	keys    map[string]*keyBacklog
	running history.Action // of the operation in progress
	// unverified describes the operations since a whole batch was last delivered.
	unverified []string

	retrying bool // the current listing has a message that waits for a retry
	blocked  bool // so had the last complete listing

	deliveries, blockedOps int
}

// keyBacklog is the model of one key.
type keyBacklog struct {
	name    string
	ids     []uint64 // confirmed messages, in order of publishing
	waiting []uint64 // those of ids that the running operation has not consumed yet
	last    uint64   // the message that the running operation has consumed last
}

func newBacklogOrderChecker(w *history.Workload) *backlogOrderChecker {
	return &backlogOrderChecker{
		findings: newFindings("backlog-order", w.Name), keyOf: map[uint64]*keyBacklog{}, keys: map[string]*keyBacklog{},
	}
}

// Observe implements Checker.
func (b *backlogOrderChecker) Observe(e *history.Event) {
	switch op := e.Value.Operation; {
	case e.Workload != b.workload:
	case e.F == "fill" && e.Type == history.OK:
		b.add(e.Value.ID, e.Value.OrderedKey)
	case e.F == "deliver":
		b.checkDelivery(e)
	case e.F == "found":
		b.retrying = b.retrying || e.Value.Retrying
	case e.F == "census":
		b.blocked, b.retrying = b.retrying, false
	case e.F != "operate" || op == nil:
	case e.Type == history.Invoke:
		b.running = op.Action
	case e.Type == history.OK:
		b.complete(op)
	}
}

func (b *backlogOrderChecker) add(id uint64, name string) {
	key := b.keys[name]
	if key == nil {
		key = &keyBacklog{name: name}
		b.keys[name] = key
	}
	key.ids, key.waiting = append(key.ids, id), append(key.waiting, id)
	b.keyOf[id] = key
}

// checkDelivery requires the first waiting message of the key. The last one may come again, because
// its ack or reject may have been lost.
func (b *backlogOrderChecker) checkDelivery(e *history.Event) {
	id := e.Value.ID
	key := b.keyOf[id]
	if key == nil || id == key.last {
		return
	}
	b.deliveries++
	anomaly := Anomaly{Kind: Reordered, ID: id, Index: e.Index}
	position := slices.Index(key.waiting, id)
	if position < 0 {
		b.addAnomaly(anomaly, "was delivered again after its key %s had gone on to message %d", key.name, key.last)
		return
	}
	if position > 0 {
		b.addAnomaly(anomaly, "was delivered before message %d of its key %s, after: %s",
			key.waiting[0], key.name, strings.Join(b.unverified, ", "))
	}
	if b.running != history.Retry {
		key.waiting, key.last = slices.Delete(key.waiting, position, position+1), id
	}
}

// complete applies a completed operation to the model.
func (b *backlogOrderChecker) complete(op *history.Operation) {
	switch op.Action {
	case history.Collect:
		clear(b.keys)
		clear(b.keyOf)
		b.unverified = nil
	case history.Reject: // The batch will be replayed.
		for _, key := range b.keys {
			key.waiting, key.last = slices.Clone(key.ids), 0
		}
		b.unverified = nil
	case history.Move, history.Delete:
		if b.blocked {
			b.blockedOps++
		}
		fallthrough
	case history.Replay, history.Edit, history.Undo:
		b.unverified = append(b.unverified, op.String())
	}
}

// Finish implements Checker.
func (b *backlogOrderChecker) Finish() Result {
	if b.deliveries == 0 {
		b.markUnknown("there were no deliveries to compare")
	}
	if b.blockedOps == 0 {
		b.markUnknown("no move or deletion began while a key waited for a retry")
	}
	return b.result("%d deliveries checked for order; %d moves and deletions began while a key waited for a retry",
		b.deliveries, b.blockedOps)
}
