package schema

// VHostMetadata describes a virtual host.
type VHostMetadata struct {
	Description string   `json:"description"` // a text of your choice
	Tags        []string `json:"tags"`        // labels of your choice
	// The type of queues that are declared without one: `classic`, `quorum` or `stream`.
	DefaultQueueType string `json:"default_queue_type"`
}

// VHost is a virtual host. The messages that streams keep do not count in its totals.
type VHost struct {
	Name string `json:"name"` // its name
	VHostMetadata
	Metadata              VHostMetadata `json:"metadata"`                               // the same three fields again
	Tracing               bool          `json:"tracing"`                                // whether its messages are traced
	ProtectedFromDeletion bool          `json:"protected_from_deletion"`                // always false
	ClusterState          any           `json:"cluster_state" type:"map[string]string"` // `running` or `stopped` for each node
	Usage                 any           `json:"usage,omitempty" type:"VHostUsage"`      // how much of its quotas it uses
	// Whether the broker reads and writes the job headers, such as `x-run-in` and `x-batch`.
	JobHeaders bool `json:"job_headers"`
	LockState
	// The bytes received from its clients. It is a sum over the running nodes.
	RecvOct        int64 `json:"recv_oct"`
	RecvOctDetails Rate  `json:"recv_oct_details"`
	// The bytes sent to its clients. It is a sum over the running nodes.
	SendOct        int64 `json:"send_oct"`
	SendOctDetails Rate  `json:"send_oct_details"`
	MessageCounts
	MessageStats any `json:"message_stats" type:"MessageStats"` // its counters
}

// LockState says whether a virtual host is locked.
type LockState struct {
	Locked       bool  `json:"locked"`              // whether it refuses clients and changes
	LockedMillis int64 `json:"locked_at,omitempty"` // when it was locked, in Unix milliseconds
}

// VHostLock is the lock of a virtual host, and what locking it would do now.
type VHostLock struct {
	VHost string `json:"vhost"` // the virtual host
	LockState
	Connections int `json:"connections"` // the connections that locking would close
	// The queues that hold messages and would be deleted with those connections. They are
	// exclusive, or auto-delete and not durable.
	LostQueues   int `json:"lost_queues"`
	LostMessages int `json:"lost_messages"` // the messages in those queues
	// The names of up to 10 of those queues. It is absent if there are none.
	LostQueueNames []string `json:"lost_queue_names,omitempty"`
}

// VHostUpdate is a request to create or update a virtual host.
type VHostUpdate struct {
	Description      string `json:"description,omitempty"`                 // a text of your choice
	Tags             any    `json:"tags,omitempty" type:"[]string|string"` // labels, as a list or separated by commas
	DefaultQueueType string `json:"default_queue_type,omitempty"`          // `classic`, `quorum` or `stream`
	// Whether its messages are traced. If you omit it, the setting stays as it is.
	Tracing *bool `json:"tracing,omitempty"`
	// Whether the broker reads and writes the job headers, such as `x-run-in` and `x-batch`. It is
	// true in a new virtual host. If you omit it, the setting stays as it is.
	JobHeaders *bool `json:"job_headers,omitempty"`
	// Used for those of its fields that are missing above.
	Metadata *VHostMetadata `json:"metadata,omitempty"`
}

// VHostLimits has the limits and quotas of a virtual host that are set.
type VHostLimits struct {
	VHost string `json:"vhost"` // the virtual host
	// The values of `max-connections`, `max-queues`, `max-bytes`, `max-messages`,
	// `max-publish-rate` and `max-metadata-bytes`.
	Value any `json:"value" type:"map[string]int64"`
}

// VHostLimit is one limit or quota of a virtual host.
type VHostLimit struct {
	VHost string `json:"vhost"`              // the virtual host
	Name  string `json:"name"`               // the name of the limit
	Value any    `json:"value" type:"int64"` // its value
}

// LimitUpdate is a request to set a limit or a quota.
type LimitUpdate struct {
	// A whole number, in bytes for `max-bytes` and `max-metadata-bytes`. The value -1 removes the
	// limit.
	Value int64 `json:"value"`
}

// DefaultQuota is a quota that new virtual hosts start with.
type DefaultQuota struct {
	Name  string `json:"name"`               // the name of the quota
	Value any    `json:"value" type:"int64"` // its value
}

// VHostUsage compares what a virtual host uses with its quotas. See docs/operations/quotas.md.
type VHostUsage struct {
	VHost string `json:"vhost"` // the virtual host
	// The most severe state of all quotas: `ok`, `warning` or `reached`.
	State string `json:"state"`
	// An object for each quota, under the quota's name.
	Quotas map[string]QuotaUse `json:"quotas"`
	// The postponed messages in all queues and delayed exchanges.
	Postponed int `json:"messages_postponed"`
	// The requests that a storage quota has refused since the answering node started.
	Refusals uint64 `json:"refusals"`
	// The size of the messages and the job records together. `used` and the states cover only the
	// messages.
	TotalBytes     int64 `json:"total_bytes"`
	JobRecordBytes int64 `json:"job_record_bytes"` // the size of the job records alone
	// The bytes in each category of metadata. They add up to `used` of `max-metadata-bytes`.
	MetadataBytes map[string]int64 `json:"metadata_bytes"`
}

// QuotaUse compares what a virtual host uses with one of its quotas.
type QuotaUse struct {
	// What is in use. The publish rate is an average over five seconds.
	Used  int64  `json:"used"`
	Limit *int64 `json:"limit"` // the quota, or null if it is not set
	// The part that is in use, or null if the quota is not set.
	Percent int64  `json:"percent" api:"null"`
	State   string `json:"state"` // `ok`, `warning` or `reached`
}

// RetryDefaults are the retry settings that the queues of a virtual host have by default.
type RetryDefaults struct {
	VHost string `json:"vhost"` // the virtual host
	// The settings under their policy keys. It is empty if there are none. See
	// docs/jobs/retries.md.
	Value Table `json:"value"`
}

// RetryDefaultsUpdate is a request to replace the retry defaults of a virtual host.
type RetryDefaultsUpdate struct {
	VHost string `json:"vhost,omitempty"` // the virtual host, in a definitions file
	// The settings under their policy keys. An unknown key or an invalid value is an error.
	Value Table `json:"value"`
}
