package schema

// JobStatus is what an application needs to know about one job.
type JobStatus struct {
	// The ID that the request has named.
	ID string `json:"id"`
	// The queue that the request has named.
	Queue string `json:"queue"`
	// The job's name.
	Type string `json:"type,omitempty"`
	// The job's state, with the same values as in a search.
	State string `json:"state"`
	// Whether the job has ended, so that it will not run again by itself.
	Finished bool `json:"finished"`
	// The number of the attempt that is running, or else of the last one, or 0.
	Attempt int `json:"attempt"`
	// The text of the worker's last progress report.
	Progress string `json:"progress,omitempty"`
	// The first line of the last error.
	Error string `json:"error,omitempty"`
	// The other lines of that error.
	StackTrace string `json:"stack_trace,omitempty"`
	// Whether the error was too long to be kept whole.
	ErrorCut bool `json:"error_cut,omitempty"`
	// The result that the worker has reported.
	Result string `json:"result,omitempty"`
	// Whether the result was too long to be kept whole.
	ResultCut bool `json:"result_cut,omitempty"`
	// Why the job is dead, or was dropped.
	Reason string `json:"reason,omitempty"`
	// The queue to which the job was moved or dead-lettered.
	WentTo string `json:"went_to,omitempty"`
	// An ID of the job that has replaced this one.
	ReplacedBy string `json:"replaced_by,omitempty"`
	// Whether the queue keeps job records. Without them, a request cannot wait, and nothing is
	// known about a job that has left the broker.
	Records bool `json:"records"`
	// Why something is not known.
	Note string `json:"note,omitempty"`
}
