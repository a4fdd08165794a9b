package schema

// Rate is the change of a counter or a length.
type Rate struct {
	Rate float64 `json:"rate"` // the change per second over the last 5 seconds
	// The current length, if the request has `lengths_age`.
	Avg *int `json:"avg,omitempty"`
	// The same as `rate`, if the request has `lengths_age`.
	AvgRate *float64 `json:"avg_rate,omitempty"`
	// The current sample, if the request has `lengths_age`.
	Samples []Sample `json:"samples,omitempty"`
}

// Sample is the length of a queue at one time.
type Sample struct {
	Sample    int   `json:"sample"`    // the length
	Timestamp int64 `json:"timestamp"` // the time in Unix milliseconds
}

// MessageCounts counts the messages in one or more queues.
type MessageCounts struct {
	Messages                      int  `json:"messages"` // the ready and the unacked messages together
	MessagesDetails               Rate `json:"messages_details"`
	MessagesReady                 int  `json:"messages_ready"` // the messages that wait for a consumer
	MessagesReadyDetails          Rate `json:"messages_ready_details"`
	MessagesUnacknowledged        int  `json:"messages_unacknowledged"` // the messages that are with a consumer
	MessagesUnacknowledgedDetails Rate `json:"messages_unacknowledged_details"`
}

// MessageStats counts what has happened to messages since the node started. Each kind of object has
// only some of the counters.
type MessageStats struct {
	Confirm                 uint64 `json:"confirm,omitempty"` // publishes that were confirmed
	ConfirmDetails          Rate   `json:"confirm_details,omitempty"`
	DropUnroutable          uint64 `json:"drop_unroutable,omitempty"` // unroutable publishes that were dropped
	DropUnroutableDetails   Rate   `json:"drop_unroutable_details,omitempty"`
	ReturnUnroutable        uint64 `json:"return_unroutable,omitempty"` // unroutable publishes that were returned
	ReturnUnroutableDetails Rate   `json:"return_unroutable_details,omitempty"`
	Ack                     uint64 `json:"ack,omitempty"` // acknowledgements
	AckDetails              Rate   `json:"ack_details,omitempty"`
	Deliver                 uint64 `json:"deliver,omitempty"` // deliveries that need an ack
	DeliverDetails          Rate   `json:"deliver_details,omitempty"`
	DeliverNoAck            uint64 `json:"deliver_no_ack,omitempty"` // deliveries that need no ack
	DeliverNoAckDetails     Rate   `json:"deliver_no_ack_details,omitempty"`
	Get                     uint64 `json:"get,omitempty"` // gets that need an ack
	GetDetails              Rate   `json:"get_details,omitempty"`
	GetNoAck                uint64 `json:"get_no_ack,omitempty"` // gets that need no ack
	GetNoAckDetails         Rate   `json:"get_no_ack_details,omitempty"`
	Publish                 uint64 `json:"publish,omitempty"` // publishes
	PublishDetails          Rate   `json:"publish_details,omitempty"`
	Redeliver               uint64 `json:"redeliver,omitempty"` // repeated deliveries
	RedeliverDetails        Rate   `json:"redeliver_details,omitempty"`
	DeliverGet              uint64 `json:"deliver_get,omitempty"` // all deliveries and gets together
	DeliverGetDetails       Rate   `json:"deliver_get_details,omitempty"`
	// Gets that found no message. It is a sum over the running nodes.
	GetEmpty          uint64 `json:"get_empty,omitempty"`
	GetEmptyDetails   Rate   `json:"get_empty_details,omitempty"`
	PublishIn         uint64 `json:"publish_in,omitempty"` // messages that entered the exchange
	PublishInDetails  Rate   `json:"publish_in_details,omitempty"`
	PublishOut        uint64 `json:"publish_out,omitempty"` // messages that the exchange routed
	PublishOutDetails Rate   `json:"publish_out_details,omitempty"`
}

// Churn counts the connections, channels and queues that clients have created and removed.
type Churn struct {
	ConnectionCreated        uint64 `json:"connection_created"` // connections that were opened
	ConnectionCreatedDetails Rate   `json:"connection_created_details"`
	ConnectionClosed         uint64 `json:"connection_closed"` // connections that were closed
	ConnectionClosedDetails  Rate   `json:"connection_closed_details"`
	ChannelCreated           uint64 `json:"channel_created"` // channels that were opened
	ChannelCreatedDetails    Rate   `json:"channel_created_details"`
	ChannelClosed            uint64 `json:"channel_closed"` // channels that were closed
	ChannelClosedDetails     Rate   `json:"channel_closed_details"`
	QueueDeclared            uint64 `json:"queue_declared"` // declarations of queues
	QueueDeclaredDetails     Rate   `json:"queue_declared_details"`
	QueueCreated             uint64 `json:"queue_created"` // queues that were created
	QueueCreatedDetails      Rate   `json:"queue_created_details"`
	QueueDeleted             uint64 `json:"queue_deleted"` // queues that were deleted
	QueueDeletedDetails      Rate   `json:"queue_deleted_details"`
}
