package jobs

import (
	"strings"

	"github.com/triagemq/triagemq/fsm/job"
)

const (
	// ShortTextBytesMax limits the summary of an error, and a result in a list of jobs.
	ShortTextBytesMax = 1 << 10
	// longTextsBytesMax limits the total size of the longer texts in the events of one search.
	longTextsBytesMax = 1 << 20
)

// SplitError returns the first line of a worker's error as its summary, and the other lines as its
// stack trace. If the first line is too long for a summary, the stack trace repeats it in full.
func SplitError(text string) (summary, stackTrace string) {
	text = strings.TrimLeft(text, "\r\n")
	line, rest, _ := strings.Cut(text, "\n")
	summary, isCut := Shorten(strings.TrimSuffix(line, "\r"))
	if isCut {
		rest = text
	}
	return summary, strings.Trim(rest, "\r\n")
}

// Shorten cuts a text to ShortTextBytesMax, and reports whether it was longer. A text that has been
// cut ends with an ellipsis, and shares no memory with the original.
func Shorten(text string) (short string, isCut bool) {
	const ellipsis = "…"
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
		if short, isCut := Shorten(oldest.Text); isCut {
			b.usedBytes -= len(oldest.Text)
			oldest.Text = short
			oldest.Flags |= job.TextCut
		}
	}
	return events
}
