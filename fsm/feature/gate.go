package feature

// Each gate is the first feature level that has a behavior.
const (
	// PlainHeaders lets a virtual host treat the job headers as ordinary headers.
	PlainHeaders = Level7

	// LimitsFromDueTime starts a queue's TTL and retention period when a job is first due, and
	// keeps a queue with scheduled jobs from expiring.
	LimitsFromDueTime = Level7

	// MovesKeepDueTimes keeps a moved job waiting, and updates the headers of a job whose wait an
	// operator ends.
	MovesKeepDueTimes = Level7

	// MovesCatchUp lets a move look again for messages that became due or were requeued during it.
	// An older leader would continue such a round without regard to ordered keys.
	MovesCatchUp = Level7

	// LenientTimes accepts further spellings of a time with a zone.
	LenientTimes = Level7

	// RetryCopies treats a published copy of a running job as that job's retry.
	RetryCopies = Level7

	// ExactBatchCounts uses the same rule as the list of dead letters to decide whether a member is
	// dead. A member that duplicates a job outside its batch counts as failed. A member that
	// another member replaces is not counted, and neither is an extra copy in a temporary queue.
	ExactBatchCounts = Level7

	// LastingCancellation lets a batch remember that it was canceled. It frees the deduplication ID
	// of a canceled job, and keeps the cancellation from stopping a new job with the same ID.
	LastingCancellation = Level7

	// UnstartedJobsKeepAttempts counts no failure if a job times out in the buffer of a busy
	// worker. Snoozes no longer make a job a suspected poison message.
	UnstartedJobsKeepAttempts = Level7

	// IdleJobTypesMakeRoom frees the statistics of job types that have been idle for an hour when
	// another type needs a row.
	IdleJobTypesMakeRoom = Level7
)
