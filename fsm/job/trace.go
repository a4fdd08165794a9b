package job

import (
	"encoding/hex"

	"github.com/triagemq/triagemq/fsm/content"
)

// These headers carry the context of a distributed trace, as W3C Trace Context and W3C Baggage
// define it.
const (
	HeaderTraceParent = "traceparent"
	HeaderTraceState  = "tracestate"
	HeaderBaggage     = "baggage"
)

// TraceID identifies a distributed trace. The zero value means that there is none. Many jobs can
// belong to one trace, so it is not among a job's IDs, and no command acts on it.
type TraceID [16]byte

// ParseTraceID parses 32 hexadecimal digits. It returns the zero ID for any other text.
func ParseTraceID(text []byte) (id TraceID) {
	if !decodeHex(id[:], text) {
		return TraceID{}
	}
	return id
}

// ParseTraceParent returns the trace ID in a traceparent, or the zero ID if that is invalid. A
// traceparent has the form version-trace-span-flags, and later versions may add further parts.
func ParseTraceParent(text []byte) TraceID {
	const traceStart, spanStart, flagsStart, end = 3, 36, 53, 55
	const invalidVersion = 0xff
	if len(text) < end || text[traceStart-1] != '-' || text[spanStart-1] != '-' || text[flagsStart-1] != '-' {
		return TraceID{}
	}
	var version, flags [1]byte
	var span [8]byte
	isHex := decodeHex(version[:], text[:traceStart-1]) && decodeHex(span[:], text[spanStart:flagsStart-1]) &&
		decodeHex(flags[:], text[flagsStart:end])
	isComplete := len(text) == end || version[0] > 0 && text[end] == '-'
	if !isHex || !isComplete || version[0] == invalidVersion || span == [8]byte{} {
		return TraceID{}
	}
	return ParseTraceID(text[traceStart : spanStart-1])
}

// decodeHex reports whether text consists of the digits for exactly the bytes of dst.
func decodeHex(dst, text []byte) bool {
	if len(text) != 2*len(dst) {
		return false
	}
	_, err := hex.Decode(dst, text)
	return err == nil
}

// String returns the ID in lowercase hexadecimal digits, or "" for the zero ID.
func (id TraceID) String() string {
	if id == (TraceID{}) {
		return ""
	}
	return hex.EncodeToString(id[:])
}

// Trace returns the job's trace ID. Scan does not look for it, because most callers do not need it.
func (id *Identity) Trace() TraceID {
	if id.headers == nil {
		return id.storedTrace
	}
	value, _ := content.Find(id.headers, HeaderTraceParent)
	text, _ := value.Text()
	return ParseTraceParent(text)
}

// StoreTrace makes the job's trace ID a part of the event's encoding, if the job has one.
func (e *Event) StoreTrace() {
	if e.headers != nil {
		e.storedTrace = e.Trace()
	}
}
