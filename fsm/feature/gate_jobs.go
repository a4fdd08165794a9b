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

	// TracedJobRecords stores a job's trace ID in its events.
	TracedJobRecords = Level7
)
