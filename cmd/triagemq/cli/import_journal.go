package cli

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"regexp"

	amqp "github.com/rabbitmq/amqp091-go"
)

// journalPrefix begins the names of the queues that an import keeps while it works.
const journalPrefix = "import-from."

// recordType is the content type of a record. Records of version 0.3 and earlier have none.
const recordType = "application/json"

func journalName(queue string) string {
	return fmt.Sprintf("%s%.12x", journalPrefix, sha256.Sum256([]byte(queue)))
}

// journal publishes messages to a target queue. It keeps an importRecord as the only message of a
// queue of its own, and replaces it in the same transaction.
type journal struct {
	m            *migration
	vhost, queue string // of the messages
	name         string // of the journal's own queue

	ch       *amqp.Channel // nil after a failure
	closed   chan *amqp.Error
	returned chan amqp.Return

	loaded    bool
	tag       uint64 // of the record's delivery; 0 if there is no record
	stored    []byte // the record
	attempted []byte // the record of a commit whose outcome is not known
}

var (
	errNoQueue        = finalError{errors.New("this cluster has no queue of that name: import the definitions too, or declare it")}
	errJournalChanged = finalError{errors.New("the record of this import was changed or removed while the import was running")}
)

// open connects, unless it is connected, and reads the record. committed reports that the last
// commit took effect although it returned an error.
func (j *journal) open(ctx context.Context) (committed bool, err error) {
	if j.ch != nil {
		return false, nil
	}
	if err := j.m.connectTarget(ctx, j.vhost); err != nil {
		return false, err
	}
	if j.ch, err = j.m.target.Channel(); err != nil {
		return false, err
	}
	defer j.closeAfter(&err)
	j.closed = j.ch.NotifyClose(make(chan *amqp.Error, 1))
	j.returned = j.ch.NotifyReturn(make(chan amqp.Return, batchMessages+1)) // a whole transaction
	if _, err := j.ch.QueueDeclare(j.name, true, false, false, false, nil); err != nil {
		return false, err
	}
	if err := j.ch.Tx(); err != nil {
		return false, err
	}
	record, err := j.read()
	if err != nil {
		return false, err
	}
	committed = j.attempted != nil && bytes.Equal(record, j.attempted)
	if j.loaded && !committed && !bytes.Equal(record, j.stored) {
		return false, errJournalChanged
	}
	j.loaded, j.stored, j.attempted = true, record, nil
	return committed, nil
}

// read takes the record, which the next commit acknowledges.
func (j *journal) read() ([]byte, error) {
	d, found, err := j.ch.Get(j.name, false)
	if j.tag = d.DeliveryTag; found && len(d.Body) > 0 && d.ContentType != recordType {
		return nil, finalError{fmt.Errorf("an earlier version of triagemq began to import it: finish with that version, "+
			"or delete the queue %s and accept up to %d duplicates", j.name, len(d.Body)/16)}
	}
	return d.Body, err
}

// record returns the stored record.
func (j *journal) record() (r importRecord, err error) {
	if len(j.stored) == 0 {
		return r, nil
	}
	if err := json.Unmarshal(j.stored, &r); err != nil {
		return r, finalError{fmt.Errorf("the record in the queue %s cannot be read: %w", j.name, err)}
	}
	return r, nil
}

// commit publishes messages and replaces the record, in one transaction. After an error, open
// reports whether it took effect.
func (j *journal) commit(messages []amqp.Publishing, r importRecord) (err error) {
	defer j.closeAfter(&err)
	before := j.stored
	for _, p := range messages {
		if err := j.ch.Publish("", j.queue, true, false, p); err != nil {
			return err
		}
	}
	record, err := json.Marshal(r)
	if err != nil {
		return err
	}
	if err := j.replace(record); err != nil {
		return err
	}
	if len(j.returned) > 0 { // the queue is gone, so the new record is wrong
		return errors.Join(errNoQueue, j.replace(before))
	}
	return nil
}

func (j *journal) replace(record []byte) error {
	p := amqp.Publishing{DeliveryMode: amqp.Persistent, ContentType: recordType, Body: record}
	if err := j.ch.Publish("", j.name, true, false, p); err != nil {
		return err
	}
	if j.tag != 0 {
		if err := j.ch.Ack(j.tag, false); err != nil {
			return err
		}
	}
	j.attempted = record
	if err := j.ch.TxCommit(); err != nil {
		return err
	}
	stored, err := j.read()
	if err != nil {
		return err
	}
	if !bytes.Equal(stored, record) {
		return errJournalChanged
	}
	j.stored, j.attempted = record, nil
	return nil
}

// exempt keeps policies for all queues from expiring or dropping the record, by giving the
// journal's queue a policy of its own that has no effect. It warns if that is not possible.
func (j *journal) exempt(ctx context.Context) error {
	q, err := j.m.targetQueue(ctx, j.vhost, j.name)
	if err != nil || !q.dropsMessages() {
		return err
	}
	policy, err := json.Marshal(map[string]any{
		"pattern": "^" + regexp.QuoteMeta(j.name) + "$", "apply-to": "queues", "priority": math.MaxInt32,
		"definition": map[string]string{"queue-mode": "default"},
	})
	if err != nil {
		return err
	}
	if err := j.m.to.exchange(ctx, http.MethodPut, apiPath("policies", j.vhost, j.name), policy, nil); err != nil && CodeOf(err) != Refused {
		return err
	}
	if q, err = j.m.targetQueue(ctx, j.vhost, j.name); err == nil && q.dropsMessages() {
		j.m.warn("A policy limits the queue %s, which holds the record of this import. "+
			"If the import is interrupted and the record is dropped, a batch may be copied twice.", j.name)
	}
	return err
}

// remove deletes the journal's queue, and its policy if it has one.
func (j *journal) remove(ctx context.Context) (err error) {
	defer j.closeAfter(&err)
	j.loaded = false // after an error the queue may or may not exist
	if _, err := j.ch.QueueDelete(j.name, false, false, false); err != nil {
		return err
	}
	// There is usually no such policy, and one that remains matches no queue.
	_ = j.m.to.exchange(context.WithoutCancel(ctx), http.MethodDelete, apiPath("policies", j.vhost, j.name), nil, nil)
	return nil
}

// closeAfter closes the channel if *err is set, and replaces *err by the broker's reason.
func (j *journal) closeAfter(err *error) {
	if *err != nil {
		*err = whyClosed(*err, j.closed)
		j.close()
	}
}

func (j *journal) close() {
	if j.ch != nil {
		_ = j.ch.Close() // an error means that it has ended
		j.ch = nil
	}
}
