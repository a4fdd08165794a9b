package browse

import (
	"bytes"
	"cmp"
	"math"
	"slices"
	"strconv"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/store"
)

// State is the delivery state of a message in a queue.
type State string

// The possible states of a message.
const (
	Ready   State = "ready"
	Delayed State = "delayed" // waiting for its due time or its next retry
	Unacked State = "unacked" // delivered and not yet settled
)

// StateOf returns the state of a message.
func StateOf(m *fsm.MessageView) State {
	switch {
	case m.Held:
		return Unacked
	case m.Delayed:
		return Delayed
	}
	return Ready
}

// JobState says what a job is waiting for. Unlike State, it takes into account what the message's
// queue is used for.
type JobState string

// The possible states of a job.
const (
	JobReady     JobState = "ready"
	JobUnacked   JobState = "unacked"
	JobRetrying  JobState = "retrying"  // has failed and waits for its next attempt
	JobScheduled JobState = "scheduled" // has not been attempted and waits for its time
	JobDead      JobState = "dead"      // waits for a person
	JobPostponed JobState = "postponed" // is kept from its destination by an alarm or a quota
)

// JobStateOf returns the state of a message's job.
func JobStateOf(m *fsm.MessageView) JobState {
	if m.Held {
		return JobUnacked
	}
	if IsPostponed(m) {
		return JobPostponed
	}
	switch forecast := m.Forecast(); {
	case forecast.Retrying:
		return JobRetrying
	case forecast.Waiting:
		return JobScheduled
	case m.IsDead():
		return JobDead
	}
	return JobReady
}

// IsPostponed reports whether a message is a dead letter or a due message that cannot move on yet.
func IsPostponed(m *fsm.MessageView) bool { return m.Delayed && m.Delay.Postponed != 0 }

// IsDeadMember reports whether a message is a dead letter of the batch with the given serial.
func IsDeadMember(m *fsm.MessageView, serial uint64) bool {
	b, isDead := m.Batch()
	return isDead && b.Serial == serial
}

// Filter selects the messages that match all of its fields. A field with the zero value matches
// every message. Filters are stored in the log as JSON. A Filter is not safe for concurrent use.
type Filter struct {
	State         State    `json:"state,omitempty"`
	ID            store.ID `json:"id,omitzero"`
	IDs           IDSet    `json:"ids,omitempty"`
	Headers       []Header `json:"headers,omitempty"`
	Body          string   `json:"body,omitempty"` // substring of the body
	MessageID     string   `json:"message_id,omitempty"`
	CorrelationID string   `json:"correlation_id,omitempty"`
	RoutingKey    string   `json:"routing_key,omitempty"`
	Priority      *uint8   `json:"priority,omitempty"`
	AgeMinMillis  int64    `json:"age_min,omitempty"` // since it was enqueued or dead-lettered
	AgeMaxMillis  int64    `json:"age_max,omitempty"`
	AsOfMillis    int64    `json:"as_of,omitempty"`    // reference time for ages; 0 means now
	Failures      uint32   `json:"failures,omitempty"` // minimum number of failed deliveries
	// UpToIndex selects messages that were enqueued at or before this log index.
	UpToIndex uint64 `json:"up_to,omitempty"`
	Death     Death  `json:"death,omitzero"`
	// FailureIs selects the dead letters whose failure reason belongs to the same group as this
	// text. An empty string selects those without a reason.
	FailureIs *string `json:"failure_group,omitempty"`
	// FailureDigitsMasked is FailureIs in the plans of version 0.3, which masked all numbers and
	// nothing else.
	FailureDigitsMasked *string `json:"failure_is,omitempty"`
	Moved               string  `json:"moved,omitempty"` // name of the last move that transferred the message
	// JobState is a field of its own, so that a leader that does not know it refuses the plan.
	JobState JobState `json:"job_state,omitempty"`
	BoundFor string   `json:"bound_for,omitempty"` // the queue to which a waiting job will go
	// Key selects the messages with this key, which may be empty or not UTF-8. It matches nothing
	// in a queue without keys.
	Key *[]byte `json:"key,omitempty"`
	// DeadMemberOf selects the dead letters of the batch with this serial.
	DeadMemberOf uint64 `json:"dead_member_of,omitempty"`

	failureGroup string // caches the group text of FailureIs
}

// IDSet is a sorted set of message IDs. Each is a pair of index and ordinal, which keeps the JSON
// short enough for the log.
type IDSet [][2]uint64

// IDsMax is the number of message IDs that a Filter can have.
const IDsMax = 200

// AddID adds a message to those that the filter selects by ID. It reports whether there was room.
func (f *Filter) AddID(id store.ID) bool {
	if f.ID == (store.ID{}) && len(f.IDs) == 0 {
		f.ID = id // A leader with an older version knows only this field.
		return true
	}
	if f.ID != (store.ID{}) {
		f.IDs, f.ID = IDSet{pairOf(f.ID)}, store.ID{}
	}
	i, found := f.IDs.search(id)
	if !found && len(f.IDs) < IDsMax {
		f.IDs, found = slices.Insert(f.IDs, i, pairOf(id)), true
	}
	return found
}

// SelectsState reports whether the filter matches only messages in a certain state.
func (f *Filter) SelectsState() bool { return f.State != "" || f.JobState != "" }

// selectsByID reports whether the filter names its messages, by the broker's ID or the publisher's.
func (f *Filter) selectsByID() bool {
	return f.ID != (store.ID{}) || len(f.IDs) > 0 || f.MessageID != ""
}

func (ids IDSet) has(id store.ID) bool {
	_, found := ids.search(id)
	return found
}

func (ids IDSet) search(id store.ID) (i int, found bool) {
	return slices.BinarySearchFunc(ids, pairOf(id), func(a, b [2]uint64) int { return slices.Compare(a[:], b[:]) })
}

func pairOf(id store.ID) [2]uint64 { return [2]uint64{id.Index, uint64(id.Ordinal)} }

// Header is a header that a message must have, with its value as text.
type Header struct{ Name, Value string }

// Matches reports whether a message matches the filter. nowMillis is the current time.
func (f *Filter) Matches(m *fsm.MessageView, nowMillis int64) bool {
	if f.State != "" && f.State != StateOf(m) ||
		f.ID != (store.ID{}) && f.ID != m.ID ||
		len(f.IDs) > 0 && !f.IDs.has(m.ID) ||
		f.Priority != nil && *f.Priority != m.Priority ||
		f.UpToIndex > 0 && m.ID.Index > f.UpToIndex ||
		m.Failures < f.Failures ||
		f.DeadMemberOf != 0 && !IsDeadMember(m, f.DeadMemberOf) ||
		f.RoutingKey != "" && f.RoutingKey != string(m.RoutingKey) ||
		f.JobState != "" && f.JobState != JobStateOf(m) ||
		f.BoundFor != "" && !m.Forecast().BoundFor(f.BoundFor) {
		return false
	}
	return f.matchesKey(m) && f.matchesAge(m, nowMillis) && f.matchesHeaders(m) && f.matchesIDs(m.Properties) && (f.Body == "" || bytes.Contains(m.Body, []byte(f.Body)))
}

func (f *Filter) matchesKey(m *fsm.MessageView) bool {
	if f.Key == nil {
		return true
	}
	key, ok := m.Key()
	return ok && bytes.Equal(key, *f.Key)
}

func (f *Filter) matchesAge(m *fsm.MessageView, nowMillis int64) bool {
	if f.AgeMinMillis <= 0 && f.AgeMaxMillis <= 0 {
		return true
	}
	age := cmp.Or(f.AsOfMillis, nowMillis) - sinceMillis(m)
	return (f.AgeMinMillis <= 0 || age >= f.AgeMinMillis) && (f.AgeMaxMillis <= 0 || age <= f.AgeMaxMillis)
}

// matchesHeaders checks all conditions on headers. It locates the headers at most once, because it
// may run for a million messages.
func (f *Filter) matchesHeaders(m *fsm.MessageView) bool {
	if len(f.Headers) == 0 && f.Death == (Death{}) && f.FailureIs == nil && f.FailureDigitsMasked == nil && f.Moved == "" {
		return true
	}
	headers := headersOf(m.Properties)
	for _, want := range f.Headers {
		if v, ok := content.Find(headers, want.Name); !ok || !valueEquals(v, want.Value) {
			return false
		}
	}
	if f.FailureIs != nil && f.failureGroup == "" {
		f.failureGroup = groupText(*f.FailureIs)
	}
	if f.FailureIs != nil && !(IsDead(m) && groupText(failureIn(headers)) == f.failureGroup) ||
		f.FailureDigitsMasked != nil && !(m.IsReplayable() && maskNumbers(failureIn(headers)) == maskNumbers(*f.FailureDigitsMasked)) {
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

// headersOf returns the encoded header table, or nil if there is none.
func headersOf(properties []byte) []byte {
	s, _ := content.Scan(properties) // cannot fail: validated when the message was published
	return s.Headers
}

// valueEquals compares a header value with its text form. Numbers are decimal, and booleans are
// "true" and "false".
func valueEquals(v content.Value, want string) bool {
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
