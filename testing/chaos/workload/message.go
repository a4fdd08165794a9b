package workload

import (
	"bytes"
	"encoding/binary"
	"strconv"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/testing/chaos/history"
)

// message is what is published, as the client of this project has it, and what the history says of it.
type message struct {
	client.Message
	value history.Value
}

// publishing is the message for the other client.
func (m *message) publishing() amqp.Publishing {
	p := amqp.Publishing{MessageId: m.ID, DeliveryMode: amqp.Persistent, Priority: m.Priority, Headers: amqp.Table(m.Headers), Body: m.Body}
	if m.Expiry > 0 {
		p.Expiration = strconv.FormatInt(m.Expiry.Milliseconds(), 10)
	}
	return p
}

// body follows from the id alone, so that a delivery tells whether it brings another message's. Most are small; some are as large as what applications send at times.
func body(id, padBytes uint64) []byte {
	size := bodyBytes(id, padBytes)
	b := make([]byte, 0, size)
	for n := id; uint64(len(b)) < size; n++ {
		b = binary.BigEndian.AppendUint64(b, n*0x9e3779b97f4a7c15)
	}
	return b
}

// bodyBytes is the length of a body, a multiple of 8.
func bodyBytes(id, padBytes uint64) uint64 {
	size := 16 + id*37%400 + padBytes
	if id%64 == 0 {
		size += 16 << 10
	}
	return (size + 7) &^ 7
}

// identify returns the id of a delivery; 0, which no message has, where the body is not the one that was published.
func identify(d *amqp.Delivery, padBytes uint64) uint64 {
	id, err := strconv.ParseUint(d.MessageId, 10, 64)
	if err != nil || !bytes.Equal(d.Body, body(id, padBytes)) {
		return 0
	}
	return id
}

// reasonOf is why a dead letter is one; "" for others.
func reasonOf(d *amqp.Delivery) string {
	deaths, _ := d.Headers["x-death"].([]any)
	if len(deaths) == 0 {
		return ""
	}
	last, _ := deaths[0].(amqp.Table)
	reason, _ := last["reason"].(string)
	return reason
}
