package jobs

import (
	"strings"
	"unicode/utf8"

	"github.com/triagemq/triagemq/broker/browse"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/job"
)

const (
	// ShortTextBytesMax limits a result in a list of jobs.
	ShortTextBytesMax = 1 << 10
	// longTextsBytesMax limits the total size of the longer texts in the events of one search.
	longTextsBytesMax = 1 << 20

	ellipsis = "…"
)

// SplitError splits a worker's error into its summary and its stack trace. The summary is usually
// the first line, and the stack trace has the other lines. Otherwise, as for a traceback from
// Python, the stack trace is the whole text.
func SplitError(text string) (summary, stackTrace string) {
	summary = fsm.ErrorSummary(text)
	text = strings.TrimLeft(text, " \t\r\n")
	first, rest, _ := strings.Cut(text, "\n")
	if strings.TrimSuffix(first, "\r") == summary {
		text = rest
	}
	return summary, strings.Trim(text, "\r\n")
}

// LastErrorOf returns the last error of a queued job with its stack trace, which the replica has
// even without job records. It returns "" if the error has no more than its summary.
func LastErrorOf(m *fsm.MessageView) (text string, isCut bool) {
	text = m.LastError()
	if text == "" || fsm.ErrorSummary(text) != fsm.ErrorSummary(browse.FailureOf(m)) {
		return "", false // A later attempt may have failed without a report.
	}
	return text, len(text) > command.LongReportBytesMax-utf8.UTFMax && strings.HasSuffix(text, ellipsis)
}

// addStackTrace replaces the beginning of a queued job's last error with the whole text.
func (j *Job) addStackTrace(m *fsm.MessageView) {
	text, isCut := LastErrorOf(m)
	if text == "" {
		return
	}
	last := len(j.remembered) - 1
	// The replica remembers only the beginning of a failure's reason.
	if last >= 0 && strings.HasPrefix(j.Error, strings.TrimSuffix(j.remembered[last].Text, ellipsis)) {
		j.remembered[last].Text, j.remembered[last].TextCut = text, isCut
	}
	j.Error, j.ErrorCut = text, isCut // Job.finish splits it.
}

// Shorten cuts a text to ShortTextBytesMax, and reports whether it was longer. A text that has been
// cut ends with an ellipsis, and shares no memory with the original.
func Shorten(text string) (short string, isCut bool) {
	if len(text) <= ShortTextBytesMax {
		return text, false
	}
	return strings.ToValidUTF8(text[:ShortTextBytesMax-len(ellipsis)], "") + ellipsis, true
}

// textBudget bounds the memory that stack traces and long results take in a search. The newest
// events keep their whole texts. The zero value is ready to use.
type textBudget struct{ usedBytes int }

// add appends an event to those of one span, which a search reads oldest first. While the budget is
// exceeded, it cuts the oldest long texts of the span. Earlier spans are newer, and keep theirs.
// *uncut is the index of the first event that may have a long text, and starts at 0.
func (b *textBudget) add(events []Event, uncut *int, e Event) []Event {
	events = append(events, e)
	if len(e.Text) > ShortTextBytesMax {
		b.usedBytes += len(e.Text)
	}
	for ; b.usedBytes > longTextsBytesMax; *uncut++ {
		oldest := &events[*uncut]
		short, isCut := Shorten(oldest.Text)
		if !isCut {
			continue
		}
		if oldest.IsFailure() { // The summary may be at the end.
			short = strings.Clone(fsm.ErrorSummary(oldest.Text))
		}
		b.usedBytes -= len(oldest.Text)
		oldest.Text = short
		oldest.Flags |= job.TextCut
	}
	return events
}
