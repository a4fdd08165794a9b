package schema

// NewJob is a job to enqueue. A duration is a text with a unit, such as `90s` or `2d`, or a whole
// number of milliseconds. A name or an ID has 1 to 255 bytes, and an integer stands for its digits.
// A field that is null counts as missing.
type NewJob struct {
	// The job's queue, which must exist and be durable.
	Queue string `json:"queue"`
	// The job's name, by which a worker selects its handler.
	Type string `json:"type"`
	// The job's named arguments. They are stored byte for byte as the message's body. The default
	// is `{}`.
	Args Table `json:"args,omitempty"`
	// The job's ID, which need not be unique. The default is a UUID.
	ID string `json:"id,omitempty"`
	// Makes a repetition of this job harmless, like the header `Idempotency-Key`.
	IdempotencyKey string `json:"idempotency_key,omitempty"`
	// From 0 to 255, or to the queue's `max-priority`. Jobs with a higher priority run first.
	Priority int `json:"priority,omitempty"`
	// How long the job waits before it can run.
	RunIn any `json:"run_in,omitempty" type:"string|int64"`
	// When the job can run, as a time with a zone or in Unix milliseconds.
	RunAt any `json:"run_at,omitempty" type:"string|int64"`
	// How long from now the job can wait for a worker before it expires.
	Expiry any `json:"expiry,omitempty" type:"string|int64"`
	// The job's key for fair share, order and limits. It is stored in the header that the queue's
	// `key-from` names.
	Key string `json:"key,omitempty"`
	// The key's share of the workers, from 1 to 1,000.
	KeyWeight int `json:"key_weight,omitempty"`
	// Drops the job if another one with this key is waiting, running or retrying in the queue.
	UniqueKey string `json:"unique_key,omitempty"`
	// Makes the job wait for a quiet period, and replace a waiting job that has the same value.
	DebounceID string `json:"debounce_id,omitempty"`
	// The quiet period. The default is that of the queue's policy `debounce`.
	DebounceFor any `json:"debounce_for,omitempty" type:"string|int64"`
	// How long a series of debounced jobs waits at most. It needs `debounce_for`.
	DebounceMax any `json:"debounce_max,omitempty" type:"string|int64"`
	// The ID by which a deduplicating queue recognizes the job.
	DeduplicationID string `json:"deduplication_id,omitempty"`
	// The batch of which the job is a member.
	Batch string `json:"batch,omitempty"`
	// The batch whose completion job this is. In an array, it must follow the members.
	AfterBatch string `json:"after_batch,omitempty"`
	// How long a completion job waits at most. The default is 7 days, and the maximum is 30 days.
	BatchTimeout any `json:"batch_timeout,omitempty" type:"string|int64"`
	// Makes a completion job also wait until the batch's dead letters are replayed or deleted.
	BatchAwaitReplay bool `json:"batch_await_replay,omitempty"`
	// The message property `correlation_id`, by which a search also finds the job.
	CorrelationID string `json:"correlation_id,omitempty"`
	// The message property `reply_to`.
	ReplyTo string `json:"reply_to,omitempty"`
	// The message property `app_id`.
	AppID string `json:"app_id,omitempty"`
	// The message property `timestamp`, in Unix seconds.
	Timestamp int64 `json:"timestamp,omitempty"`
	// Further message headers.
	Headers Table `json:"headers,omitempty"`
}

// EnqueuedJob says what became of a job that a request has enqueued.
type EnqueuedJob struct {
	// The job's ID. For a duplicate, it is the ID of the original if the broker knows that.
	ID string `json:"id"`
	// `stored`, `duplicate`, or `canceled` if the job's batch has been canceled. In an error, it
	// can also be `not_stored` or `unknown`.
	Outcome string `json:"outcome"`
	// The code of the job's error. `skipped` means that the job was held back because another one
	// failed.
	Error string `json:"error,omitempty"`
	// What went wrong.
	Reason string `json:"reason,omitempty"`
}

// These are the values of EnqueuedJob.Outcome.
const (
	JobStored         = "stored"
	JobDuplicate      = "duplicate"
	JobCanceled       = "canceled"
	JobNotStored      = "not_stored"
	JobOutcomeUnknown = "unknown"
)
