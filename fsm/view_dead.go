package fsm

import (
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/route"
)

// Applications use dead-lettering for three things: to set a failed job aside, to delay a job, and
// to retry it after a pause. The broker writes the same headers for all of them. This file decides
// which messages are dead, which means that they wait for a person. Only views use this file,
// except that batches depend on isDeadLetterQueueName. Changing that function therefore needs a new
// feature level.

// IsReplayable reports whether a replay accepts the message, because this cluster dead-lettered it
// or import-from imported it as a dead letter.
func (m *MessageView) IsReplayable() bool {
	return m.DeadLetter || isImportedDeadLetter(m.headers(), m.Queue)
}

// IsDead reports whether the message is a dead letter that waits for a person. A job is not dead if
// a consumer has it, if it waits for its time, if it has come out of a delay queue, or if it is
// back in the queue where it failed.
func (m *MessageView) IsDead() bool {
	switch {
	case m.Held || m.Delayed || !m.IsReplayable():
		return false
	case m.Queue == DeadQueue:
		return true
	case m.Home() == m.Queue || m.Forecast().Waiting:
		return false
	}
	headers := m.headers()
	queue, reason := lastDeath(headers)
	if reason != reasonExpired {
		return queue != m.Queue
	}
	from := m.vhost.queues[queue]
	switch {
	case from.delayQueueSetting() != nil:
		return from.delayQueueSetting() == false
	case m.source.keepsDeadLetters():
		return true
	}
	// The message expired. The queue where it did so was a delay queue unless it had workers, and
	// frameworks let their delay queues expire too. Operators also use basic.get to look at
	// messages, so that counts for less than a consumer.
	if from != nil && (from.hadConsumer || from.hadGet && !m.source.hadConsumer) {
		return true
	}
	// A job that has failed and is now where nobody takes it has been parked.
	return !m.source.hadConsumer && !m.source.hadGet && lastFailedIn(headers) != ""
}

// lastDeath returns the queue and the reason of the most recent entry in x-death. headers is the
// encoded table.
func lastDeath(headers []byte) (queue, reason string) {
	if reason = findText(headers, headerLastDeath+"reason"); reason != "" {
		return findText(headers, headerLastDeath+"queue"), reason
	}
	// RabbitMQ sets those headers only since version 3.13.
	deaths, _ := content.Find(headers, headerDeath)
	last, _ := deaths.FirstTable()
	return findText(last, "queue"), findText(last, "reason")
}

// DeathReason returns why a dead letter was dead-lettered, as in x-death. If its last step was to
// expire in another queue than the one where it failed, as a job in a retry loop does, the result
// is the reason for which it left the queue where it failed.
func (m *MessageView) DeathReason() string {
	headers := m.headers()
	queue, reason := lastDeath(headers)
	if reason != reasonExpired {
		return reason
	}
	if home := m.Home(); home != queue {
		for _, death := range deathsIn(headers) {
			if textField(death, "queue") == home {
				return textField(death, "reason")
			}
		}
	}
	return reason
}

// deathsIn returns the entries of x-death, newest first. headers is the encoded table.
func deathsIn(headers []byte) (deaths []content.Table) {
	value, _ := content.Find(headers, headerDeath)
	entries, _ := value.Decode().(content.Array)
	for _, entry := range entries {
		if death, ok := entry.(content.Table); ok {
			deaths = append(deaths, death)
		}
	}
	return deaths
}

// QueueContents summarizes a queue for callers that count its dead letters, so that they can tell
// when to count again.
type QueueContents struct {
	ObjectName
	Ready, Others int // Others are unacked or wait for a retry
	// HistoryIndex is the last log entry that added a message that may be a dead letter. It is 0 if
	// there was none since this replica was created or restored.
	HistoryIndex uint64
}

// QueueContents returns the summary of the queue with the given serial. ok is false if the queue
// is empty or does not exist.
func (s *State) QueueContents(serial uint64) (c QueueContents, ok bool) {
	q := s.targets[route.Dest(serial)].queue
	if q == nil || !q.holdsMessages() {
		return c, false
	}
	c = QueueContents{ObjectName: ObjectName{VHost: q.vhost.name, Name: q.name, Serial: q.serial}, Ready: q.ready(), Others: q.unacked() + q.delayed()}
	for _, gen := range q.generations {
		c.HistoryIndex = max(c.HistoryIndex, gen.historyIndex)
	}
	return c, true
}
