package schema

// Connection is a client's connection.
type Connection struct {
	Name                   string `json:"name"`                      // the addresses of both ends, which identify it
	UserProvidedName       any    `json:"user_provided_name"`        // the name that the client chose, or null
	Node                   string `json:"node"`                      // the node that serves it
	VHost                  string `json:"vhost"`                     // its virtual host
	User                   string `json:"user"`                      // its user
	UserWhoPerformedAction string `json:"user_who_performed_action"` // the same as `user`
	Type                   string `json:"type"`                      // always `network`
	// `running`, `blocked` by an alarm, or `flow` if a quota slows it down.
	State            string `json:"state"`
	Protocol         string `json:"protocol"`                          // its protocol, such as `AMQP 0-9-1`
	Channels         int    `json:"channels"`                          // the number of its channels
	ChannelMax       int64  `json:"channel_max"`                       // the most channels that it may open
	FrameMax         int64  `json:"frame_max"`                         // the largest frame in bytes
	Timeout          int64  `json:"timeout"`                           // the heartbeat interval in seconds
	ConnectedAt      int64  `json:"connected_at"`                      // when it was opened, in Unix milliseconds
	ClientProperties Table  `json:"client_properties"`                 // what the client says about itself
	AuthMechanism    string `json:"auth_mechanism"`                    // how the client logged in
	Host             string `json:"host"`                              // the node's address
	Port             int64  `json:"port"`                              // the node's port
	PeerHost         string `json:"peer_host"`                         // the client's address
	PeerPort         int64  `json:"peer_port"`                         // the client's port
	SSL              bool   `json:"ssl"`                               // whether it uses TLS
	SSLProtocol      any    `json:"ssl_protocol" type:"*string"`       // the version of TLS
	SSLCipher        any    `json:"ssl_cipher" type:"*string"`         // the cipher
	SSLHash          any    `json:"ssl_hash" type:"*string"`           // the hash function
	SSLKeyExchange   any    `json:"ssl_key_exchange" type:"*string"`   // the key exchange
	PeerCertSubject  any    `json:"peer_cert_subject" type:"*string"`  // the subject of the client's certificate
	PeerCertIssuer   any    `json:"peer_cert_issuer" type:"*string"`   // its issuer
	PeerCertValidity any    `json:"peer_cert_validity" type:"*string"` // its period of validity
	StateReason      string `json:"state_reason,omitempty"`            // what has caused the state `blocked` or `flow`
	RecvCnt          int64  `json:"recv_cnt"`                          // the reads from its socket
	SendCnt          int64  `json:"send_cnt"`                          // the writes to its socket
	RecvOct          int64  `json:"recv_oct"`                          // the bytes received
	RecvOctDetails   Rate   `json:"recv_oct_details"`
	SendOct          int64  `json:"send_oct"` // the bytes sent
	SendOctDetails   Rate   `json:"send_oct_details"`
	SendPend         int    `json:"send_pend"` // the bytes that wait to be sent
}

// ConnectionSummary refers to a connection.
type ConnectionSummary struct {
	Name     string `json:"name"`      // the connection's name
	PeerHost string `json:"peer_host"` // the client's address
	PeerPort int64  `json:"peer_port"` // the client's port
}

// UserConnection is a connection in the list of one user's connections.
type UserConnection struct {
	Name  string `json:"name"`  // the connection's name
	VHost string `json:"vhost"` // its virtual host
	User  string `json:"user"`  // its user
	Node  string `json:"node"`  // the node that serves it
}

// Channel is a channel of an AMQP connection.
type Channel struct {
	Name                   string            `json:"name"`                      // the connection's name, followed by the number
	Number                 int               `json:"number"`                    // its number within the connection
	Node                   string            `json:"node"`                      // the node that serves it
	VHost                  string            `json:"vhost"`                     // its virtual host
	User                   string            `json:"user"`                      // its user
	UserWhoPerformedAction string            `json:"user_who_performed_action"` // the same as `user`
	State                  string            `json:"state"`                     // `running` or `closing`
	ConnectionDetails      ConnectionSummary `json:"connection_details"`        // its connection
	Confirm                bool              `json:"confirm"`                   // whether publishes are confirmed
	PrefetchCount          int               `json:"prefetch_count"`            // the prefetch limit of each new consumer
	GlobalPrefetchCount    int               `json:"global_prefetch_count"`     // the limit that its consumers share
	ConsumerCount          int               `json:"consumer_count"`            // the number of its consumers
	MessagesUnacknowledged int               `json:"messages_unacknowledged"`   // the deliveries that it has not settled
	MessagesUnconfirmed    int               `json:"messages_unconfirmed"`      // the publishes that wait for a confirm
	Transactional          bool              `json:"transactional"`             // whether it uses transactions
	MessagesUncommitted    int               `json:"messages_uncommitted"`      // the publishes in its open transaction
	AcksUncommitted        int               `json:"acks_uncommitted"`          // the acks in its open transaction
	// The publishes that wait for a confirm, and the other commands that wait for a reply.
	PendingRaftCommands int `json:"pending_raft_commands"`
	// Its consumers. Lists omit this field.
	ConsumerDetails []Consumer `json:"consumer_details,omitempty"`
	// Always empty. Lists omit this field.
	Publishes []Table `json:"publishes,omitempty"`
	// Always empty. Lists omit this field.
	Deliveries []Table `json:"deliveries,omitempty"`
}

// Consumer is a subscription to a queue or a stream.
type Consumer struct {
	ConsumerTag string `json:"consumer_tag"` // its name, which is unique within its channel
	// Its ID in the cluster. Its unacked messages have the same one.
	ConsumerID     string         `json:"consumer_id" api:"null"`
	Queue          QueueName      `json:"queue"`           // its queue
	ChannelDetails ChannelSummary `json:"channel_details"` // its channel
	AckRequired    bool           `json:"ack_required"`    // whether it acknowledges messages
	Exclusive      bool           `json:"exclusive"`       // whether it is the only one allowed
	Active         bool           `json:"active"`          // whether it gets messages
	ActivityStatus string         `json:"activity_status"` // `up`, `single_active` or `waiting`
	// The name under which a stream's consumer stores its offset, or null. Of the consumers that
	// share a name, one has `active` set.
	StreamConsumerName string `json:"stream_consumer_name" api:"null"`
	PrefetchCount      int    `json:"prefetch_count"` // the most unacked messages that it may have
	// The milliseconds for which it may hold a message.
	ConsumerTimeout int64 `json:"consumer_timeout"`
	// The time of its last renewal in Unix milliseconds, or null if it has never renewed.
	RenewedAt int64 `json:"renewed_at" api:"null"`
	// The text of that renewal. It is null if the text was empty, if the consumer has no unacked
	// message, or if you may not read the queue.
	Progress  string `json:"progress" api:"null"`
	Arguments Table  `json:"arguments"` // its priority and its name, if it has them
}

// QueueName refers to a queue.
type QueueName struct {
	Name  string `json:"name"`  // the queue's name
	VHost string `json:"vhost"` // its virtual host
}

// ChannelSummary refers to a channel.
type ChannelSummary struct {
	Name           string `json:"name"`            // the channel's name
	Number         int    `json:"number"`          // its number within the connection
	ConnectionName string `json:"connection_name"` // the connection's name
	Node           string `json:"node"`            // the node that serves it
	User           string `json:"user"`            // its user
	PeerHost       string `json:"peer_host"`       // the client's address
	PeerPort       int64  `json:"peer_port"`       // the client's port
}

// Release is the result of releasing a consumer.
type Release struct {
	Released int `json:"released"` // the messages that were requeued
}
