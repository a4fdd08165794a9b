package browse

import (
	"bytes"
	"cmp"
	"math"
	"strconv"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/store"
)

// State is where a message is in its queue.
type State string

// States.
const (
	Ready   State = "ready"
	Delayed State = "delayed" // it waits for its time, or for its next attempt
	Unacked State = "unacked" // a consumer has it
)

// StateOf tells it of a message.
func StateOf(m *fsm.MessageView) State {
	switch {
	case m.Held:
		return Unacked
	case m.Delayed:
		return Delayed
	}
	return Ready
}

// Filter says which messages are wanted: those that all of its fields fit. The zero value of a field fits every message. The log has it as JSON.
type Filter struct {
	State         State    `json:"state,omitempty"`
	ID            store.ID `json:"id,omitzero"` // the zero ID: any
	Headers       []Header `json:"headers,omitempty"`
	Body          string   `json:"body,omitempty"` // text that the body has somewhere
	MessageID     string   `json:"message_id,omitempty"`
	CorrelationID string   `json:"correlation_id,omitempty"`
	RoutingKey    string   `json:"routing_key,omitempty"`
	Priority      *uint8   `json:"priority,omitempty"`
	AgeMinMillis  int64    `json:"age_min,omitempty"`  // since it came to the queue, or died
	AgeMaxMillis  int64    `json:"age_max,omitempty"`  // 0: any
	AsOfMillis    int64    `json:"as_of,omitempty"`    // when ages are reckoned; 0: now
	Failures      uint32   `json:"failures,omitempty"` // at least that many
	UpToIndex     uint64   `json:"up_to,omitempty"`    // of the log: only what had come by then; 0: all
	Death         Death    `json:"death,omitzero"`
	FailureIs     *string  `json:"failure_is,omitempty"` // dead letters whose consumer said exactly that, as Groups have it; "": those that have no reason
	Moved         string   `json:"moved,omitempty"`      // name of the last move that brought it here
}

// Header is one that a message must have. Its value is written as text.
type Header struct{ Name, Value string }

// Matches tells whether a filter fits a message. nowMillis is the present time.
func (f *Filter) Matches(m *fsm.MessageView, nowMillis int64) bool {
	if f.State != "" && f.State != StateOf(m) ||
		f.ID != (store.ID{}) && f.ID != m.ID ||
		f.Priority != nil && *f.Priority != m.Priority ||
		f.UpToIndex > 0 && m.ID.Index > f.UpToIndex ||
		m.Failures < f.Failures ||
		f.RoutingKey != "" && f.RoutingKey != string(m.RoutingKey) {
		return false
	}
	return f.matchesAge(m, nowMillis) && f.matchesHeaders(m) && f.matchesIDs(m.Properties) && (f.Body == "" || bytes.Contains(m.Body, []byte(f.Body)))
}

func (f *Filter) matchesAge(m *fsm.MessageView, nowMillis int64) bool {
	if f.AgeMinMillis <= 0 && f.AgeMaxMillis <= 0 {
		return true
	}
	age := cmp.Or(f.AsOfMillis, nowMillis) - sinceMillis(m)
	return (f.AgeMinMillis <= 0 || age >= f.AgeMinMillis) && (f.AgeMaxMillis <= 0 || age <= f.AgeMaxMillis)
}

// matchesHeaders looks for the headers once, if at all: it is asked of a million messages.
func (f *Filter) matchesHeaders(m *fsm.MessageView) bool {
	if len(f.Headers) == 0 && f.Death == (Death{}) && f.FailureIs == nil && f.Moved == "" {
		return true
	}
	headers := headersOf(m.Properties)
	for _, want := range f.Headers {
		if v, ok := content.Find(headers, want.Name); !ok || !textIs(v, want.Value) {
			return false
		}
	}
	if f.FailureIs != nil && !(IsDead(m) && deathOf(m, headers).Failure == masked(*f.FailureIs)) {
		return false
	}
	return (f.Death == (Death{}) || IsDead(m) && f.Death.matches(m, headers)) && (f.Moved == "" || f.Moved == lastMove(headers, "name"))
}

func (f *Filter) matchesIDs(properties []byte) bool {
	if f.MessageID == "" && f.CorrelationID == "" {
		return true
	}
	p, err := content.DecodeProperties(properties)
	return err == nil && (f.MessageID == "" || f.MessageID == p.MessageID) && (f.CorrelationID == "" || f.CorrelationID == p.CorrelationID)
}

// headersOf finds the encoded table of headers; nil where there are none.
func headersOf(properties []byte) []byte {
	s, _ := content.Scan(properties) // never an error: they were validated when the message was published
	return s.Headers
}

// textIs compares a header with text as people write it: numbers in decimal, true and false.
func textIs(v content.Value, want string) bool {
	if text, ok := v.Text(); ok {
		return string(text) == want
	}
	switch v := v.Decode().(type) {
	case bool:
		return strconv.FormatBool(v) == want
	case content.Timestamp:
		return strconv.FormatUint(uint64(v), 10) == want
	case content.Float64:
		return sameFloat(math.Float64frombits(uint64(v)), want)
	case content.Float32:
		return sameFloat(float64(math.Float32frombits(uint32(v))), want)
	default:
		n, ok := content.Integer(v)
		return ok && strconv.FormatInt(n, 10) == want
	}
}

func sameFloat(have float64, want string) bool {
	f, err := strconv.ParseFloat(want, 64)
	return err == nil && (f == have || float32(f) == float32(have))
}
