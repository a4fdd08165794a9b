package content

// These headers keep a publish from making a second job. They work in every queue.
const (
	// HeaderIdempotencyKey names a request. The broker drops a repetition of it.
	HeaderIdempotencyKey = "x-job-idempotency-key"
	// HeaderUniqueKey names work. The broker drops a job while another one with the key is queued.
	HeaderUniqueKey = "x-job-unique-key"
	// HeaderDebounceFor is the quiet period of a job with HeaderDebounceID, in milliseconds.
	HeaderDebounceFor = "x-job-debounce-for"
	// HeaderDebounceMax limits the total wait of such jobs, in milliseconds from the first one.
	HeaderDebounceMax = "x-job-debounce-max"
)

// HeaderCheckpoint carries a job's checkpoint, on a progress report and on later deliveries.
const HeaderCheckpoint = "x-job-checkpoint"
