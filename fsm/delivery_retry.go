package fsm

import (
	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/store"
)

// retryDelayMillis returns how long a requeued message waits. info describes it before the requeue.
// The loss of the consumer's node is not a failure and causes no delay.
func (q *queue) retryDelayMillis(info *store.Info, cause store.ReturnCause) int64 {
	a, failed := &q.args, cause == store.ReturnFailed
	if a.DelayedRetry == arguments.RetryAtOnce || cause == store.ReturnNode || cause == store.ReturnNodeCounted ||
		a.DelayedRetry == arguments.RetryFailed && !failed {
		return 0
	}
	failures := int64(info.Failures)
	if failed {
		failures++
	}
	return a.BackOffMillis(max(failures, 1), info.ID.Index<<32+uint64(info.ID.Ordinal))
}

// lacksBackOffShape reports whether the queue has none of the arguments that take effect when the
// feature level reaches 6.
func (q *queue) lacksBackOffShape() bool {
	return q.stream != nil || !arguments.HasBackOffShape(kernel.TableOf(q.arguments))
}

// Attempt holds the attempt number of a delivery and the number of retries left. It is the zero
// value below feature level 6, and if the job headers are turned off.
type Attempt struct {
	Number      uint32 // 1 plus the failures so far
	RetriesLeft uint32 // the attempts that may follow this one, if Limited is set
	Limited     bool   // the queue has a delivery limit or, for a lease, a redrive policy
}

// IsLast reports whether a failure of the attempt makes the message a dead letter.
func (a Attempt) IsLast() bool { return a.Limited && a.RetriesLeft == 0 }

// newAttempt returns the attempt after the given failures. A negative retriesMax means no limit.
func newAttempt(failures uint32, retriesMax int64) Attempt {
	left := max(retriesMax-int64(failures), 0)
	return Attempt{Number: failures + 1, RetriesLeft: uint32(min(left, 1<<32-1)), Limited: retriesMax >= 0}
}

// deliveryAttempt describes the delivery of a message to a channel.
func (q *queue) deliveryAttempt(info *store.Info) Attempt {
	return newAttempt(info.Failures, q.args.DeliveryLimit)
}

// leaseAttempt returns the Attempt of a lease. It counts receives in the same way as redriveTarget.
func (q *queue) leaseAttempt(info *store.Info, rc *store.Receipt) Attempt {
	retriesMax := int64(-1)
	if q.attributes.RedriveQueue != "" {
		retriesMax = q.attributes.MaxReceives - 1
	}
	return newAttempt(rc.Earlier+info.Deliveries, retriesMax)
}
