package fsm

import (
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// A replay returns a dead letter to the queue where it failed, and an undo follows the x-moved
// header. Both read headers, which a publisher could forge to have an operator send its message to
// a queue that it may not write to. From feature level 4 on, these rules prevent that:
//
//   - x-death counts only if the broker dead-lettered the message (fromDeadLetter) or the message
//     has x-imported, which import-from sets.
//   - A publish that has both keeps x-imported only if it comes from an administrator.
//   - A publish never keeps x-moved.
//   - An edit cannot set any of these headers.

const (
	headerFirstDeathQueue  = headerFirstDeath + "queue"
	headerFirstDeathReason = headerFirstDeath + "reason"
)

// withoutForgedHeaders returns the properties of a publish without the headers that the session's
// user may not set.
func (s *State) withoutForgedHeaders(ses *session, properties []byte) []byte {
	if s.env.Level < feature.Level4 {
		return properties
	}
	p, err := content.DecodeProperties(properties)
	if err != nil {
		return properties // unreachable, because the properties were validated
	}
	p.Headers = p.Headers.Without(headerMoved)
	if _, died := p.Headers.Get(headerFirstDeathQueue); died && !ses.HasTag("administrator") {
		p.Headers = p.Headers.Without(content.HeaderImported)
	}
	return p.Append(nil)
}

// withOriginalHistory returns the properties of an edited copy, with the original's values for the
// headers that direct a replay or an undo. The editor may remove such a header but not set it.
func (s *State) withOriginalHistory(edited, original []byte) []byte {
	if s.env.Level < feature.Level4 {
		return edited
	}
	p, err := content.DecodeProperties(edited)
	if err != nil {
		return edited // The caller rejects them.
	}
	old, _ := content.DecodeProperties(original)
	var headers content.Table
	for _, f := range p.Headers {
		kept := true
		if IsHistoryHeader(f.Name) {
			f.Value, kept = old.Headers.Get(f.Name)
		}
		if kept {
			headers = append(headers, f)
		}
	}
	p.Headers = headers
	return p.Append(nil)
}

// isImportedDeadLetter reports whether the import-from command imported a message as a dead letter
// that failed in a queue other than the given one, where it is now. headers is the encoded table.
func isImportedDeadLetter(headers []byte, queue string) bool {
	if _, imported := content.Find(headers, content.HeaderImported); !imported {
		return false
	}
	first := findText(headers, headerFirstDeathQueue)
	return first != "" && first != queue
}

// replayTarget returns the name of the queue to which a replay sends m, which is now in the queue
// from. ok is false if the message is not a dead letter.
func (s *State) replayTarget(from *queue, m *movedMessage, p *content.Properties) (home string, ok bool) {
	dead := m.flags&fromDeadLetter != 0
	if s.env.Level < feature.Level4 {
		value, _ := p.Headers.Get(headerFirstDeathQueue)
		home, _ = value.(string)
		return home, dead || home != "" && home != from.name
	}
	headers := p.Headers.Append(nil)
	return from.vhost.replayQueue(headers), dead || isImportedDeadLetter(headers, from.name)
}

// replayQueue returns the name of the queue where a dead letter failed. headers is the encoded
// table.
//
// That is often not the queue where it was first dead-lettered, because frameworks delay a job by
// letting it expire in a queue that dead-letters to the work queue. The result is therefore the
// first queue whose consumer failed on the message. Without one, it is the first queue that
// overflowed or that a client has taken messages from, and otherwise the first that still exists.
func (v *vhost) replayQueue(headers []byte) string {
	first := findText(headers, headerFirstDeathQueue)
	if reason := findText(headers, headerFirstDeathReason); isFailure(reason) {
		return first
	}
	value, _ := content.Find(headers, headerDeath)
	deaths, _ := value.Decode().(content.Array)
	home, found := first, false
	for _, value := range slices.Backward(deaths) {
		death, _ := value.(content.Table)
		name, reason := textField(death, "queue"), textField(death, "reason")
		if isFailure(reason) {
			return name
		}
		switch q := v.queues[name]; {
		case found:
		case reason == reasonMaxLen || q != nil && (q.hadConsumer || q.hadGet):
			home, found = name, true
		case q != nil && v.queues[home] == nil:
			home = name
		}
	}
	return home
}

// isFailure reports whether a reason in x-death means that a consumer failed on the message.
func isFailure(reason string) bool { return reason == reasonRejected || reason == reasonDeliveryLimit }

// restoreRoute gives a dead letter the exchange and the routing key with which it arrived in the
// given queue, because consumers may depend on them.
func (m *movedMessage) restoreRoute(headers content.Table, queue string) {
	v, _ := headers.Get(headerDeath)
	deaths, _ := v.(content.Array)
	for _, v := range slices.Backward(deaths) {
		death, _ := v.(content.Table)
		if in, _ := death.Get("queue"); in != queue {
			continue
		}
		exchange, _ := death.Get("exchange")
		value, _ := death.Get("routing-keys")
		keys, _ := value.(content.Array)
		if name, ok := exchange.(string); ok && len(keys) > 0 {
			if key, ok := keys[0].(string); ok {
				m.reroute(name, key)
			}
		}
		return
	}
}

// reroute sets the exchange and the routing key, unless they are too long to be real.
func (m *movedMessage) reroute(exchange, key string) {
	if max(len(exchange), len(key)) <= command.ShortStringBytesMax {
		m.content.Exchange, m.content.RoutingKey = []byte(exchange), []byte(key)
	}
}

// findText returns a text field of an encoded table, or "".
func findText(table []byte, name string) string {
	v, _ := content.Find(table, name)
	text, _ := v.Text()
	return string(text)
}

// textField returns a string field of a table, or "".
func textField(t content.Table, name string) string {
	v, _ := t.Get(name)
	text, _ := v.(string)
	return text
}
