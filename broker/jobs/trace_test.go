package jobs

import (
	"testing"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/job"
)

const (
	traceID     = "4bf92f3577b34da6a3ce929d0e0e4736"
	traceParent = "00-" + traceID + "-00f067aa0ba902b7-01"
)

func newTracingReplica(t *testing.T) *replica {
	r := newReplica(t)
	r.applyItems(command.AppendFeatureLevel(nil, feature.TracedJobRecords))
	return r
}

func publishTraced(id string, headers ...content.Field) *command.Publish {
	headers = append(headers, content.Field{Name: job.HeaderTraceParent, Value: traceParent})
	return publish(content.Properties{Has: content.HasHeaders | content.HasMessageID, Headers: headers, MessageID: id})
}

func TestFindByTrace(t *testing.T) {
	r := newTracingReplica(t)
	r.each(publishTraced("done"), get, ack, publishTraced("dead"), get, reject)
	r.each(publishID("done"), get, ack) // This job has the same message ID, but no trace.
	r.runMany(0, blockEventsMin)
	r.each(publishTraced("waiting"), publishID("other"))
	r.updateIndex(t.Context())
	for _, text := range []string{traceID, traceParent, "00-" + traceID + "-1111111111111111-00"} {
		result := r.find(text)
		wantJobs(t, result, "q succeeded 1", "q dead_lettered 1 no such user", "dlq dead 0 no such user", "q ready 0")
		for _, j := range result.Jobs {
			if j.Trace.String() != traceID {
				t.Errorf("job %s has the trace ID %q", j.MessageID, j.Trace)
			}
		}
	}
	wantJobs(t, r.find("5"+traceID[1:]))
	if got := r.find("other").Jobs[0].Trace.String(); got != "" {
		t.Errorf("a job without a traceparent has the trace ID %q", got)
	}
}

func TestEventsHaveNoTraceBeforeTheGate(t *testing.T) {
	r := newReplica(t)
	r.applyItems(command.AppendFeatureLevel(nil, feature.TracedJobRecords-1))
	r.each(publishTraced("done"), get, ack, publishTraced("waiting"))
	wantJobs(t, r.find(traceID), "q ready 0")
}

func TestFindByTraceJoinsTheLateReportsOfAllTasks(t *testing.T) {
	r := newTracingReplica(t)
	var want []string
	for i := range 2 * otherIDsMax {
		task := publishTraced("", content.Field{Name: "task", Value: "mail.send"}, content.Field{Name: "id", Value: jobID(i)})
		r.each(task, get, ack, reportByID(jobID(i), "boom", true))
		want = append(want, "q failed 1 boom")
	}
	wantJobs(t, r.find(traceID), want...)
}

func TestATraceIDNamesNoJobForAnAction(t *testing.T) {
	r := newTracingReplica(t)
	r.each(publishTraced("a"), get, reportByID(traceID, "boom", true))
	for _, id := range []string{traceID, traceParent} {
		if found, _, _, _ := r.state.SearchJobs(&fsm.JobSearch{Who: asAdmin, ID: id}); len(found) > 0 {
			t.Errorf("a cancellation of %s finds %v", id, found)
		}
	}
	r.apply(ack)
	wantJobs(t, r.find("a"), "q succeeded 1")
}
