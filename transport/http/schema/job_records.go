package schema

// JobRecordsUpdate is a request to replace the settings for job records, or an entry in a
// definitions file.
type JobRecordsUpdate struct {
	VHost string `json:"vhost,omitempty"` // the virtual host, in a definitions file
	// How long finished jobs are kept. 0 keeps no new records.
	KeepMillis int64 `json:"keep_millis"`
	Bodies     bool  `json:"bodies,omitempty"` // whether their messages are kept too
	// The size limit of the records. 0 means the default.
	MaxBytes int64 `json:"max_bytes,omitempty"`
}

// JobRecordsPreview is the result of a dry run of a change that can delete job records.
type JobRecordsPreview struct {
	DryRun bool `json:"dry_run"` // always true
	// What the change would do to the existing job records.
	JobRecords JobRecordLoss `json:"job_records"`
}
