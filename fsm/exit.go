package fsm

import (
	"maps"
	"slices"

	"github.com/triagemq/triagemq/fsm/store"
)

// exit is the reason why a message leaves a queue or a delayed exchange. State.remove is the only
// way out and demands one, so no message can be dropped without being counted.
// docs/guarantees.md lists the reasons for users.
type exit uint8

const (
	exitAcked     exit = iota + 1
	exitAutoAcked      // It was delivered to a client that does not acknowledge.
	exitForwarded      // It continues elsewhere: moved, dead-lettered, or routed after its delay.

	// With the remaining reasons the message is dropped.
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

	exitCount
)

// dropLabel is the reason as metrics spell it, or "" if the message is not dropped.
func (x exit) dropLabel() string {
	return [exitCount]string{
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
	}[x]
}

// readsContent reports whether a replica reads the content in the log entry that removes it.
func (x exit) readsContent() bool {
	switch x {
	case exitAutoAcked, exitForwarded, dropDeadLetterUnroutable, dropDeadLetterCycle, dropDelayedUnroutable:
		return true
	}
	return false
}

// remove takes an entry out of its queue permanently.
func (s *State) remove(p *part, e store.Entry, why exit) {
	s.exits[why]++
	if p.ids != nil {
		p.count(s.content(s.store.Info(e)).Properties, -1)
	}
	if p.ids != nil || why.readsContent() {
		p.messages.RemoveKeepingContent(e) // A replica whose copy is damaged may ask for it.
	} else {
		p.messages.Remove(e)
	}
}

// drainExit is the reason for the messages of a part that was purged or deleted.
func (p *part) drainExit() exit {
	switch {
	case p.queue != nil:
		return dropPurged
	case p.deletedAs == 0: // The part was restored from a snapshot, which does not have the reason.
		return dropQueueDeleted
	}
	return p.deletedAs
}

// countUnroutableDelayed adds a delayed message that no queue took to the counters of unroutable
// messages. It no longer has a publisher, so it counts for the first node that is up.
func (s *State) countUnroutableDelayed(v *vhost) {
	s.count(&v.meter, v.serial, DropUnroutableCount, 1)
	for _, node := range slices.Sorted(maps.Keys(s.origins)) {
		if o := s.origins[node]; o.open && node != RunOrigin {
			o.unroutableDelayed++
			return
		}
	}
}

// UnroutableDelayed returns the number of delayed messages without a binding that count for a node.
func (s *State) UnroutableDelayed(node string) uint64 {
	if o := s.origins[node]; o != nil {
		return o.unroutableDelayed
	}
	return 0
}

// Dropped counts the messages that were dropped since this replica has had its state, by reason.
// Every reason is present. A message counts once for each queue that held it.
func (s *State) Dropped() map[string]uint64 {
	dropped := make(map[string]uint64)
	for why := dropRejected; why < exitCount; why++ {
		dropped[why.dropLabel()] = s.exits[why]
	}
	return dropped
}
