package browse

import (
	"strings"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/content"
)

// Death is why a message is a dead letter. As part of a Filter, empty fields fit all.
type Death struct {
	Queue   string // where it failed, and where a replay sends it
	Reason  string // of the last time, as x-death spells it
	Failure string // what its consumer said the last time, with # for each number. In a Filter a part of it, where # is any number
}

// matches compares with the headers of a dead letter.
func (want *Death) matches(m *fsm.MessageView, headers []byte) bool {
	d := deathOf(m, headers)
	return (want.Queue == "" || want.Queue == d.Queue) && (want.Reason == "" || want.Reason == d.Reason) && (want.Failure == "" || says(textOf(headers, "x-failure-reason"), want.Failure))
}

// says tells whether a failure has a text in it, in which # stands for itself or for a number.
func says(failure, text string) bool {
	if !strings.Contains(text, "#") {
		return strings.Contains(failure, text)
	}
	for failure != "" {
		if beginsWith(failure, text) {
			return true
		}
		if text[0] == '#' && strings.Contains(digits, failure[:1]) {
			failure = strings.TrimLeft(failure, digits) // its other digits would fail in the same way
		} else {
			failure = failure[1:]
		}
	}
	return false
}

func beginsWith(failure, text string) bool {
	for i := range len(text) {
		switch {
		case failure == "":
			return false
		case failure[0] == text[i]:
			failure = failure[1:]
		case text[i] == '#' && strings.Contains(digits, failure[:1]):
			failure = strings.TrimLeft(failure, digits)
		default:
			return false
		}
	}
	return true
}

const digits = "0123456789"

// sinceMillis is when a message came to its queue, or for a dead letter when it died, if that was before: moving it, and undoing that, makes no new failure of it.
func sinceMillis(m *fsm.MessageView) int64 {
	if !IsDead(m) {
		return m.SinceMillis
	}
	headers := headersOf(m.Properties)
	deaths, _ := content.Find(headers, "x-death")
	last, _ := deaths.FirstTable()
	if count, ok := content.Find(last, "count"); ok {
		if n, _ := content.Integer(count.Decode()); n > 1 { // the time is that of the first
			return m.SinceMillis
		}
	}
	if died := diedMillis(headers); died > 0 {
		return min(m.SinceMillis, died+999)
	}
	return m.SinceMillis
}

func deathOf(m *fsm.MessageView, headers []byte) Death {
	d := Death{Queue: m.Home(), Reason: textOf(headers, "x-last-death-reason"), Failure: masked(textOf(headers, "x-failure-reason"))}
	if d.Reason == "" { // RabbitMQ has that header from 3.13 on
		deaths, _ := content.Find(headers, "x-death")
		last, _ := deaths.FirstTable()
		d.Reason = textOf(last, "reason")
	}
	return d
}

// IsDead reports whether a message is a dead letter that can be replayed.
func IsDead(m *fsm.MessageView) bool { return m.IsDead() }

func textOf(headers []byte, name string) string {
	v, _ := content.Find(headers, name)
	text, _ := v.Text()
	return string(text)
}

// masked writes # for every run of digits: "user 17 is unknown" and "user 4711 is unknown" are one failure, and what is new in each of a thousand messages is rarely why they failed.
func masked(text string) string {
	if !strings.ContainsAny(text, digits) {
		return text
	}
	var b strings.Builder
	inNumber := false
	for _, r := range text {
		isDigit := r >= '0' && r <= '9'
		switch {
		case !isDigit:
			b.WriteRune(r)
		case !inNumber:
			b.WriteByte('#')
		}
		inNumber = isDigit
	}
	return b.String()
}

// FailureOf is what is known of why a message failed last: by this node, or from the consumer that gave it up. "" is nothing.
func FailureOf(m *fsm.MessageView) string {
	if m.Failure != "" || !IsDead(m) {
		return m.Failure
	}
	return textOf(headersOf(m.Properties), "x-failure-reason")
}
