package schema

// Timeline is the time axis of a history.
type Timeline struct {
	// The seconds that each point covers: 5 for a range of up to 15 minutes, 60 for up to 3 hours,
	// and otherwise 480.
	Every int `json:"every"`
	// Whether values are missing because of the memory limit.
	Shortened bool `json:"shortened"`
	// The end of each point in Unix seconds, oldest first. The other arrays have one value for each
	// time. A value is null if the node was not running, had no leader, or was catching up at the
	// time.
	Times []int64 `json:"times"`
}

// History is the recent history of a queue, a virtual host or the cluster. A stream has only the
// `publish_rate`.
type History struct {
	Timeline
	// Messages per second that entered the queue. For totals, the messages that clients published.
	PublishRate any `json:"publish_rate" type:"[]*float64"`
	// Acks per second, including deliveries that need no ack.
	AckRate any `json:"ack_rate" type:"[]*float64"`
	// Failed deliveries per second: nacks and rejects with or without requeue, consumer timeouts,
	// and lost consumers.
	FailureRate any `json:"failure_rate" type:"[]*float64"`
	Ready       any `json:"ready" type:"[]*int64"`     // the peak number of ready jobs
	Unacked     any `json:"unacked" type:"[]*int64"`   // the peak number of running jobs
	Retrying    any `json:"retrying" type:"[]*int64"`  // the peak number of retrying jobs
	Scheduled   any `json:"scheduled" type:"[]*int64"` // the peak number of scheduled jobs
	Dead        any `json:"dead" type:"[]*int64"`      // the peak number of dead letters
	// The peak age of the oldest ready job that is not limited, in seconds.
	OldestAge any `json:"oldest_age" type:"[]*float64"`
	// The peak number of messages that wait in the queue itself. It is present only for a delay
	// queue, or a queue of dead letters or deleted messages.
	Stored any `json:"stored,omitempty" type:"[]*int64"`
	// The share of the time for which the Raft log was busy, from 0 to 1. The fields about the log
	// are present only in the history of the cluster, for users with the `monitoring` or
	// `administrator` tag. They are null while the leader runs a version that does not measure
	// them.
	LogBusy any `json:"log_busy,omitempty" type:"[]*float64"`
	// The average time to commit a log entry, in milliseconds.
	LogCommitMillis any `json:"log_commit_ms,omitempty" type:"[]*float64"`
	// The average time that the leader took to apply a log entry, in milliseconds.
	LogApplyMillis any `json:"log_apply_ms,omitempty" type:"[]*float64"`
	// The average size of a log entry.
	LogEntryBytes any `json:"log_entry_bytes,omitempty" type:"[]*float64"`
}

// LagHistory is the lag of a stream's consumer names over time.
type LagHistory struct {
	Timeline
	Total int       `json:"total"` // the number of all names that match
	Items []NameLag `json:"items"` // the names, with the highest current lag first
}

// NameLag is the lag of one consumer name over time.
type NameLag struct {
	Name string `json:"name"` // the consumer name
	// The peak lag for each time. It is 0 for times before the name existed, and is at most
	// 4,294,967,295.
	Lag any `json:"lag" type:"[]*int64"`
}
