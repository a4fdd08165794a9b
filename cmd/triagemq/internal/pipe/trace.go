package pipe

import (
	"maps"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/webhook"
	"github.com/triagemq/triagemq/fsm/job"
)

// OpenTelemetry passes a trace context between processes in environment variables, whose names are
// those of the headers in capitals.

func traceHeaders() []string {
	return []string{job.HeaderTraceParent, job.HeaderTraceState, job.HeaderBaggage}
}

// TraceFromEnvironment returns the trace context of this process as message headers. If TRACEPARENT
// is invalid, it ignores that and TRACESTATE, and isValid is false.
func TraceFromEnvironment(getenv func(string) string) (headers client.Headers, isValid bool) {
	headers = client.Headers{}
	for _, name := range traceHeaders() {
		if value := strings.TrimSpace(getenv(strings.ToUpper(name))); value != "" {
			headers[name] = value
		}
	}
	parent, _ := headers[job.HeaderTraceParent].(string)
	if job.ParseTraceParent([]byte(parent)) != (job.TraceID{}) {
		return headers, true
	}
	delete(headers, job.HeaderTraceParent)
	delete(headers, job.HeaderTraceState)
	return headers, parent == ""
}

// withTrace adds a trace context to the headers of a message, unless they have a traceparent. It
// modifies neither of its arguments.
func withTrace(own, trace client.Headers) client.Headers {
	if _, hasParent := own[job.HeaderTraceParent]; hasParent || len(trace) == 0 {
		return own
	}
	headers := maps.Clone(trace)
	maps.Copy(headers, own)
	return headers
}

// withTraceOfJob replaces the trace context in an environment with that of a job. A job without one
// must not become a part of the trace in which the worker was started.
func withTraceOfJob(environment []string, d *client.Delivery) []string {
	for _, name := range traceHeaders() {
		prefix := strings.ToUpper(name) + "="
		environment = slices.DeleteFunc(environment, func(variable string) bool { return strings.HasPrefix(variable, prefix) })
	}
	for name, value := range webhook.TraceContext(d) {
		environment = append(environment, strings.ToUpper(name)+"="+value)
	}
	return environment
}
