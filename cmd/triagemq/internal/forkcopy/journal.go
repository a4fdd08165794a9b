package forkcopy

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	amqp "github.com/rabbitmq/amqp091-go"
)

// journalPrefix and the old cluster's ID are the name of a journal.
const journalPrefix = "standby-copy."

// journal publishes the copies for one virtual host, and records how far each source has been
// copied. The records are the messages of a stream in the new cluster, and each is published in the
// transaction of the copies that it covers.
//
// Producer sequences would need no stream, but the broker forgets them after a day.
type journal struct {
	conn   *amqp.Connection
	name   string
	exists bool
	// earlier has the last record for each log that a run has read, by the serial of the source.
	earlier map[uint64][]journalRecord

	tx     *amqp.Channel // nil until it is needed, and after a failure
	closed chan *amqp.Error
}

// journalRecord says that all messages of a source up to a position have been dealt with, as the
// source was after a log entry.
type journalRecord struct {
	Name     string   `json:"name"` // only for operators
	Serial   uint64   `json:"serial"`
	Position position `json:"position"`
	// Term and Index identify that entry. They are 0 in the records of version 0.5, which prove
	// nothing, because that version skipped messages that the new cluster did not have.
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
}

// refusal is the error with which the new cluster has declined to do something.
type refusal struct{ reason string }

func (r *refusal) Error() string { return r.reason }

// asRefusal converts an error with which the broker has closed a channel.
func asRefusal(err error) error {
	e, ok := errors.AsType[*amqp.Error](err)
	if ok && e.Server && e.Recover {
		return &refusal{e.Reason}
	}
	return err
}

// withChannel calls f with a channel of its own.
func (j *journal) withChannel(f func(*amqp.Channel) error) error {
	ch, err := j.conn.Channel()
	if err != nil {
		return err
	}
	defer ch.Close()
	return asRefusal(f(ch))
}

// load reads the records of earlier runs.
func (j *journal) load() error {
	return j.withChannel(func(ch *amqp.Channel) error {
		q, err := ch.QueueDeclarePassive(j.name, true, false, false, false, nil)
		if e, ok := errors.AsType[*amqp.Error](err); ok && e.Code == amqp.NotFound {
			return nil
		}
		if err != nil {
			return err
		}
		j.exists = true
		return j.read(ch, q.Messages)
	})
}

func (j *journal) read(ch *amqp.Channel, records int) error {
	const prefetch = 1000
	if err := ch.Qos(prefetch, 0, false); err != nil {
		return err
	}
	deliveries, err := ch.Consume(j.name, "", false, false, false, false, amqp.Table{"x-stream-offset": "first"})
	if err != nil {
		return err
	}
	for offset := range int64(records) {
		d, ok := <-deliveries
		if !ok {
			return fmt.Errorf("cannot read the stream %s: %w", j.name, amqp.ErrClosed)
		}
		var r journalRecord
		if d.Headers["x-stream-offset"] != offset || json.Unmarshal(d.Body, &r) != nil {
			return &refusal{fmt.Sprintf("the stream %s, which records what has been copied, was changed; "+
				"delete it to copy everything again", j.name)}
		}
		j.remember(r)
		if err := d.Ack(false); err != nil {
			return err
		}
	}
	return nil
}

// remember keeps a record in place of those that it extends.
func (j *journal) remember(r journalRecord) {
	others := slices.DeleteFunc(j.earlier[r.Serial], func(old journalRecord) bool {
		return old.Term == r.Term && old.Index == r.Index && r.Position.after(old.Position)
	})
	j.earlier[r.Serial] = append(others, r)
}

// commit publishes copies and their record, atomically. Nothing has been published if the error is
// a *refusal. After any other error, only load can tell.
func (j *journal) commit(batch []publication, r journalRecord) error {
	if err := j.begin(); err != nil {
		return err
	}
	err := j.send(batch, r)
	if err == nil {
		return nil
	}
	_ = j.tx.Close() // This also ensures that closed is ready.
	j.tx = nil
	if why := <-j.closed; why != nil {
		return asRefusal(why)
	}
	return err
}

func (j *journal) send(batch []publication, r journalRecord) error {
	for _, p := range batch {
		if err := j.tx.Publish(p.exchange, p.key, false, false, p.Publishing); err != nil {
			return err
		}
	}
	body, err := json.Marshal(r)
	if err != nil {
		return err
	}
	record := amqp.Publishing{ContentType: "application/json", DeliveryMode: amqp.Persistent, Body: body}
	if err := j.tx.Publish("", j.name, false, false, record); err != nil {
		return err
	}
	return j.tx.TxCommit()
}

// begin creates the stream and opens the transactional channel, if necessary.
func (j *journal) begin() error {
	if j.tx != nil {
		return nil
	}
	ch, err := j.conn.Channel()
	if err != nil {
		return err
	}
	j.closed = ch.NotifyClose(make(chan *amqp.Error, 1))
	if !j.exists {
		_, err = ch.QueueDeclare(j.name, true, false, false, false, amqp.Table{"x-queue-type": "stream"})
	}
	if err != nil {
		return asRefusal(err)
	}
	j.tx, j.exists = ch, true
	return ch.Tx()
}
