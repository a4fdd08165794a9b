package webhook

import (
	"strings"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/fsm/job"
)

// baggageBytesMax is half of the size at which common servers refuse a header.
const baggageBytesMax = 4 << 10

// TraceContext returns the headers traceparent, tracestate and baggage of a job. It omits those
// that are missing, or that cannot be the value of an HTTP header or an environment variable.
func TraceContext(d *client.Delivery) map[string]string {
	limits := map[string]int{
		job.HeaderTraceParent: textHeaderBytesMax, job.HeaderTraceState: textHeaderBytesMax, job.HeaderBaggage: baggageBytesMax,
	}
	headers := map[string]string{}
	for name, bytesMax := range limits {
		value, _ := d.Headers[name].(string)
		if raw, isBinary := d.Headers[name].([]byte); isBinary { // as from a Kafka producer
			value = string(raw)
		}
		if value != "" && len(value) <= bytesMax && isPrintable(value) {
			headers[name] = value
		}
	}
	return headers
}

// StackTraceBytesMax leaves room for the error's summary in a report of 16 KiB.
const StackTraceBytesMax = 15 << 10

// WithStackTrace returns an error with the same message, for which the client also reports a stack
// trace. A broker that does not take long reports gets only the message.
func WithStackTrace(err error, stackTrace string) error {
	if strings.TrimSpace(stackTrace) == "" {
		return err
	}
	return &tracedError{err, stackTrace}
}

type tracedError struct {
	error
	stackTrace string
}

func (e *tracedError) Unwrap() error { return e.error }

// StackTrace is the method that the client looks for.
func (e *tracedError) StackTrace() string { return e.stackTrace }
