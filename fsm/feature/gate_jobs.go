package feature

// Each gate is the first feature level that has a behavior.
const (
	// JobKeys gives a meaning to the headers for idempotency keys, unique keys and a job's own
	// debounce period.
	JobKeys = Level7

	// SendsToAnyQueue lets a Send without a version reach a queue that is not durable.
	SendsToAnyQueue = Level7

	// Checkpoints lets a progress report store a checkpoint for the later attempts of its job.
	Checkpoints = Level7

	// LongReports lets a report hold a result or a stack trace of up to 16 KiB.
	LongReports = Level7

	// ExactRetryDelays lets the delay of a report replace the back-off of its queue.
	ExactRetryDelays = Level7

	// QueueJobRecords gives a meaning to the queue argument x-job-records.
	QueueJobRecords = Level7

	// ApplicationSchedules lets a worker declare the schedules of its queue.
	ApplicationSchedules = Level7

	// TracedJobRecords stores a job's trace ID in its events.
	TracedJobRecords = Level7
)

// IndexedIDs makes the work of looking up a deduplication ID or an idempotency key constant.
const IndexedIDs = Level7

// UnroutableLeavesNoID keeps the ID of an unroutable message out of the deduplication cache of its
// exchange. Such a message is then returned or dropped even if that cache is full.
const UnroutableLeavesNoID = Level7

// DropsFreeQuota subtracts the messages that a transaction's nacks drop from its quota usage. At
// lower levels, only acknowledged messages are subtracted.
const DropsFreeQuota = Level7

// QuotaCoversNewDeadQueue counts the messages that a transaction publishes to the default
// dead-letter queue toward the quotas, even if that transaction creates the queue.
const QuotaCoversNewDeadQueue = Level7

// RatesFindCandidates delivers a poison candidate as soon as the rate of its key allows it. At
// lower levels, a publish just before the key's wake-up can leave the candidate waiting.
const RatesFindCandidates = Level7
