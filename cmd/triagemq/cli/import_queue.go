package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// Messages are moved in batches. Each takes four steps, of which the second is one transaction of this cluster:
//
//	take them there  →  publish them here, with a record of what they are  →  acknowledge them there  →  the next ones
//
// Wherever it breaks off, the next run reads the record: what comes again and is in it, is here. While a batch is on its way nothing else is consumed there, so that a message which is delivered for the
// first time cannot be in the record, however much it is like one that is.

const (
	batchMessages = 1000
	batchBytes    = 4 << 20 // about; a message may be larger
	idleBound     = 2 * time.Second
)

// pair is a connection to each broker, for one virtual host.
type pair struct {
	vhost       string
	there, here *amqp.Connection
}

func (p *pair) close() {
	for _, c := range []*amqp.Connection{p.there, p.here} {
		if c != nil {
			_ = c.CloseDeadline(time.Now().Add(time.Second)) // an error: it has ended
		}
	}
	*p = pair{}
}

// lockQueue is exclusive to the connection of an import: a second one would take the first one's messages for its own.
const lockQueue = journalPrefix + "lock"

// open makes the connections, unless they are there.
func (p *pair) open(ctx context.Context, m *migration, vhost string) (err error) {
	if p.here != nil && p.vhost == vhost && !p.here.IsClosed() && !p.there.IsClosed() {
		return nil
	}
	p.close()
	p.vhost = vhost
	if p.there, err = dial(ctx, m.from.amqp, vhost); err != nil {
		return fmt.Errorf("the other broker: %w", err)
	}
	var errs []error
	for _, address := range m.here {
		u, err := url.Parse(address)
		if err != nil {
			return err
		}
		if m.to.user != "" {
			u.User = url.UserPassword(m.to.user, m.to.password)
		}
		if u.User == nil {
			u.User = url.UserPassword(defaultLogin, defaultLogin)
		}
		u.Path = ""
		if p.here, err = dial(ctx, *u, vhost); err == nil {
			return p.lock()
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

func (p *pair) lock() error {
	ch, err := p.here.Channel()
	if err != nil {
		return err
	}
	if _, err := ch.QueueDeclare(lockQueue, false, false, true, false, nil); err != nil {
		return fmt.Errorf("another import runs into this virtual host, or has just ended: %w", err)
	}
	return ch.Close()
}

func dial(ctx context.Context, u url.URL, vhost string) (*amqp.Connection, error) {
	c, err := amqp.DialConfig(u.String(), amqp.Config{
		Vhost: vhost, Heartbeat: 10 * time.Second, Properties: amqp.Table{"connection_name": "triagemq import-from"},
		Dial: func(network, address string) (net.Conn, error) {
			d := net.Dialer{Timeout: 5 * time.Second}
			conn, err := d.DialContext(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return conn, conn.SetDeadline(time.Now().Add(10 * time.Second)) // for the handshake, which clears it
		},
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", u.Host, err)
	}
	return c, nil
}

var errWithheld = errors.New("its messages do not come: it is paused there, or consumers take them")

// isFinal tells errors that come again however often it is tried: the broker answered, and its answer is no.
func isFinal(err error) bool {
	if errors.Is(err, errWithheld) || errors.Is(err, errNoQueue) {
		return true
	}
	var e *amqp.Error
	if !errors.As(err, &e) || !e.Server {
		return false
	}
	switch e.Code {
	case amqp.AccessRefused, amqp.NotFound, amqp.PreconditionFailed, amqp.NotAllowed, amqp.NotImplemented:
		return true
	}
	return false
}

// whyClosed is the reason for which a broker has closed one of two channels, where err is no more than that it is closed.
func whyClosed(err error, there, here <-chan *amqp.Error) error {
	if !errors.Is(err, amqp.ErrClosed) {
		return err
	}
	var why *amqp.Error
	select {
	case why = <-there:
	case why = <-here:
	case <-time.After(time.Second):
	}
	if why == nil {
		return err
	}
	return why
}

// drain moves messages until the queue there has none that wait.
func (m *migration) drain(ctx context.Context, q *originQueue) (err error) {
	there, err := m.pair.there.Channel()
	if err != nil {
		return err
	}
	defer there.Close()
	var j *journal
	closed := there.NotifyClose(make(chan *amqp.Error, 1))
	defer func() {
		if j != nil {
			err = whyClosed(err, closed, j.closed)
		}
	}()
	for empty, again := 0, 0; ctx.Err() == nil; {
		state, err := there.QueueDeclarePassive(q.Name, true, false, false, false, nil) // which comes behind the last acknowledgement
		if err != nil {
			return err
		}
		if state.Messages == 0 {
			break
		}
		if empty == 3 && again == 0 {
			return errors.Join(errWithheld, j.remove())
		}
		if empty == 3 {
			return errWithheld // and what is in the record may still come
		}
		if j == nil {
			if j, err = openJournal(m.pair.here, q.Name); err != nil {
				return err
			}
			defer j.close()
			again = j.count // all that may come again is to be in the first batch
		}
		batch, err := take(ctx, there, q.Name, min(state.Messages, q.batch()+again))
		if err != nil {
			return err
		}
		if len(batch) == 0 {
			empty++
			continue
		}
		again = 0
		fresh := j.sift(batch)
		err = j.commit(q.Name, fresh)
		if errors.Is(err, errNoQueue) {
			return errors.Join(err, j.remove())
		}
		if err != nil {
			return err
		}
		if err := there.Ack(batch[len(batch)-1].DeliveryTag, true); err != nil {
			return err
		}
		m.moved, m.known, empty = m.moved+len(fresh), m.known+len(batch)-len(fresh), 0
		m.progress.show(m.moved+m.known, m.moved+m.known+state.Messages-len(batch)+m.later)
	}
	if j == nil || ctx.Err() != nil {
		return ctx.Err()
	}
	return j.remove()
}

// batch is how many messages are taken at a time.
func (q *originQueue) batch() int {
	if q.Ready == 0 || q.Bytes == 0 {
		return batchMessages
	}
	return max(min(batchMessages, batchBytes/max(q.Bytes/q.Ready, 1)), 1)
}

// take consumes up to n messages, and no more than that.
func take(ctx context.Context, ch *amqp.Channel, queue string, n int) (batch []amqp.Delivery, err error) {
	if err := ch.Qos(n, 0, false); err != nil {
		return nil, err
	}
	const tag = "import"
	deliveries, err := ch.Consume(queue, tag, false, false, false, false, nil)
	if err != nil {
		return nil, err
	}
	idle := time.NewTimer(idleBound)
	defer idle.Stop()
	for waiting := true; waiting && len(batch) < n; {
		select {
		case d, more := <-deliveries:
			if !more {
				return nil, amqp.ErrClosed
			}
			batch = append(batch, d)
			idle.Reset(idleBound)
		case <-idle.C:
			waiting = false
		case <-ctx.Done():
			return nil, ctx.Err() // they go back with the channel
		}
	}
	if err := ch.Cancel(tag, false); err != nil {
		return nil, err
	}
	for d := range deliveries {
		batch = append(batch, d)
	}
	return batch, nil
}

// headerImported has what a message loses that goes straight to its queue: exchange, routing key and user.
const headerImported = "x-imported"

// republished is a message as it was published, but straight to its queue.
func republished(queue string, d *amqp.Delivery) amqp.Publishing {
	headers := maps.Clone(d.Headers)
	for _, name := range ofOneSending {
		delete(headers, name)
	}
	if d.Exchange != "" || d.RoutingKey != queue || d.UserId != "" {
		if headers == nil {
			headers = amqp.Table{}
		}
		if _, again := headers[headerImported]; !again {
			headers[headerImported] = amqp.Table{"exchange": d.Exchange, "routing_key": d.RoutingKey, "user_id": d.UserId}
		}
	}
	return amqp.Publishing{
		Headers: headers, ContentType: d.ContentType, ContentEncoding: d.ContentEncoding, DeliveryMode: d.DeliveryMode, Priority: d.Priority, CorrelationId: d.CorrelationId, ReplyTo: d.ReplyTo,
		Expiration: d.Expiration, MessageId: d.MessageId, Timestamp: d.Timestamp, Type: d.Type, AppId: d.AppId, Body: d.Body,
	}
}
