package http

import (
	nethttp "net/http"
	"strings"

	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/job"
)

// traceHeaderBytesMax is W3C's limit for baggage. A longer tracestate is left out too.
const traceHeaderBytesMax = 8192

// traceContext holds the headers of W3C Trace Context and W3C Baggage that a request has. A value
// is empty if its header is missing or invalid.
type traceContext struct{ parent, state, baggage string }

func traceContextOf(header nethttp.Header) (c traceContext) {
	c.baggage = strings.Join(header.Values("Baggage"), ",")
	if parents := header.Values("Traceparent"); len(parents) == 1 && isTraceParent(parents[0]) {
		c.parent, c.state = parents[0], strings.Join(header.Values("Tracestate"), ",")
	}
	return c
}

// isTraceParent is stricter than a search for a trace, because W3C allows only lowercase digits.
func isTraceParent(text string) bool {
	return job.ParseTraceParent([]byte(text)) != job.TraceID{} && text == strings.ToLower(text)
}

// addTo gives a message the headers that it does not set itself. A tracestate belongs to its
// traceparent, so a message with its own traceparent gets neither. Tracing must not make a publish
// fail, so a header that does not fit is left out.
func (c traceContext) addTo(p *content.Properties) {
	if addTraceHeader(p, job.HeaderTraceParent, c.parent) {
		addTraceHeader(p, job.HeaderTraceState, c.state)
	}
	addTraceHeader(p, job.HeaderBaggage, c.baggage)
}

func addTraceHeader(p *content.Properties, name, value string) (added bool) {
	if value == "" || len(value) > traceHeaderBytesMax {
		return false
	}
	if _, hasOwn := p.Headers.Get(name); hasOwn {
		return false
	}
	traced := *p
	traced.Has |= content.HasHeaders
	traced.Headers = p.Headers.With(name, value)
	if traced.Validate() != nil || len(traced.Append(nil)) > propertiesBytesMax {
		return false
	}
	*p = traced
	return true
}
