package schema

// AccessKey is a user's key for the SQS and SNS APIs.
type AccessKey struct {
	ID             string `json:"access_key_id"`
	User           string `json:"user"`
	VHost          string `json:"vhost"`
	Description    string `json:"description"`
	CreatedMillis  int64  `json:"created_at"`
	Creator        string `json:"created_by"`
	LastUsedMillis int64  `json:"last_used_at" api:"null"`
	// UnusedSinceMillis is set only if no use is known. It is the later of the key's creation and
	// the start of the records.
	UnusedSinceMillis int64  `json:"unused_since" api:"null"`
	Secret            string `json:"secret_access_key,omitempty"` // only when the key is created
}

// AuditEntry is a request that a user made to change something.
type AuditEntry struct {
	TimeMillis int64  `json:"time"`
	User       string `json:"user"`
	Address    string `json:"address"`
	Node       string `json:"node"`
	Action     string `json:"action"` // the HTTP method
	Path       string `json:"path"`
	Query      string `json:"query"`
	VHost      string `json:"vhost"`
	Refused    int    `json:"refused" api:"null"` // the HTTP status, if the request was refused
	What       string `json:"what"`               // a description; older nodes omit it
}
