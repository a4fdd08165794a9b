package schema

// Attributes are what SQS or SNS clients have stored on a durable queue or exchange.
type Attributes struct {
	// Its SQS or SNS attributes, as strings, if it has any. A redrive policy appears as
	// `DeadLetterQueue` and `MaxReceiveCount`.
	Attributes Table `json:"attributes,omitempty"`
	Tags       Table `json:"tags,omitempty"` // its SQS or SNS tags, as strings, if it has any
}

// Exchange routes messages to queues.
type Exchange struct {
	// Its name, which is empty for the default exchange.
	Name       string `json:"name"`
	VHost      string `json:"vhost"`         // its virtual host
	Type       string `json:"type"`          // its type, such as `direct` or `topic`
	Durable    bool   `json:"durable"`       // whether it was declared as durable
	AutoDelete bool   `json:"auto_delete"`   // whether it is deleted with its last binding
	Internal   bool   `json:"internal"`      // whether clients may not publish to it
	Arguments  Table  `json:"arguments"`     // the arguments of its declaration
	ARN        string `json:"arn,omitempty"` // its ARN, if it is an SNS topic
	Attributes
	Policy          string `json:"policy,omitempty"`           // the policy that applies to it, if any
	MessagesDelayed *int   `json:"messages_delayed,omitempty"` // the messages that wait in a delayed exchange
	// The part of `messages_delayed` that is due, but that an alarm or a quota has postponed.
	MessagesPostponed *int `json:"messages_postponed,omitempty"`
	MessageStats      any  `json:"message_stats,omitempty" type:"MessageStats"` // its counters, once it has been used
	// Always empty. Lists omit this field.
	Incoming []Table `json:"incoming,omitempty"`
	// Always empty. Lists omit this field.
	Outgoing []Table `json:"outgoing,omitempty"`
}

// ExchangeDeclaration is a request to declare an exchange.
type ExchangeDeclaration struct {
	// Its type. The default is `direct`.
	Type       string `json:"type,omitempty"`
	Durable    *bool  `json:"durable,omitempty"`     // the default is true
	AutoDelete bool   `json:"auto_delete,omitempty"` // whether it is deleted with its last binding
	Internal   bool   `json:"internal,omitempty"`    // whether clients may not publish to it
	Arguments  Table  `json:"arguments,omitempty"`   // its arguments, such as `alternate-exchange`
}

// Binding connects an exchange to a queue or to another exchange.
type Binding struct {
	// The exchange, which is empty for the default one.
	Source          string `json:"source"`
	VHost           string `json:"vhost"`            // its virtual host
	Destination     string `json:"destination"`      // the queue or exchange that gets the messages
	DestinationType string `json:"destination_type"` // `queue` or `exchange`
	RoutingKey      string `json:"routing_key"`      // the binding key
	Arguments       Table  `json:"arguments"`        // its arguments
	// Identifies it among the bindings with the same ends. If it has arguments, the key uses
	// another hash than RabbitMQ's, so take it from a list of bindings, as client libraries do.
	PropertiesKey string `json:"properties_key"`
}

// BindingDeclaration is a request to create a binding.
type BindingDeclaration struct {
	RoutingKey string `json:"routing_key,omitempty"` // the binding key
	Arguments  Table  `json:"arguments,omitempty"`   // its arguments
}

// SNSMessage is a message for an SNS topic.
type SNSMessage struct {
	Message string `json:"message"`           // the body
	Subject string `json:"subject,omitempty"` // the subject
	// The message attributes by name, as in `{"region": {"type": "String", "value": "eu"}}`.
	Attributes      map[string]SNSAttribute `json:"attributes,omitempty"`
	GroupID         string                  `json:"group_id,omitempty"`         // the message group, for a FIFO topic
	DeduplicationID string                  `json:"deduplication_id,omitempty"` // the deduplication ID, for a FIFO topic
}

// SNSAttribute is a message attribute.
type SNSAttribute struct {
	Type  string `json:"type"`  // its data type, such as `String` or `Number`
	Value string `json:"value"` // its value, in base64 if the type is `Binary`
}

// SNSResult is the result of a publish to an SNS topic.
type SNSResult struct {
	MessageID      string   `json:"message_id"`                 // the ID of the message
	SequenceNumber string   `json:"sequence_number" api:"null"` // its number in a FIFO topic, or null
	Queues         []string `json:"queues"`                     // the queues whose filters match
	// True if a FIFO topic has dropped the message as a repeat.
	Duplicate bool `json:"duplicate"`
}
