package schema

// AccessKey is a user's key for the SQS and SNS APIs.
type AccessKey struct {
	ID            string `json:"access_key_id"` // the ID of the key
	User          string `json:"user"`          // the user as whom it acts
	VHost         string `json:"vhost"`         // its virtual host
	Description   string `json:"description"`   // the text that its creator gave it
	CreatedMillis int64  `json:"created_at"`    // when it was created, in Unix milliseconds
	Creator       string `json:"created_by"`    // the user who created it
	// When it was last used, in Unix milliseconds, or null if no use is recorded.
	LastUsedMillis int64 `json:"last_used_at" api:"null"`
	// If no use is recorded, the key has not been used since at least this time. It is the later of
	// the key's creation and the start of the records.
	UnusedSinceMillis int64 `json:"unused_since" api:"null"`
	// The secret. Only the response that creates the key has it.
	Secret string `json:"secret_access_key,omitempty"`
}

// AuditEntry is a request that a user made to change something.
type AuditEntry struct {
	TimeMillis int64  `json:"time"`    // when it was made, in Unix milliseconds
	User       string `json:"user"`    // who made it
	Address    string `json:"address"` // the client's address
	Node       string `json:"node"`    // the node that served it
	Action     string `json:"action"`  // the HTTP method
	Path       string `json:"path"`    // the path of the request
	Query      string `json:"query"`   // its parameters
	VHost      string `json:"vhost"`   // the virtual host in its path, if any
	// The HTTP status if it was refused or failed, and otherwise null.
	Refused int `json:"refused" api:"null"`
	// A description, such as `delete queue old`. Older nodes omit it.
	What string `json:"what"`
}

// AuditPage is a page of the audit log.
type AuditPage struct {
	Items []AuditEntry `json:"items"`           // the entries, newest first
	Next  string       `json:"next" api:"null"` // the value of `after` for the next page, or null
}

// AccessKeyCreation is a request to create an access key.
type AccessKeyCreation struct {
	Description string `json:"description,omitempty"` // a text of at most 255 bytes
}

// User is a stored user.
type User struct {
	Name             string   `json:"name"`              // the user's name
	PasswordHash     string   `json:"password_hash"`     // the hash of the password, in base64
	HashingAlgorithm string   `json:"hashing_algorithm"` // the algorithm of that hash
	Tags             []string `json:"tags"`              // the tags, which determine the user's role
	// The values of `max-connections` and `max-channels` that are set.
	Limits any `json:"limits" type:"map[string]int64"`
}

// UserUpdate is a request to create or replace a user. Without a password or a hash, the user
// cannot log in with a password.
type UserUpdate struct {
	Password         string `json:"password,omitempty"`          // the password
	PasswordHash     string `json:"password_hash,omitempty"`     // a hash in base64, instead of the password
	HashingAlgorithm string `json:"hashing_algorithm,omitempty"` // the algorithm of that hash
	Tags             any    `json:"tags" type:"[]string|string"` // the tags, as a list or separated by commas
}

// UserNames is a request to delete several users.
type UserNames struct {
	// Their names. Unknown names are ignored.
	Users []string `json:"users"`
}

// UserLimits has the limits of a user that are set.
type UserLimits struct {
	User string `json:"user"` // the user's name
	// The values of `max-connections` and `max-channels`.
	Value any `json:"value" type:"map[string]int64"`
}

// Rights are regular expressions for the names of the queues and exchanges that a user may use.
type Rights struct {
	Configure string `json:"configure"` // what the user may declare and delete
	Write     string `json:"write"`     // what the user may publish to
	Read      string `json:"read"`      // what the user may consume from
}

// Permission is what a user may do in a virtual host.
type Permission struct {
	User  string `json:"user"`  // the user's name
	VHost string `json:"vhost"` // the virtual host
	Rights
}

// TopicRights are regular expressions for the routing keys that a user may use in a topic exchange.
type TopicRights struct {
	Exchange string `json:"exchange"` // the exchange
	Write    string `json:"write"`    // the keys with which the user may publish
	Read     string `json:"read"`     // the keys with which the user may bind
}

// TopicPermission is what a user may do with a topic exchange.
type TopicPermission struct {
	User  string `json:"user"`  // the user's name
	VHost string `json:"vhost"` // the virtual host
	TopicRights
}
