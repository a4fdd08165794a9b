package fsm

import (
	"strings"
	"unicode"

	"github.com/triagemq/triagemq/fsm/arguments"
)

// Nothing marks a queue as a delay queue or a dead-letter queue, so these functions guess. Apply
// uses them for batches, so they read only replicated fields, and a change needs a feature level.

// mayBeDelayQueue reports whether the queue has a dead-letter exchange and has never had a
// consumer. The policy setting delay-queue overrides the second condition.
func (q *queue) mayBeDelayQueue() bool {
	if declared, given := q.delayQueueSetting().(bool); given {
		return declared && q.args.DeadLetter
	}
	return q.args.DeadLetter && !q.hadConsumer && !q.isSystem()
}

// delayQueueSetting returns the policy setting delay-queue, which is true, false or nil. q may be
// nil.
func (q *queue) delayQueueSetting() any {
	if q == nil {
		return nil
	}
	return q.policySetting(arguments.PolicyDelayQueue)
}

// keepsDeadLetters reports whether the queue appears to be a dead-letter queue. A work queue can
// have such a name too, for example "expired-carts", but then it has had a consumer.
func (q *queue) keepsDeadLetters() bool {
	return q.name == DeadQueue || !q.hadConsumer && isDeadLetterQueueName(q.name)
}

// isDeadLetterQueueName reports whether a queue is named like a dead-letter queue. A delay queue
// that feeds a work queue has the same settings as a work queue whose worker never started and
// whose messages expire into a dead-letter queue. Only the name of the target tells them apart.
func isDeadLetterQueueName(name string) bool {
	for word := range strings.FieldsFuncSeq(strings.ToLower(name), func(r rune) bool { return !unicode.IsLetter(r) }) {
		switch word {
		case "dead", "dl", "dlx", "failed", "failures", "error", "errors", "expired", "parked", "parking", "parkinglot", "poison":
			return true
		}
		if strings.HasSuffix(word, "dlq") || strings.Contains(word, "deadletter") {
			return true
		}
	}
	return false
}
