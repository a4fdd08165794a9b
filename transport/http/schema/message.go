package schema

import "time"

// The server builds the objects that have a payload field by field, because it encodes bodies and
// headers only while it writes them. A test in package http holds the types equal to the real ones.

// Properties are the AMQP properties of a message.
type Properties struct {
	ClusterID string `json:"cluster_id,omitempty"` // not used
	AppID     string `json:"app_id,omitempty"`     // the application that published it
	// The user who published it. The broker checks it.
	UserID        string `json:"user_id,omitempty"`
	Type          string `json:"type,omitempty"`           // the type of the job
	Timestamp     uint64 `json:"timestamp,omitempty"`      // a time in Unix seconds
	MessageID     string `json:"message_id,omitempty"`     // the ID that its publisher gave it
	Expiration    string `json:"expiration,omitempty"`     // its TTL in milliseconds
	ReplyTo       string `json:"reply_to,omitempty"`       // the queue for a reply
	CorrelationID string `json:"correlation_id,omitempty"` // an ID that relates it to other messages
	Priority      int    `json:"priority,omitempty"`       // its priority, from 0 to 255
	// 1 or 2. All messages are stored on disk.
	DeliveryMode    int    `json:"delivery_mode,omitempty"`
	Headers         Table  `json:"headers,omitempty"`          // its headers
	ContentEncoding string `json:"content_encoding,omitempty"` // the encoding of its body, such as `gzip`
	ContentType     string `json:"content_type,omitempty"`     // the media type of its body
}

// Content is a message as it was published.
type Content struct {
	Exchange   string `json:"exchange"`    // the exchange to which it was published
	RoutingKey string `json:"routing_key"` // its routing key
	// Its properties. As in RabbitMQ, it is an empty list if there are none.
	Properties      any    `json:"properties" type:"Properties|[]Table"`
	PayloadBytes    int    `json:"payload_bytes"`    // the size of the whole body
	Payload         string `json:"payload"`          // the body, which may be truncated
	PayloadEncoding string `json:"payload_encoding"` // `string`, or `base64` if the body is not UTF-8
}

// Message is a message in a queue. It has the field `key` only if the queue has keys.
type Message struct {
	ID string `json:"id"` // its ID in this queue
	// `ready`, `delayed` or `unacked`. It is `ready` for a dead letter or a job in a delay queue.
	State string `json:"state"`
	// The seconds since it arrived. The age of a dead letter counts from when it was dead-lettered.
	// Ages above a minute are accurate to about 3%.
	Age         *float64 `json:"age"`
	Priority    int      `json:"priority"`    // its priority
	Redelivered bool     `json:"redelivered"` // whether it has been delivered before
	Deliveries  int      `json:"deliveries"`  // the deliveries from this queue
	Failures    int      `json:"failures"`    // the failed deliveries from this queue
	Failure     string   `json:"failure"`     // its consumer's last error message, if any
	Content
	JobTraces
	*KeyText
	// Whether an edited copy that stays in the queue and the key takes the place of the message. It
	// is present only if the queue is ordered.
	EditKeepsPlace *bool     `json:"edit_keeps_place,omitempty"`
	Expires        time.Time `json:"expires,omitempty"` // when it expires
	// When its wait ends. For a completion job, that is its batch's timeout. A postponed message
	// has none.
	Due time.Time `json:"due,omitempty"`
	// The seconds since an unacked message was delivered.
	HeldFor     *float64 `json:"held_for,omitempty" api:"null"`
	ConsumerTag string   `json:"consumer_tag,omitempty"`           // the consumer that has an unacked message
	ConsumerID  string   `json:"consumer_id,omitempty" api:"null"` // the ID of that consumer, or null after a get
	Way         []Death  `json:"way,omitempty"`                    // the history of a dead letter, oldest first
	Queue       string   `json:"queue"`                            // the queue or delayed exchange that holds it
	// Its state as a job. A postponed message has the `job_state` `postponed` and the `state`
	// `delayed`. See docs/concepts.md.
	JobState string `json:"job_state"`
	// The number of deliveries, including those in the queues that dead-lettered it. A replay
	// resets it.
	Attempts      int       `json:"attempts"`
	AttemptsExact bool      `json:"attempts_exact"` // if it is false, `attempts` is a lower bound
	Errors        []Failure `json:"errors"`         // up to ten recent failures, oldest first
	// False if some failures are missing, for example after the node has restarted.
	ErrorsComplete bool `json:"errors_complete"`
	// For a retrying or scheduled job, up to ten queues to which it will go.
	BoundFor []string `json:"bound_for,omitempty"`
	// For a postponed message, `due` or the reason why it is to be dead-lettered, such as
	// `rejected`.
	PostponedReason string `json:"postponed_reason,omitempty"`
	Batch           string `json:"batch,omitempty"` // the batch of which the job is a member
	// The batch for which it waits as a completion job.
	AwaitedBatch string `json:"awaited_batch,omitempty"`
	Debounced    bool   `json:"debounced,omitempty"` // true if a later job would replace it
	DiedIn       string `json:"died_in,omitempty"`   // for a dead letter, the queue where it failed
	Reason       string `json:"reason,omitempty"`    // for a dead letter, why it failed
}

// Death is an entry of the header `x-death`. A client can write that header, so its values can have
// any type.
type Death struct {
	Queue  any       `json:"queue"`  // the queue that dead-lettered the message
	Reason any       `json:"reason"` // why it did
	Count  any       `json:"count"`  // how often it did
	Last   time.Time `json:"last"`   // the time that the entry records
}

// Failure is a failed delivery.
type Failure struct {
	Attempt int        `json:"attempt"` // the number of the attempt
	Time    *time.Time `json:"time"`    // when it failed, or null if that is unknown
	Error   string     `json:"error"`   // the consumer's error message
}

// MessagePage is a page of the messages in a queue.
type MessagePage struct {
	Messages []Message `json:"messages"`  // the messages that match
	LookedAt int       `json:"looked_at"` // the number of messages that were examined
	// The value of `after` for the next page, or null at the end. A page ends early after five
	// seconds of searching or if its messages are large, so continue until it is null.
	Next string `json:"next" api:"null"`
}

// FetchedMessage is a message that a get has taken from a queue.
type FetchedMessage struct {
	Content
	Redelivered  bool `json:"redelivered"`   // whether it has been delivered before
	MessageCount int  `json:"message_count"` // the ready messages that are left
}

// KeptMessage is the message of a finished job.
type KeptMessage struct {
	Queue string `json:"queue"` // the job's queue
	Content
	JobEnd
}

// StreamMessage is a message in a stream.
type StreamMessage struct {
	Offset     uint64    `json:"offset"`                   // its offset
	AppendedAt time.Time `json:"appended_at" api:"millis"` // when it was appended
	Age        *float64  `json:"age"`                      // the seconds since then
	Content
	Partition int `json:"partition"` // its partition
}

// StreamPage is a page of the messages in a stream.
type StreamPage struct {
	Messages    []StreamMessage `json:"messages"`     // the messages that match, oldest first
	NextOffset  uint64          `json:"next_offset"`  // the value of `offset` for the next page
	FirstOffset uint64          `json:"first_offset"` // the start of the whole stream
	EndOffset   uint64          `json:"end_offset"`   // the end of the whole stream
	More        bool            `json:"more"`         // whether the range has more messages
}

// Publication is a request to publish a message.
type Publication struct {
	// The routing key. For the exchange `amq.default`, it is the name of a queue.
	RoutingKey string     `json:"routing_key"`
	Properties Properties `json:"properties"` // the properties, which may be `{}`
	// The body. Send a large one in base64, because JSON escapes can make text exceed the body
	// limit.
	Payload         string `json:"payload"`
	PayloadEncoding string `json:"payload_encoding"` // `string` or `base64`
}

// GetRequest is a request to take messages from a queue.
type GetRequest struct {
	Count int `json:"count"` // the most messages to take
	// `ack_requeue_true` or `reject_requeue_true` to put them back, `ack_requeue_false` to remove
	// them, or `reject_requeue_false` to dead-letter them.
	AckMode  string `json:"ackmode"`
	Encoding string `json:"encoding"`           // `auto`, or `base64` to encode every body
	Truncate int    `json:"truncate,omitempty"` // the most bytes to return of each body
}

// MessageEdit lists the changes for an edited copy of a message.
type MessageEdit struct {
	// The properties to change, as in `{"headers": {"customer": 17, "retry": null}}`. A null value
	// removes a header or property.
	Properties      Table   `json:"properties,omitempty"`
	Payload         *string `json:"payload,omitempty"`          // the new body
	PayloadEncoding string  `json:"payload_encoding,omitempty"` // `string` (the default) or `base64`
}

// EditResult is the result of an edit.
type EditResult struct {
	Name string `json:"name"` // the name under which the edit can be undone
	To   string `json:"to"`   // the queue that got the copy
	// For a message in an ordered queue, whether the copy took the original's place.
	KeptPlace *bool `json:"kept_place,omitempty"`
	// Another user's `user_id`, which the copy does not keep. Users with the `impersonator` tag
	// keep it.
	RemovedUserID string `json:"removed_user_id,omitempty"`
}

// RunAgainResult is the result of running a finished job again.
type RunAgainResult struct {
	Queue string `json:"queue"` // the queue that got the job
}
