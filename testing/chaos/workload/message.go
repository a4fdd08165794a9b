package workload

import (
	"bytes"
	"encoding/binary"
	"strconv"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/testing/chaos/history"
)

// message is a message to publish, together with its description for the history.
type message struct {
	client.Message
	value history.Value
}

// publishing converts the message for amqp091-go.
func (m *message) publishing() amqp.Publishing {
	p := amqp.Publishing{MessageId: m.ID, DeliveryMode: amqp.Persistent, Priority: m.Priority, Headers: amqp.Table(m.Headers), Body: m.Body}
	if m.Expiry > 0 {
		p.Expiration = strconv.FormatInt(m.Expiry.Milliseconds(), 10)
	}
	return p
}

// body returns the body of a message. It is derived from the ID, so that a consumer can detect a
// wrong body. Most bodies are small, and one in 64 is larger than 16 KiB.
func body(id, padBytes uint64) []byte {
	size := bodyBytes(id, padBytes)
	b := make([]byte, 0, size)
	for n := id; uint64(len(b)) < size; n++ {
		b = binary.BigEndian.AppendUint64(b, n*0x9e3779b97f4a7c15)
	}
	return b
}

// bodyBytes returns the length of a body, which is a multiple of 8.
func bodyBytes(id, padBytes uint64) uint64 {
	size := 16 + id*37%400 + padBytes
	if id%64 == 0 {
		size += 16 << 10
	}
	return (size + 7) &^ 7
}

// identify returns the message ID of a delivery. If the body is not the published one, it returns
// 0, which no message has.
func identify(d *amqp.Delivery, padBytes uint64) uint64 {
	id, err := strconv.ParseUint(d.MessageId, 10, 64)
	if err != nil || !bytes.Equal(d.Body, body(id, padBytes)) {
		return 0
	}
	return id
}

// deadLetterReason returns the latest dead-letter reason of a delivery, or "" if it has none.
func deadLetterReason(d *amqp.Delivery) string {
	deaths, _ := d.Headers["x-death"].([]any)
	if len(deaths) == 0 {
		return ""
	}
	last, _ := deaths[0].(amqp.Table)
	reason, _ := last["reason"].(string)
	return reason
}

// tokenOf returns the fencing token of a delivery, or 0 if it has none.
func tokenOf(d *amqp.Delivery) int64 {
	token, _ := d.Headers[fencingToken].(int64)
	return token
}
