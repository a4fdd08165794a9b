package importer

import (
	"errors"
	"fmt"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// idleTimeout is how long the source may send nothing before a request ends with fewer messages
// than it asked for.
const idleTimeout = 2 * time.Second

// sourceReader receives batches of messages from one queue of the source broker.
type sourceReader struct {
	conn   *connection
	ch     *amqp.Channel // transactional, so that a batch is acknowledged as a whole
	closed chan *amqp.Error
	queue  *sourceQueue
	// arguments are those of each consumer.
	arguments amqp.Table

	requests   int
	wanted     int                  // messages that the current request still lacks
	bodyBytes  int                  // received for the current request
	paused     bool                 // the socket is not being read
	consumer   string               // the tag of the active consumer, if any
	deliveries <-chan amqp.Delivery // nil if the queue is read with basic.get
}

func openSourceReader(conn *connection, q *sourceQueue) (*sourceReader, error) {
	ch, err := conn.Channel()
	if err != nil {
		return nil, err
	}
	return &sourceReader{conn: conn, ch: ch, closed: ch.NotifyClose(make(chan *amqp.Error, 1)), queue: q}, ch.Tx()
}

// close returns all unacknowledged messages to the queue.
func (r *sourceReader) close() {
	r.setPaused(false)
	_ = r.ch.Close() // an error means that it is already closed
}

func (r *sourceReader) state() (amqp.Queue, error) {
	return r.ch.QueueDeclarePassive(r.queue.Name, true, false, false, false, nil)
}

// request asks for at most n messages, which next returns.
func (r *sourceReader) request(n int) (err error) {
	r.wanted, r.bodyBytes = n, 0
	if r.queue.AutoDelete {
		return nil // canceling a consumer would delete the queue, so next uses basic.get
	}
	if err := r.ch.Qos(n, 0, false); err != nil {
		return err
	}
	r.requests++
	r.consumer = fmt.Sprint("import-", r.requests)
	r.deliveries, err = r.ch.Consume(r.queue.Name, r.consumer, false, false, false, false, r.arguments)
	return err
}

// next returns the next message of the request, or nil at its end. If the messages turn out to be
// large, it pauses the socket, so that the rest stay at the source until the caller asks for them.
func (r *sourceReader) next() (*amqp.Delivery, error) {
	if r.deliveries == nil {
		return r.get()
	}
	for r.consumer != "" && r.wanted > 0 {
		received, wait := r.conn.socket.received.Load(), idleTimeout
		if r.paused {
			wait = time.Millisecond // only for a message that was read before the pause
		}
		select {
		case d, open := <-r.deliveries:
			if !open {
				return nil, amqp.ErrClosed
			}
			r.wanted, r.bodyBytes = r.wanted-1, r.bodyBytes+len(d.Body)
			r.setPaused(r.wanted > 0 && r.bodyBytes > batchBytes)
			return &d, nil
		case <-time.After(wait):
			// End the request if the source was idle. If bytes were received, a large message is
			// still arriving.
			if !r.paused && r.conn.socket.received.Load() == received {
				r.wanted = 0
			}
			r.setPaused(false)
		}
	}
	if r.consumer != "" {
		if err := r.ch.Cancel(r.consumer, false); err != nil {
			return nil, err
		}
		r.consumer = ""
	}
	if d, open := <-r.deliveries; open { // it was sent before the cancellation
		return &d, nil
	}
	return nil, nil
}

func (r *sourceReader) get() (*amqp.Delivery, error) {
	if r.wanted == 0 {
		return nil, nil
	}
	r.wanted--
	d, found, err := r.ch.Get(r.queue.Name, false)
	if !found || err != nil {
		return nil, err
	}
	return &d, nil
}

func (r *sourceReader) setPaused(paused bool) {
	switch {
	case paused && !r.paused:
		r.conn.socket.paused.Lock()
	case !paused && r.paused:
		r.conn.socket.paused.Unlock()
	}
	r.paused = paused
}

// acknowledge removes messages from the source atomically. It acks each tag separately, because the
// channel also has unacked messages that must stay.
func (r *sourceReader) acknowledge(tags ...uint64) error {
	for _, tag := range tags {
		if err := r.ch.Ack(tag, false); err != nil {
			return err
		}
	}
	return r.ch.TxCommit()
}

// putBack replaces a message with a copy at the end of its queue. It is for a message that the
// source would drop if it were requeued. The copy starts with a delivery count of zero.
func (r *sourceReader) putBack(d *amqp.Delivery) error {
	r.setPaused(false)
	ch, err := r.conn.Channel()
	if err != nil {
		return err
	}
	defer ch.Close()
	if err := ch.Confirm(false); err != nil {
		return err
	}
	p := copyOf(r.queue.Name, d, copyOptions{user: r.conn.user, deduplicates: r.queue.deduplicates()})
	confirm, err := ch.PublishWithDeferredConfirm("", r.queue.Name, false, false, p)
	if err != nil {
		return err
	}
	if !confirm.Wait() {
		return errors.New("the source did not confirm the copy")
	}
	return r.acknowledge(d.DeliveryTag)
}

// deliveryCount returns how many times the source reports that a message has been requeued.
func deliveryCount(d *amqp.Delivery) int {
	if !d.Redelivered {
		return 0 // any x-delivery-count header would come from the publisher
	}
	switch n := d.Headers["x-delivery-count"].(type) {
	case int64:
		return int(n)
	case int32:
		return int(n)
	}
	return 1
}
