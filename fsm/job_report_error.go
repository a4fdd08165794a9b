package fsm

import (
	"cmp"
	"strings"
	"unicode/utf8"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/attachment"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/store"
)

// From feature.LongReports on, a reported error can have a stack trace. Its beginning becomes the
// reason of the failure. The whole text goes to the job's record, and is also attached to the
// message, so that operators see it without records. As a header, it could exceed the frame size of
// the consumers that the dead letter reaches.

// lastErrorLimit limits the estimated memory of the attached errors. Beyond it, a new error
// displaces the oldest ones of its virtual host.
func lastErrorLimit() kernel.SharedLimit {
	return kernel.SharedLimit{Cluster: 32 << 20, VHost: 16 << 20}
}

// isLongReport reports whether the text of a report is more than a summary can be.
func isLongReport(level uint32, text string) bool {
	return level >= feature.LongReports && (len(text) > command.FailureReasonBytesMax || strings.Contains(text, "\n"))
}

// reason returns the text of a report as the reason of a failure. Cutting a long traceback from
// Python would lose its exception, so only that is kept.
func (r *report) reason() string {
	if len(r.text) > command.FailureReasonBytesMax && strings.HasPrefix(r.text, pythonTraceback) {
		return ErrorSummary(r.text)
	}
	return cutToReason(r.text)
}

// elaborates reports whether the report is the long form of a failure's reason. A client library
// may send both a report and a nack with a reason.
func (r *report) elaborates(reason string) bool {
	return r.isLong && (strings.HasPrefix(r.text, reason) || reason == r.reason())
}

// pythonTraceback is the first line of a stack trace from Python, which names its exception last.
const pythonTraceback = "Traceback (most recent call last):"

// ErrorSummary returns the line that stands for a reported error, cut to the length of a failure
// reason. It is the first line that is not blank, or the exception of a traceback from Python.
// Apply depends on it, so it can change only with a feature level.
func ErrorSummary(text string) string {
	summary, _, _ := strings.Cut(strings.TrimLeft(text, " \t\r\n"), "\n")
	summary = strings.TrimSuffix(summary, "\r")
	if summary == pythonTraceback {
		summary = cmp.Or(pythonException(text), summary)
	}
	return cutToReason(cmp.Or(summary, text))
}

func cutToReason(text string) string {
	if len(text) <= command.FailureReasonBytesMax {
		return text
	}
	const ellipsis = "…"
	end := command.FailureReasonBytesMax - len(ellipsis)
	for end > 0 && !utf8.RuneStart(text[end]) {
		end--
	}
	return text[:end] + ellipsis
}

// pythonException returns the first line that is not indented in the last of several chained
// tracebacks, or "" if the text was cut before that line.
func pythonException(text string) string {
	frames := text[strings.LastIndex(text, pythonTraceback)+len(pythonTraceback):]
	for line := range strings.Lines(frames) {
		line = strings.TrimRight(line, "\r\n")
		if line != "" && line[0] != ' ' && line != "…" {
			return line
		}
	}
	return ""
}

// keepLastError is called when a message fails with a text. It attaches the text if that is more
// than one short line, and otherwise removes the text of an earlier failure.
func keepLastError(s *State, gen *generation, e store.Entry, a *attempt) {
	const class = attachment.LastError
	detach(s, gen, e, class)
	if !a.hasWholeReport() || !a.report.isLong {
		return
	}
	v, value := gen.vhost, attachment.Value{Value: a.text}
	table := &v.attachments[class]
	missingBytes := value.MemoryBytes() - attachmentRoom(s, v, class, lastErrorLimit())
	if missingBytes > table.MemoryBytes() {
		return
	}
	for keptBytes := table.MemoryBytes() - missingBytes; table.MemoryBytes() > keptBytes; {
		s.env.Work += workAttachment
		setReferences(s, v, class, table.Oldest(), 0)
	}
	attach(s, gen, e, class, value)
}

// LastError returns the whole text of the last error that was reported for the message, or "" if
// the failure's reason says it all or newer errors have displaced it.
func (m *MessageView) LastError() string {
	const class = attachment.LastError
	return m.vhost.attachments[class].Get(attachmentNumber(m.state, m.Entry, class)).Value
}
