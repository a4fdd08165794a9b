package message

import (
	"crypto/rand"
	"encoding/hex"
	"strings"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/job"
)

// ID is a MessageId in its binary form, which is a UUID.
type ID [16]byte

// NewID returns a random ID.
func NewID() (id ID) {
	_, _ = rand.Read(id[:]) // rand.Read never fails.
	return ID(job.UUID(id).AsVersion4())
}

// keepsStoredID reports whether the stored message_id is also the MessageId. That holds only for a
// message that SendMessage has created. An AMQP publisher can repeat a message_id, and the copies
// of a notification can meet in a dead-letter queue. Clients use the MessageId as the ID of a batch
// entry, so two equal ones would make every delete of their batch fail.
func (m *Message) keepsStoredID(p *content.Properties) bool {
	// Version 0.4 did not mark the copies of a notification. They are alone in their queues until
	// they become dead letters, whose headers then name the topic.
	header, _ := p.Headers.Get("x-first-death-exchange")
	topic, _ := header.(string)
	return m.wasSent(p) && !m.Copy && topic == ""
}

// wasSent reports whether a message has the sender and the message_id that SQS and SNS give it.
func (m *Message) wasSent(p *content.Properties) bool {
	return m.SenderID != "" && isUUID(p.MessageID)
}

// idOf returns the ID of a message that does not keep its stored one.
func idOf(lease *fsm.Lease) ID {
	return ID(job.SQSIDOf(lease.Origin, lease.SentMillis, lease.SinceLevel5))
}

// isUUID reports whether text has the form that ID.String returns.
func isUUID(text string) bool {
	_, ok := ParseID(text)
	return ok
}

// ParseID is the inverse of ID.String.
func ParseID(text string) (id ID, ok bool) {
	digits := strings.ReplaceAll(text, "-", "")
	if len(digits) != hex.EncodedLen(len(id)) {
		return id, false
	}
	_, err := hex.Decode(id[:], []byte(digits))
	return id, err == nil && id.String() == text
}

// String returns the usual text form of a UUID.
func (id ID) String() string { return string(job.UUID(id).AppendTo(make([]byte, 0, 36))) }
