package job

// Outcome says how an attempt ended, or how jobs left their queue. Events store the numbers, which
// must never change.
type Outcome uint8

// These outcomes end an attempt, and also the job's time in its queue.
const (
	Acked     Outcome = iota + 1 // also if an SQS client deleted the message
	AutoAcked                    // delivered to a consumer that does not acknowledge
)

// These outcomes end only an attempt.
const (
	Requeued   Outcome = iota + 10 // a nack or a reject with requeue
	Rejected                       // a nack or a reject without requeue
	TimedOut                       // the consumer timeout expired
	WorkerLost                     // the worker's connection or channel was lost
	Returned                       // the channel was closed, or its node was lost
	NotDeleted                     // an SQS client did not delete the message in time
)

// These outcomes end a job's time in its queue without an ack.
const (
	DeadLettered Outcome = iota + 20
	Dropped
	Moved
	Edited // replaced by an edited copy
	Deleted
	Canceled // also ends the attempt, if the event has the flag WasRunning
	Replaced // by a later job with the same x-debounce-id; Text is one of that job's IDs

	// Duplicate means that a publish never entered the queue, so the event has no log index or
	// ordinal. Reason is one of the following.
	Duplicate
)

// These are the reasons of the outcome Duplicate.
const (
	ReasonDeduplication = "deduplication"  // Text is the deduplication ID
	ReasonCompletionJob = "completion_job" // Text is the batch, which was already sealed
	ReasonCanceled      = "canceled"       // Text is the batch, or empty for the retry of a job

	ReasonIdempotencyKey = "idempotency_key" // Text is the key
	ReasonUniqueKey      = "unique_key"      // Text is the key
)

// These outcomes apply to all jobs of a queue.
const (
	Purged       Outcome = iota + 30
	QueueDeleted         // also for a delayed exchange
)

// String returns the name that the management API uses.
func (o Outcome) String() string {
	names := [...]string{
		Acked: "acked", AutoAcked: "auto_acked",
		Requeued: "requeued", Rejected: "rejected", TimedOut: "timed_out", WorkerLost: "worker_lost",
		Returned: "returned", NotDeleted: "not_deleted",
		DeadLettered: "dead_lettered", Dropped: "dropped", Moved: "moved", Edited: "edited", Deleted: "deleted",
		Canceled: "canceled", Replaced: "replaced", Duplicate: "duplicate",
		Purged: "purged", QueueDeleted: "queue_deleted",
	}
	if int(o) < len(names) {
		return names[o]
	}
	return ""
}
