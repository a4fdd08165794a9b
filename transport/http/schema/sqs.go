package schema

// SQS is the field "sqs" of a queue that has SQS attributes or recent SQS receivers.
type SQS struct {
	Settings  []SQSSetting  `json:"settings"`
	Receivers []SQSReceiver `json:"receivers"`
	// HiddenReceivers counts the receivers of other users that the caller may not see.
	HiddenReceivers int `json:"hidden_receivers"`
	// UnreportedNodes names the nodes whose receivers are unknown.
	UnreportedNodes []string `json:"unreported_nodes"`
}

// SQSSetting is a setting that applies to the SQS clients of a queue.
type SQSSetting struct {
	Name    string `json:"name"` // of the SQS attribute
	Value   any    `json:"value"`
	Source  string `json:"source"` // "attribute" or "built_in"
	Label   string `json:"label"`
	Text    string `json:"text"`              // the value and its effect, in sentences
	Warning string `json:"warning,omitempty"` // why the setting does not have that effect
}

// SQSReceiver is a client that has recently received or deleted messages of a queue.
type SQSReceiver struct {
	User      string   `json:"user"`
	AccessKey string   `json:"access_key_id" api:"null"`
	Host      string   `json:"peer_host"`
	Agent     string   `json:"user_agent"`
	Nodes     []string `json:"nodes"`

	VisibilitySeconds int   `json:"visibility_timeout"`
	SinceMillis       int64 `json:"counted_since"`
	LastReceiveMillis int64 `json:"last_receive_at" api:"null"`
	LastMessageMillis int64 `json:"last_message_at" api:"null"`

	Waiting  int   `json:"waiting_polls"`
	Receives int64 `json:"receives"`
	Messages int64 `json:"messages_received"`
	Deleted  int64 `json:"messages_deleted"`
}
