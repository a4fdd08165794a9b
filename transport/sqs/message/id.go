package message

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"strings"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/content"
)

// ID is a MessageId in its binary form, which is a UUID.
type ID [16]byte

// NewID returns a random ID.
func NewID() (id ID) {
	_, _ = rand.Read(id[:]) // rand.Read never fails.
	return id.asVersion4()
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

// idOf derives an ID from the place of a message in the log, so that every node finds the same one.
// A rebuilt or restored cluster reuses log positions, and workers remember IDs in order to skip
// duplicates. The hash therefore includes the time. It omits the time if version 0.4 may already
// have returned the message's ID, so that the ID does not change.
func idOf(lease *fsm.Lease) ID {
	place := binary.BigEndian.AppendUint64(nil, lease.Origin.Index)
	place = binary.BigEndian.AppendUint32(place, lease.Origin.Ordinal)
	if lease.SinceLevel5 {
		place = binary.BigEndian.AppendUint64(place, uint64(lease.SentMillis))
	}
	sum := sha256.Sum256(place)
	return ID(sum[:len(ID{})]).asVersion4()
}

// isUUID reports whether text has the form that ID.String returns.
func isUUID(text string) bool {
	var id ID
	digits := strings.ReplaceAll(text, "-", "")
	if len(digits) != hex.EncodedLen(len(id)) {
		return false
	}
	_, err := hex.Decode(id[:], []byte(digits))
	return err == nil && id.String() == text
}

func (id ID) asVersion4() ID {
	id[6], id[8] = id[6]&0x0f|0x40, id[8]&0x3f|0x80
	return id
}

// String returns the usual text form of a UUID.
func (id ID) String() string {
	text := hex.AppendEncode(make([]byte, 0, 36), id[:4])
	for _, group := range [...][]byte{id[4:6], id[6:8], id[8:10], id[10:]} {
		text = hex.AppendEncode(append(text, '-'), group)
	}
	return string(text)
}
