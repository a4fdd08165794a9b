package schema

// SQS is the field "sqs" of a queue that has SQS attributes or recent SQS receivers.
type SQS struct {
	Settings []SQSSetting `json:"settings"` // the settings that apply to SQS clients
	// The clients of the last hour. Without the monitoring role, you see only your own.
	Receivers       []SQSReceiver `json:"receivers"`
	HiddenReceivers int           `json:"hidden_receivers"` // the number of receivers that you may not see
	// The nodes whose receivers are unknown, for example because they are unreachable.
	UnreportedNodes []string `json:"unreported_nodes"`
}

// SQSSetting is a setting that applies to the SQS clients of a queue.
type SQSSetting struct {
	Name   string `json:"name"`   // the name of its SQS attribute
	Value  any    `json:"value"`  // its value
	Source string `json:"source"` // `attribute` or `built_in`
	Label  string `json:"label"`  // its name for people
	Text   string `json:"text"`   // the value and its effect, in sentences
	// Why the setting does not have that effect, as for a redrive policy whose dead-letter queue is
	// missing.
	Warning string `json:"warning,omitempty"`
}

// SQSReceiver is a client that has recently received or deleted messages of a queue.
type SQSReceiver struct {
	User string `json:"user"` // its user
	// Its access key. Only the key's owner and administrators see it.
	AccessKey string   `json:"access_key_id" api:"null"`
	Host      string   `json:"peer_host"`  // its address
	Agent     string   `json:"user_agent"` // its software
	Nodes     []string `json:"nodes"`      // the nodes that have served it

	VisibilitySeconds int   `json:"visibility_timeout"` // the timeout of its last receive, in seconds
	SinceMillis       int64 `json:"counted_since"`      // when the counts began, in Unix milliseconds
	// When a receive last began or ended, in Unix milliseconds, or null.
	LastReceiveMillis int64 `json:"last_receive_at" api:"null"`
	// When a receive last returned a message, in Unix milliseconds, or null.
	LastMessageMillis int64 `json:"last_message_at" api:"null"`

	Waiting  int   `json:"waiting_polls"`     // the number of long polls in progress
	Receives int64 `json:"receives"`          // the number of its `ReceiveMessage` calls
	Messages int64 `json:"messages_received"` // the messages that it has received
	Deleted  int64 `json:"messages_deleted"`  // the messages that it has deleted
}
