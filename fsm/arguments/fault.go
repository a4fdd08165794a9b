package arguments

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/triagemq/triagemq/fsm/content"
)

// Invalid returns the fault for an argument that has an invalid name or value.
func Invalid(name, label, reason string) (fault string) {
	return fmt.Sprintf("invalid arg '%s' for %s: %s", name, label, reason)
}

// Inequivalent returns the fault for a redeclaration that differs from the existing object.
func Inequivalent(name, label, received, current string) (fault string) {
	return fmt.Sprintf("inequivalent arg '%s' for %s: received %s but current is %s", name, label, received, current)
}

// invalidNameType returns the fault for an exchange name that is not a string.
func invalidNameType(v any, name, label string) (fault string) {
	return fmt.Sprintf("invalid type '%s' for arg '%s' in %s", content.TypeName(v), name, label)
}

func misspelled(name, known, label string) (fault string) {
	return Invalid(name, label, "unknown argument; did you mean '"+known+"'?")
}

func invalidForStreams(argument, label string) (fault string) {
	return fmt.Sprintf("invalid arg '%s' for %s of queue type rabbit_stream_queue", argument, label)
}

func expected(valid string, got any) string { return "expected " + valid + ", got " + shownValue(got) }

// shownValue describes a value briefly, because an AMQP error text has room for only 255 bytes.
func shownValue(v any) string {
	const bytesMax = 40
	if n, ok := content.Integer(v); ok {
		return strconv.FormatInt(n, 10)
	}
	switch v := v.(type) {
	case string:
		if len(v) > bytesMax {
			v = v[:bytesMax] + "..."
		}
		return "'" + strings.ToValidUTF8(v, "?") + "'"
	case bool:
		return strconv.FormatBool(v)
	case content.Table:
		if len(v) == 0 {
			return "an empty table"
		}
	}
	return "a value of type " + content.TypeName(v)
}

// erlangTerm formats a value as an Erlang term, as in RabbitMQ's error texts. It prints
// floating-point numbers as "a fraction", because the state machine must not use floats.
func erlangTerm(v any) string {
	var elements []string
	switch v := v.(type) {
	case string:
		return "<<" + strconv.Quote(v) + ">>"
	case content.Table:
		for _, f := range v {
			elements = append(elements, "{"+erlangTerm(f.Name)+","+erlangTerm(f.Value)+"}")
		}
	case content.Array:
		for _, e := range v {
			elements = append(elements, erlangTerm(e))
		}
	case content.Float32, content.Float64:
		return "a fraction"
	case nil:
		return "null"
	default:
		return fmt.Sprint(v)
	}
	return "[" + strings.Join(elements, ",") + "]"
}
