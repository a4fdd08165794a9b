package schema

import "time"

// DeadGroup counts the dead letters in Queue that failed in the same queue for the same reason.
type DeadGroup struct {
	VHost  string `json:"vhost"`   // the virtual host
	Queue  string `json:"queue"`   // the queue that holds them
	DiedIn string `json:"died_in"` // the queue in which they failed
	// `rejected`, `delivery_limit`, `expired` or `maxlen`.
	Reason string `json:"reason"`
	// The error message, with placeholders for its details. To select the messages of the group,
	// use its `died_in` and `reason`, and this text as `failure_is`. After the first 1,000 groups,
	// it is `…`, which no filter selects.
	Failure string    `json:"failure"`
	Count   int       `json:"count"`   // the number of dead letters
	First   time.Time `json:"first"`   // when the oldest one failed
	Last    time.Time `json:"last"`    // when the newest one failed
	Example string    `json:"example"` // the ID of the newest one
}

// Stream is the field "stream" of a queue. Its offsets are the sums over the partitions.
type Stream struct {
	First uint64 `json:"first_offset"` // the offset of the oldest message
	// The offset that the next message will get. It equals `first_offset` if the stream is empty.
	Next uint64 `json:"next_offset"`
	// The offsets between those two that have no message, because they mark the end of a Kafka
	// transaction or have been compacted.
	Vacant        uint64     `json:"vacant_offsets"`
	Bytes         int64      `json:"bytes"`                      // the size of the stream's files on each node
	Segments      int        `json:"segments"`                   // the number of those files
	Oldest        *time.Time `json:"oldest_at" api:"millis"`     // when the oldest message was appended, or null
	Newest        *time.Time `json:"newest_at" api:"millis"`     // when the newest message was appended, or null
	AgeMaxSeconds int64      `json:"max_age_seconds" api:"null"` // the age limit in effect, or null
	BytesMax      int64      `json:"max_bytes" api:"null"`       // the size limit of each partition, or null
	Names         int        `json:"consumer_names"`             // the number of stored offsets
	LagMax        uint64     `json:"max_lag"`                    // the highest lag among them
	// The number of partitions. The offsets, sizes and lags are sums over them.
	Partitions int `json:"partitions"`
	// True if it is a topic from which compaction removes the older records of each key.
	Compacted bool `json:"compacted"`
}

// StoredOffset is the position of a consumer name in a stream.
type StoredOffset struct {
	Name string `json:"name"` // the consumer name
	// The offset of the next message that it will read.
	Offset uint64 `json:"offset"`
	// The number of messages from there to the end of the stream.
	Lag uint64 `json:"lag"`
	// The number of messages that retention removed before they were acknowledged.
	Missed uint64 `json:"missed"`
	// The number of connected consumers. One is active, and the others wait to take over.
	Consumers int        `json:"consumers"`
	Updated   *time.Time `json:"updated_at" api:"millis"` // when the offset was last stored or reset
	// True if the name is a Kafka consumer group. `consumers` then counts its members, and `lag`
	// includes its partitions without an offset. A group is listed once it has an offset in the
	// stream.
	IsGroup bool `json:"group,omitempty"`
}

// DeadLetters is the result of a search for dead letters.
type DeadLetters struct {
	Groups     []DeadGroup    `json:"groups"`               // the groups that were found
	Complete   bool           `json:"complete"`             // false if five seconds were not enough
	Unfinished []SkippedQueue `json:"unfinished,omitempty"` // the queues that were not searched to the end
	// Up to 100 queues that were skipped because you may not read them.
	Unreadable []SkippedQueue `json:"unreadable,omitempty"`
}

// SkippedQueue is a queue that a search has not covered.
type SkippedQueue struct {
	VHost string `json:"vhost"` // its virtual host
	Queue string `json:"queue"` // its name
}

// QueueDeclaration is a request to declare a queue or a stream.
type QueueDeclaration struct {
	// `classic`, `quorum` or `stream`. The argument `x-queue-type` wins over it, and the default is
	// the virtual host's `default_queue_type`.
	Type       string `json:"type,omitempty"`
	Durable    *bool  `json:"durable,omitempty"`     // the default is true
	AutoDelete bool   `json:"auto_delete,omitempty"` // whether it is deleted with its last consumer
	// Its arguments. See docs/reference/queue-settings.md.
	Arguments Table `json:"arguments,omitempty"`
}

// QueueAction is a request to pause or resume a queue.
type QueueAction struct {
	// `pause` or `resume`. RabbitMQ's `sync` and `cancel_sync` do nothing.
	Action string `json:"action"`
}

// OverridesUpdate is a request to change the settings of one queue or stream.
type OverridesUpdate struct {
	// The settings under their policy keys, as in `{"max-length": 1000, "message-ttl": null}`. Null
	// removes an override.
	Value Table `json:"value"`
}

// OverridesPreview is the result of a dry run of a change of overrides.
type OverridesPreview struct {
	DryRun bool `json:"dry_run"` // always true
	// Which messages the change would remove or put at risk. It is empty if there are none.
	Warning string `json:"warning"`
}

// SettingsPreview is the result of a dry run of a change of a policy or of the retry defaults.
type SettingsPreview struct {
	DryRun bool `json:"dry_run"` // always true
	// What the change would do to the existing job records.
	JobRecords JobRecordLoss `json:"job_records"`
	// Which messages the change would remove or put at risk. It names up to five queues, and is
	// empty if there are none.
	Warning string `json:"warning"`
}

// Priorities is a count of the ready messages of a queue by priority.
type Priorities struct {
	Priorities []Priority `json:"priorities"` // one entry for each priority, highest first
	// False if five seconds were not enough to count them all.
	Complete bool `json:"complete"`
}

// Priority counts the ready messages of one priority.
type Priority struct {
	Priority         int `json:"priority"`                           // the priority
	MessagesReady    int `json:"messages_ready"`                     // the number of ready messages
	OldestMessageAge any `json:"oldest_message_age" type:"*float64"` // the seconds that the oldest one has waited
}

// Keys is a list of the busiest keys of a queue.
type Keys struct {
	// The source of the keys, or null if the queue has none.
	KeyFrom string `json:"key_from" api:"null"`
	// The number of keys that have messages. It can be too low while `reindexing` is true.
	Total      int   `json:"total"`
	Reindexing bool  `json:"reindexing"` // true while the queue applies new key settings
	Items      []Key `json:"items"`      // the keys
}

// KeyText is the key of a message.
type KeyText struct {
	// The key, in base64 if it is not UTF-8. It is cut after 1,024 bytes.
	Key          string `json:"key"`
	KeyEncoding  string `json:"key_encoding,omitempty"`  // `base64` if the key is not UTF-8
	KeyTruncated bool   `json:"key_truncated,omitempty"` // true if the key was cut
}

// Key describes the messages of one key.
type Key struct {
	KeyText
	Ready       int    `json:"ready"`           // the number of its ready messages
	Unacked     int    `json:"unacked"`         // the number of its unacked messages
	Retrying    int    `json:"retrying"`        // the number of its retrying messages
	Weight      int    `json:"weight"`          // its weight
	Concurrency *int   `json:"concurrency"`     // its concurrency limit, or null
	Rate        string `json:"rate" api:"null"` // its rate limit, or null
	// What its next message waits for, or null if all its messages are unacked. `worker`: a free
	// consumer and the key's turn. `order`: the previous message of an ordered key to be settled.
	// `retry`: a failed message to be retried. `isolation`: an idle worker to take a suspected
	// poison message. `delay`: the end of the `DelaySeconds` of a new message. `postponed`: a
	// postponed dead letter of the key to leave the queue. `key_concurrency` and
	// `queue_concurrency`: an unacked message of the key, or of the queue, to be settled.
	// `key_rate` and `queue_rate`: the rate of the key, or of the queue. `key_paused`: the removal
	// of a rule with the concurrency 0. `queue_paused`: the queue to be resumed. `reindexing`: new
	// key settings to be applied to the queue's messages. `purge`: a large purge to finish.
	WaitingFor string `json:"waiting_for" api:"null"`
	// The time at which the rates allow its next delivery, or null if it does not wait for a rate.
	NextDeliveryAt *time.Time `json:"next_delivery_at" api:"millis"`
}
