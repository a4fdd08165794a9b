package client

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"
)

// A failure reaches the broker in two parts. The nack carries its reason, which is short. If there
// is more to say, a report precedes the nack, with a text that starts with that reason. The broker
// then keeps the report's text, and still has the reason if it has had to drop the report.

// reasonBytesMax is the length of a nack's reason that TriageMQ stores. An error can contain a
// whole HTTP response, and an oversized frame would close the connection.
const reasonBytesMax = 1 << 10

// panicError is the failure of a handler that has panicked.
type panicError struct {
	value any
	stack string
}

func (e *panicError) Error() string { return fmt.Sprintf("panic: %v", e.value) }

// StackTrace implements stackError.
func (e *panicError) StackTrace() string { return e.stack }

// stackError is an error that has a stack trace.
type stackError interface {
	error
	StackTrace() string
}

// formattedError is an error that may print a stack trace with the verb %+v, as those of
// github.com/pkg/errors and similar packages do.
type formattedError interface {
	error
	fmt.Formatter
}

// stackTraceOf returns the stack trace of a failure, or "" if it has none.
func stackTraceOf(failure error) string {
	if traced, ok := errors.AsType[stackError](failure); ok {
		return traced.StackTrace()
	}
	formatted, ok := errors.AsType[formattedError](failure)
	if !ok {
		return ""
	}
	details := fmt.Sprintf("%+v", formatted)
	return strings.TrimPrefix(details, formatted.Error())
}

// describeFailure returns the reason for the nack of a failed job, and the text for its report.
func describeFailure(failure error) (reason, text string) {
	// Without a reason, the broker would drop a rejected message.
	summary := cmp.Or(failure.Error(), "the handler returned an empty error")
	summary = strings.ToValidUTF8(summary, "?")
	text = summary
	if trace := strings.Trim(stackTraceOf(failure), "\n"); trace != "" {
		summary = strings.ReplaceAll(summary, "\n", " ")
		text = summary + "\n" + trace
	}
	return cutText(summary, reasonBytesMax), text
}

// cutText returns at most bytesMax bytes of valid UTF-8, and does not split a character.
func cutText(text string, bytesMax int) string {
	if len(text) <= bytesMax {
		return text
	}
	for !utf8.RuneStart(text[bytesMax]) {
		bytesMax--
	}
	return text[:bytesMax]
}

// reportFailure reports the part of a failure that does not fit into the nack, if there is one.
func (cc *consumeChannel) reportFailure(d *Delivery, failure error) {
	if reason, text := describeFailure(failure); text != reason {
		cc.sendFinalReport(d, text)
	}
}
