package library

import "encoding/json"

// Request is a line of a driver's input.
type Request struct {
	Op    string `json:"op"`
	Ref   int    `json:"ref"`
	Queue string `json:"queue,omitempty"`
	ID    string `json:"id,omitempty"`

	// Types lists the jobs for which a worker has handlers.
	Types []string `json:"types,omitempty"`

	// The other fields are for enqueue.
	Type    string                     `json:"type,omitempty"`
	Args    map[string]json.RawMessage `json:"args"`
	Options Options                    `json:"options"`
	// NaN sets the argument "value" to NaN, which JSON cannot carry.
	NaN bool `json:"nan,omitempty"`
	// TimeoutMillis limits the call. It is always set.
	TimeoutMillis int64 `json:"timeout_ms,omitempty"`
}

// Options holds the options of a job. Those that are not set are omitted.
type Options struct {
	ID                 string            `json:"id,omitempty"`
	Priority           uint8             `json:"priority,omitempty"`
	RunInMillis        int64             `json:"run_in_ms,omitempty"`
	RunAt              string            `json:"run_at,omitempty"` // RFC 3339
	ExpiryMillis       int64             `json:"expiry_ms,omitempty"`
	Headers            map[string]string `json:"headers,omitempty"`
	IdempotencyKey     string            `json:"idempotency_key,omitempty"`
	UniqueKey          string            `json:"unique_key,omitempty"`
	DebounceID         string            `json:"debounce_id,omitempty"`
	DebounceForMillis  int64             `json:"debounce_for_ms,omitempty"`
	DebounceMaxMillis  int64             `json:"debounce_max_ms,omitempty"`
	Batch              string            `json:"batch,omitempty"`
	AfterBatch         string            `json:"after_batch,omitempty"`
	BatchTimeoutMillis int64             `json:"batch_timeout_ms,omitempty"`
}

// Event is a line of a driver's output.
type Event struct {
	Event   string  `json:"event"`
	Ref     int     `json:"ref,omitempty"`
	Outcome Outcome `json:"outcome,omitempty"`
	Error   string  `json:"error,omitempty"`
	ID      string  `json:"id,omitempty"`
	Attempt int     `json:"attempt,omitempty"`
	At      string  `json:"at,omitempty"`
	State   string  `json:"state,omitempty"`
	Result  string  `json:"result,omitempty"` // a JSON text
}

// Outcome is the result of a call, as the library reports it to the application.
type Outcome string

// A call succeeds, or fails in one of three ways.
const (
	Confirmed Outcome = "confirmed"
	Refused   Outcome = "refused"
	NotSent   Outcome = "not_sent"
	Unknown   Outcome = "unknown"
)
