package http

import (
	nethttp "net/http"
	"regexp"
	"strings"

	"github.com/triagemq/triagemq/fsm/content"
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

// traceParentPattern matches the version, the trace ID, the parent's ID, the flags, and the fields
// that a later version may add.
var traceParentPattern = regexp.MustCompile(`^([0-9a-f]{2})-([0-9a-f]{32})-([0-9a-f]{16})-[0-9a-f]{2}(-.*)?$`)

func isTraceParent(text string) bool {
	parts := traceParentPattern.FindStringSubmatch(text)
	if parts == nil {
		return false
	}
	version, traceID, parentID, more := parts[1], parts[2], parts[3], parts[4]
	if version == "ff" || version == "00" && more != "" {
		return false
	}
	return strings.Trim(traceID, "0") != "" && strings.Trim(parentID, "0") != ""
}

// addTo gives a message the headers that it does not set itself. A tracestate belongs to its
// traceparent, so a message with its own traceparent gets neither. Tracing must not make a publish
// fail, so a header that does not fit is left out.
func (c traceContext) addTo(p *content.Properties) {
	if addTraceHeader(p, "traceparent", c.parent) {
		addTraceHeader(p, "tracestate", c.state)
	}
	addTraceHeader(p, "baggage", c.baggage)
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
