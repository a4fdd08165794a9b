package fsm

import (
	"maps"
	"slices"

	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
)

// removalReason is the reason why a message leaves a queue or a delayed exchange. State.remove is
// the only way to remove a message and requires a reason, so every drop is counted.
// docs/reference/guarantees.md lists the reasons for users.
type removalReason uint8

const (
	removedAcked     removalReason = iota + 1
	removedAutoAcked               // delivered to a no-ack consumer
	removedForwarded               // moved, dead-lettered, or routed after its delay

	// The remaining reasons mean that the message is dropped.
	dropRejected
	dropExpired
	dropMaxLen
	dropDeadLetterUnroutable
	dropDeadLetterCycle
	dropUnroutable
	dropDelayedUnroutable
	dropDuplicate
	dropPurged
	dropDeleted
	dropQueueDeleted
	dropQueueAutoDeleted
	dropQueueExpired
	dropExchangeDeleted
	dropCanceled
	dropReplaced // by a later job with the same x-debounce-id

	removalReasonCount
)

// dropLabel returns the reason as a metric label, or "" if the message is not dropped.
func (x removalReason) dropLabel() string {
	return [removalReasonCount]string{
		dropRejected:             reasonRejected,
		dropExpired:              reasonExpired,
		dropMaxLen:               reasonMaxLen,
		dropDeadLetterUnroutable: "dead_letter_unroutable",
		dropDeadLetterCycle:      "dead_letter_cycle",
		dropUnroutable:           "unroutable",
		dropDelayedUnroutable:    "delayed_unroutable",
		dropDuplicate:            "duplicate",
		dropPurged:               "purged",
		dropDeleted:              "deleted",
		dropQueueDeleted:         "queue_deleted",
		dropQueueAutoDeleted:     "queue_auto_deleted",
		dropQueueExpired:         "queue_expired",
		dropExchangeDeleted:      "exchange_deleted",
		dropCanceled:             "canceled",
		dropReplaced:             "replaced",
	}[x]
}

// readsContent reports whether replicas read a message's content while they apply the log entry
// that removes the message for this reason.
func (x removalReason) readsContent() bool {
	switch x {
	case removedAutoAcked, removedForwarded, dropDeadLetterUnroutable, dropDeadLetterCycle, dropDelayedUnroutable:
		return true
	}
	return false
}

// departure says how a message leaves. The fields other than reason are only for the job's record
// and its batch.
type departure struct {
	reason      removalReason
	attempt     *attempt   // the delivery that ends with it, for an ack or a cancellation
	deathReason string     // as in x-death, if it is forwarded as a dead letter
	to          newPlace   // where it is forwarded
	by          *principal // the operator who moves, edits or deletes it
	canceledBy  string     // the user who has canceled the job
	successor   []byte     // an ID of the job that replaces it, if that has one
	superseded  bool       // the job that replaces it is a member of the same batch
	wasRead     bool       // replicas have read its content for this departure
	edited      bool       // an edited copy replaces it
	damaged     bool       // its content is corrupt, and must not be read
}

// remove permanently removes a message from its generation, the list that holds it.
func (s *State) remove(gen *generation, e store.Entry, d departure) {
	reason, recorded := d.reason, s.recordsJobsOf(gen) && s.recordDeparture(gen, e, &d)
	s.dropReportOf(gen.queue, e)
	if !s.running.IsEmpty() { // A purge removes leased messages without ending their attempts.
		info := s.store.Info(e)
		endRunning(s, gen, &info)
	}
	if s.store.HasLinks() {
		unlink(s, e, &d)
	}
	if hasAttachments(s) {
		detachAll(s, gen, e)
	}
	if !s.unique.IsEmpty() {
		s.unique.Forget(s.store.Info(e).ID)
	}
	s.removals[reason]++
	s.countDrop(gen.queue, reason)
	s.unblock(gen.queue)
	if gen.ids != nil {
		s.uncountID(gen, e)
	}
	if gen.ids != nil || reason.readsContent() || recorded || d.wasRead || d.readsForReports(gen) || d.mayBeWatched(s, gen, e) {
		// A replica whose copy is corrupt may still ask this one for the content.
		gen.messages.RemoveKeepingContent(e)
	} else {
		gen.messages.Remove(e)
	}
}

// readsForReports reports whether replicas may have read an acknowledged message in order to match
// it with a report.
func (d *departure) readsForReports(gen *generation) bool {
	return d.attempt != nil && (d.attempt.report != nil || gen.queue != nil && gen.queue.reports.byID > 0)
}

// mayBeWatched reports whether replicas may have read a message when it was delivered or canceled
// (see job_retry.go).
func (d *departure) mayBeWatched(s *State, gen *generation, e store.Entry) bool {
	if d.attempt == nil || s.env.Level < feature.RetryCopies {
		return false
	}
	mayBeMarked := s.store.HasLinks() || s.store.Note(e, store.HasDebounceID) != 0
	return d.reason == dropCanceled || mayBeMarked || gen.queue != nil && gen.queue.watchesAllJobs()
}

// drainReason returns the removal reason for the messages of a purged or deleted generation.
func (gen *generation) drainReason() removalReason {
	switch {
	case gen.queue != nil:
		return dropPurged
	case gen.deletedAs == 0: // Snapshots do not record the reason.
		return dropQueueDeleted
	}
	return gen.deletedAs
}

// countUnroutableDelayed adds a delayed message that no queue took to the counters of unroutable
// messages. It no longer has a publisher, so it counts for the first node that is up.
func (s *State) countUnroutableDelayed(v *vhost) {
	s.count(&v.counters, v.serial, DropUnroutableCount, 1)
	for _, node := range slices.Sorted(maps.Keys(s.origins)) {
		if o := s.origins[node]; o.open && node != RunOrigin {
			o.unroutableDelayed++
			return
		}
	}
}

// UnroutableDelayed returns the number of unroutable delayed messages that count for a node.
func (s *State) UnroutableDelayed(node string) uint64 {
	if o := s.origins[node]; o != nil {
		return o.unroutableDelayed
	}
	return 0
}

// Dropped returns the number of dropped messages by reason, since this replica was created or
// restored. Every reason is present. A message counts once for each queue that it was in.
func (s *State) Dropped() map[string]uint64 {
	dropped := make(map[string]uint64)
	for reason := dropRejected; reason < removalReasonCount; reason++ {
		dropped[reason.dropLabel()] = s.removals[reason]
	}
	return dropped
}
