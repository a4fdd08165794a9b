package jobs

import (
	"cmp"
	"slices"

	"github.com/triagemq/triagemq/fsm/job"
	"github.com/triagemq/triagemq/fsm/store"
)

// target is what a search looks for. It starts with the user's ID, which is also a place if it has
// the form of one.
type target struct {
	ids    []string
	places []store.ID
	trace  job.TraceID // zero unless the target includes all jobs of a trace
}

func newTarget(id string) *target {
	t := &target{ids: []string{id}}
	if place := store.ParseID(id); place != (store.ID{}) {
		t.places = append(t.places, place)
	}
	return t
}

// newTargetWithTrace is like newTarget, but also takes a trace ID or a traceparent. It is not for
// callers that act on what they find, or that need one job.
func newTargetWithTrace(id string) *target {
	t := newTarget(id)
	t.trace = cmp.Or(job.ParseTraceID([]byte(id)), job.ParseTraceParent([]byte(id)))
	return t
}

func (t *target) hasTrace() bool { return t.trace != job.TraceID{} }

func (t *target) matches(id *job.Identity, place store.ID) bool {
	return slices.ContainsFunc(t.ids, id.Has) || slices.Contains(t.places, place) || t.hasTrace() && id.Trace() == t.trace
}

func (t *target) keys(h hasher) (keys []key) {
	for _, id := range t.ids {
		keys = append(keys, h.ofID([]byte(id)))
	}
	for _, place := range t.places {
		keys = append(keys, h.ofPlace(place))
	}
	if t.hasTrace() {
		keys = append(keys, h.ofID(t.trace[:]))
	}
	return keys
}

// extend adds what identifies the jobs of matching events in their next queues and runs, and
// reports whether that was new. A place and a derived SQS ID change on the way, unlike the others.
func (t *target) extend(events []Event) (extended bool) {
	isSought := func(id string) bool { return slices.Contains(t.ids, id) }
	for i := range events {
		e := &events[i]
		lasting := cmp.Or(e.TaskID, e.MessageID)
		switch {
		case isSought(e.MessageID) || isSought(e.CorrelationID) || isSought(e.TaskID):
		case t.hasTrace() && e.Trace == t.trace:
			// The trace lasts too, but Celery's late reports have only the task ID.
			if e.TaskID != "" && len(t.ids) <= JobsMax {
				t.ids, extended = append(t.ids, e.TaskID), true
			}
		case lasting != "":
			t.ids, extended = append(t.ids, lasting), true
		case e.NextPlace != store.ID{} && !slices.Contains(t.places, e.NextPlace):
			t.places, extended = append(t.places, e.NextPlace), true
		}
	}
	return extended
}
