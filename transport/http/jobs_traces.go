package http

import (
	"github.com/triagemq/triagemq/broker/jobs"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/job"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// This file adds the trace ID and the stack trace of a job to the response for its message.

// queuedJobFields returns the fields of schema.JobTraces for a message in a queue.
func queuedJobFields(m *fsm.MessageView, traces TraceURL) object {
	if m.IsDamaged() {
		return nil
	}
	id := m.Identity()
	trace := id.Trace()
	lastError, isCut := jobs.LastErrorOf(m)
	_, stackTrace := jobs.SplitError(lastError)
	return objectOf(schema.JobTraces{TraceID: trace.String(), TraceURL: traces.For(trace), StackTrace: stackTrace, StackTraceCut: isCut})
}

// keptJobFields returns the fields that the last event of a job adds to schema.KeptMessage.
func keptJobFields(end *jobs.Event, traces TraceURL) object {
	fields := schema.JobEnd{JobTraces: schema.JobTraces{TraceID: end.Trace.String(), TraceURL: traces.For(end.Trace)}}
	switch {
	case end.IsFailure():
		fields.Error, fields.StackTrace = jobs.SplitError(end.Text)
		fields.StackTraceCut = end.Flags.Has(job.TextCut)
	case end.Outcome == job.Acked:
		fields.Result, fields.ResultCut = end.Text, end.Flags.Has(job.TextCut)
	}
	return objectOf(fields)
}
