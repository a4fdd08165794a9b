package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/checker"
	"github.com/triagemq/triagemq/testing/chaos/history"
)

// messageKey identifies a message. IDs are unique only within a workload.
type messageKey struct {
	workload string
	id       uint64
}

// anomalyTraces keeps only the events that are relevant to an anomaly. The trace of an anomaly is
// the list of all events of the affected message.
type anomalyTraces struct {
	messages map[messageKey]*messageTrace
	events   map[uint64]*history.Event // by index; nil until the event is read
}

// messageTrace holds the events of one message.
type messageTrace struct {
	events  []history.Event
	skipped int // number of events dropped from the middle
}

// traceEventsMax limits the trace of a message that is redelivered many times.
const traceEventsMax = 100

func newAnomalyTraces(j checker.Judgement) anomalyTraces {
	s := anomalyTraces{map[messageKey]*messageTrace{}, map[uint64]*history.Event{}}
	for _, r := range j.Results {
		for _, a := range r.Anomalies {
			if a.ID != 0 {
				s.messages[messageKey{r.Workload, a.ID}] = &messageTrace{}
			}
			if a.Index != 0 {
				s.events[a.Index] = nil
			}
		}
	}
	return s
}

func (t *anomalyTraces) observe(e *history.Event) {
	if len(t.messages)+len(t.events) == 0 {
		return
	}
	id := messageKey{e.Workload, e.Value.ID}
	if _, ok := t.events[e.Index]; ok {
		kept := *e
		t.events[e.Index] = &kept
		// A checker of the whole run names no workload, so only the event identifies the message.
		if id.id != 0 && t.messages[id] == nil {
			t.messages[id] = &messageTrace{}
		}
	}
	if a := t.messages[id]; a != nil {
		a.add(*e)
	}
}

func (m *messageTrace) add(e history.Event) {
	if len(m.events) == traceEventsMax {
		m.events = slices.Delete(m.events, traceEventsMax/2, traceEventsMax/2+1)
		m.skipped++
	}
	m.events = append(m.events, e)
}

// traceOf returns the events of an anomaly's message. If there are none, it returns the event that
// reveals the anomaly.
func (t *anomalyTraces) traceOf(workload string, a checker.Anomaly) messageTrace {
	e := t.events[a.Index]
	if e != nil && workload == "" {
		workload = e.Workload
	}
	if m := t.messages[messageKey{workload, a.ID}]; m != nil && len(m.events) > 0 {
		return *m
	}
	if e != nil {
		return messageTrace{events: []history.Event{*e}}
	}
	return messageTrace{}
}

// timeOf returns the time at which the timeline marks an anomaly.
func (t *anomalyTraces) timeOf(a checker.Anomaly, trace messageTrace) time.Duration {
	if e := t.events[a.Index]; e != nil {
		return time.Duration(e.Time)
	}
	if len(trace.events) > 0 {
		return time.Duration(trace.events[0].Time)
	}
	return 0
}

// traceRow is a row in the table of an anomaly's events.
type traceRow struct {
	at time.Duration
	// Class is "fault" or "leader" for a cluster event, and "shows" for the event that reveals the
	// anomaly.
	Class string
	At    string
	Since string // offset from the first event of the message
	Node  string
	Text  string
	Note  string
}

// contextWindow is how close a fault or a leader's term must be to an event of a message to appear
// in its trace.
const contextWindow = 5 * time.Second

// traceRows merges the events of a message with nearby faults and leader changes. revealing is the
// index of the event that reveals the anomaly.
func (r *run) traceRows(trace messageTrace, revealing uint64) []traceRow {
	if len(trace.events) == 0 {
		return nil
	}
	var rows []traceRow
	for i := range trace.events {
		if i == traceEventsMax/2 && trace.skipped > 0 {
			rows = append(rows, traceRow{at: time.Duration(trace.events[i].Time), Text: pluralize(trace.skipped, "event") + " omitted"})
		}
		rows = append(rows, eventRow(&trace.events[i], revealing))
	}
	isNear := func(from, to time.Duration) bool {
		return slices.ContainsFunc(trace.events, func(e history.Event) bool {
			at := time.Duration(e.Time)
			return from-contextWindow < at && at < to+contextWindow
		})
	}
	for _, f := range r.faults {
		if isNear(f.started, f.endTime(r.length)) {
			rows = append(rows, f.traceRows(r.length)...)
		}
	}
	for _, l := range r.leaders {
		if isNear(l.from, l.to) {
			rows = append(rows, leaderRow(l))
		}
	}
	slices.SortStableFunc(rows, func(a, b traceRow) int { return cmp.Compare(a.at, b.at) })
	began := time.Duration(trace.events[0].Time)
	for i := range rows {
		rows[i].At, rows[i].Since = formatTimeMillis(rows[i].at), formatOffset(rows[i].at-began)
	}
	return rows
}

func formatOffset(d time.Duration) string {
	if d < 0 {
		return "−" + formatDuration(-d)
	}
	return "+" + formatDuration(d)
}

func (f *fault) traceRows(end time.Duration) []traceRow {
	name := fmt.Sprintf("fault %d (%s)", f.Number, f.Kind)
	rows := []traceRow{{at: f.started, Class: "fault", Node: f.Node, Text: name + " started", Note: f.Role}}
	if f.ended <= end {
		rows = append(rows, traceRow{at: f.ended, Class: "fault", Node: f.Node, Text: name + " ended", Note: f.Error})
	}
	return rows
}

func leaderRow(l span) traceRow {
	if l.name == "" {
		return traceRow{at: l.from, Class: "leader", Text: "no leader"}
	}
	return traceRow{at: l.from, Class: "leader", Node: l.name, Text: "became leader", Note: fmt.Sprintf("term %d", l.number)}
}

// eventLabels holds the text of each event in a trace, by Event.F and Event.Type.
var eventLabels = map[string]map[history.Type]string{
	"publish": {history.Invoke: "published", history.OK: "confirmed", history.Fail: "publish refused"},
	"fill":    {history.Invoke: "published", history.OK: "confirmed", history.Fail: "publish refused"},
	"found":   {history.OK: "listed"},
	"oom":     {history.OK: "killed by the OOM killer"},
	"deliver": {history.OK: "delivered"},
	"record":  {history.OK: "recorded"},
	"search":  {history.OK: "searched for"},
	"done":    {history.OK: "ack sent"},
	"again":   {history.OK: "nack sent"},
	"ack":     {history.Invoke: "ack sent", history.OK: "ack applied"},
	"nack":    {history.Invoke: "nack sent", history.OK: "nack applied"},
	"reject":  {history.Invoke: "reject sent", history.OK: "reject applied"},
	"extend":  {history.Invoke: "visibility change sent", history.OK: "visibility changed", history.Fail: "visibility change refused"},
	"delete":  {history.Invoke: "delete sent", history.OK: "delete confirmed", history.Fail: "delete refused"},
	"move":    {history.Invoke: "transaction started", history.OK: "transaction committed", history.Fail: "transaction failed"},

	"write":    {history.Invoke: "sent in a transaction", history.OK: "appended"},
	"transact": {history.Invoke: "commit sent", history.OK: "transaction committed", history.Fail: "transaction aborted"},
	"rollback": {history.Invoke: "abort sent", history.OK: "transaction aborted"},

	"cancel":   {history.Invoke: "cancellation sent", history.OK: "cancellation confirmed", history.Fail: "cancellation refused"},
	"progress": {history.Invoke: "progress report sent", history.OK: "progress report accepted", history.Fail: "progress report refused"},

	"checkpoint": {history.Invoke: "checkpoint sent", history.OK: "checkpoint confirmed", history.Fail: "checkpoint refused"},
	"overwrite":  {history.Invoke: "late checkpoint sent", history.OK: "late checkpoint confirmed", history.Fail: "late checkpoint refused"},
}

func eventRow(e *history.Event, revealing uint64) traceRow {
	s := traceRow{at: time.Duration(e.Time), Node: e.Node, Text: eventLabels[e.F][e.Type], Note: eventNote(e)}
	switch {
	case s.Text != "":
	case e.Type == history.Info:
		s.Text = e.F + ": outcome unknown"
	case e.Type == history.OK:
		s.Text = e.F
	default:
		s.Text = e.F + ": " + string(e.Type)
	}
	if e.Index == revealing {
		s.Class = "shows"
	}
	return s
}

// eventNote formats the details of an event.
func eventNote(e *history.Event) string {
	var notes []string
	note := func(include bool, format string, args ...any) {
		if include {
			notes = append(notes, fmt.Sprintf(format, args...))
		}
	}
	v := &e.Value
	isPublish := (e.F == "publish" || e.F == "write") && e.Type == history.Invoke
	note(isPublish && v.Producer != 0, "by producer %d", v.Producer)
	note(isPublish && v.Priority != 0, "priority %d", v.Priority)
	note(isPublish && v.DelayMillis != 0, "delay %d ms", v.DelayMillis)
	note(isPublish && v.ExpiryMillis != 0, "TTL %d ms", v.ExpiryMillis)
	note(v.Queue != "" && e.Type != history.OK || e.F == "deliver", "from %s", v.Queue)
	note(e.F == "found", "in %s", v.Queue)
	note(e.F == "read" || e.F == "done" || e.F == "again", "at offset %d of %s", v.Offset, v.Queue)
	note(v.Consumer != "", "consumer name %s", v.Consumer)
	note(isPublish && v.Transaction != 0, "in the transaction of message %d", v.Transaction)
	note(isPublish && v.Source != 0, "for message %d", v.Source)
	note(v.Tombstone, "as a tombstone")
	note(isPublish && v.Completes, "as a completion job")
	note(isPublish && v.Batch != 0, "as a member of the batch of message %d", v.Batch)
	note(v.BatchEnd != nil, "with the %v", v.BatchEnd)
	note(v.Text != "", "attempt %d, with the report %q", v.Count, v.Text)
	note(v.JobEvent != nil, "%v at offset %d", v.JobEvent, v.Offset)
	note(v.Search != nil, "found %v", v.Search)
	note(v.Revision > 0, "in revision %d", v.Revision)
	note(v.Retrying, "waiting for a retry")
	note(v.Corrupt, "with a corrupt body")
	note(v.Operation != nil, "%v", v.Operation)
	note(v.Redelivered, "marked as redelivered")
	note(v.Token != 0, "fencing token %d", v.Token)
	note(v.LeaseMillis != 0 || e.F == "extend" || e.F == "delete", "receive number %d", v.Count)
	note(v.LeaseMillis != 0 || e.F == "extend", "visibility timeout %d ms", v.LeaseMillis)
	note(v.Reason != "", "dead-letter reason %s", v.Reason)
	note(e.F == "fill", "group %s, %d bytes", v.Key, v.Count)
	note(isPublish && v.Key != "", "key %s", v.Key)
	note(v.DueMillis != 0, "run of %s that was due at %d", v.Key, v.DueMillis)
	note(v.Key != "" && v.ID == 0, "key %s, present: %t", v.Key, v.Present)
	note(v.Phase != "", "%s", v.Phase)
	note(v.Digest != "", "%s at log index %d", v.Digest, v.Count)
	note(e.F == "memory", "%d bytes", v.Count)
	note(e.Process != 0, "process %d", e.Process)
	note(e.Error != "", "%s", e.Error)
	return strings.Join(notes, ", ")
}
