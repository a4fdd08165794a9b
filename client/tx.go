package client

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/triagemq/triagemq/client/internal/link"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/transport/wire"
)

// Tx collects the messages of a transaction. See [Client.Tx].
type Tx struct {
	client   *Client
	messages []encodedMessage
}

// txProducer assigns sequence numbers to the messages of Client.Tx, so that a commit whose reply
// was lost can be repeated without creating duplicates.
type txProducer struct {
	id           string
	lastSequence atomic.Uint64
}

// encodedMessage is a message that is ready to be sent in a transaction or as a request.
type encodedMessage struct {
	message    outgoing
	id         string
	properties []byte
}

// size approximates what the broker counts against its transaction limit.
func (e *encodedMessage) size() int {
	const overhead = 64
	return overhead + len(e.message.Exchange) + len(e.message.Key) + len(e.properties) + len(e.message.Body)
}

func hasUniqueKey(e encodedMessage) bool {
	found, _ := content.Scan(e.properties) // This client has encoded them.
	_, has := content.Find(found.Headers, content.HeaderUniqueKey)
	return has
}

// Publish adds messages to the transaction. They are sent when the transaction commits.
func (tx *Tx) Publish(ctx context.Context, messages ...Message) error {
	for _, m := range messages {
		sequenceHeaders := content.Table{
			{Name: headerProducer, Value: tx.client.txProducer.id}, {Name: headerSequence, Value: int64(tx.client.txProducer.lastSequence.Add(1))},
		}
		o, err := tx.client.encodeMessage(ctx, m, sequenceHeaders)
		if err != nil {
			return err
		}
		tx.messages = append(tx.messages, o)
	}
	return nil
}

// Tx publishes several messages atomically: either all of them are enqueued or none is. It calls
// collect once, and commits if collect returns nil. Otherwise it returns the error from collect.
// Errors from the commit have the same meaning as for [Publisher.Publish].
//
// With RabbitMQ, a transaction is atomic only if all its messages go to the same queue. If one
// message is unroutable, RabbitMQ still enqueues the others, and Tx returns [ErrUnroutable].
//
// To acknowledge a delivery in the same transaction, use [Delivery.Publish].
func (c *Client) Tx(ctx context.Context, collect func(tx *Tx) error) error {
	tx := &Tx{client: c}
	if err := collect(tx); err != nil {
		return err
	}
	if len(tx.messages) == 0 {
		return nil
	}
	for maybeReceived := false; ; { // true once any attempt has sent the commit
		conn, err := c.publishConn.awaitUnlessRefused(ctx)
		if err != nil && maybeReceived {
			// Do not wrap err. A refused login must not look like a refused transaction.
			return fmt.Errorf("client: %w: %v", ErrUnknownOutcome, err)
		}
		if err != nil {
			return err
		}
		sent, err := tx.commit(ctx, conn)
		if maybeReceived && errors.Is(err, ErrRefused) {
			return unknownOutcome(err)
		}
		maybeReceived = maybeReceived || sent
		switch {
		case err == nil || errors.Is(err, ErrRefused):
			return err
		case maybeReceived && (ctx.Err() != nil || !conn.Server.Has(capabilitySequences)):
			return unknownOutcome(err)
		case ctx.Err() != nil:
			return c.publishConn.withConnectError(fmt.Errorf("client: transaction not sent: %w", err))
		}
		// The connection may still be open but out of channels, so back off.
		sleep(ctx, c.conf.Reconnect.delay(1))
	}
}

// commit sends the transaction on a new channel. If sent is true, the broker may have committed it.
func (tx *Tx) commit(ctx context.Context, conn *connection) (sent bool, err error) {
	for i := range tx.messages {
		if err := conn.checkSupport(&tx.messages[i].message); err != nil {
			return false, err
		}
	}
	returned := &returnEvents{}
	ch, err := conn.Open(ctx, returned)
	if err != nil {
		return false, asRefusal(err)
	}
	defer func() {
		closeCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
		defer cancel()
		_ = ch.Close(closeCtx) // fails only if the channel has ended already
	}()
	if err := ch.Call(ctx, &wire.TxSelect{}, &wire.TxSelectOk{}); err != nil {
		return false, asRefusal(err)
	}
	frames := func(dst []byte, channel uint16, frameMax uint32) []byte {
		return appendPublishes(dst, channel, frameMax, tx.messages)
	}
	if err := ch.CallAfter(ctx, frames, &wire.TxCommit{}, &wire.TxCommitOk{}); err != nil {
		return true, asRefusal(err)
	}
	return true, returned.err()
}

// encodeMessage prepares and encodes a message that is not sent through a Publisher. extraHeaders
// holds its sequence headers, if any. The caller calls checkSupport on the connection that
// sends the message.
func (c *Client) encodeMessage(ctx context.Context, m Message, extraHeaders content.Table) (encodedMessage, error) {
	if m.Sequence != 0 {
		return encodedMessage{}, errSequence
	}
	m.ID = cmp.Or(m.ID, rand.Text())
	var pub publication
	err := c.prepare(ctx, m, &pub)
	pub.finish(err) // the OnPublish hooks get this result, not that of the commit
	if err != nil {
		return encodedMessage{}, err
	}
	if !pub.due.IsZero() {
		extraHeaders = append(extraHeaders, content.Field{Name: headerDelay, Value: delayUntil(pub.due)})
	}
	if len(extraHeaders) > 0 {
		pub.properties.Has |= content.HasHeaders
		pub.properties.Headers = append(pub.properties.Headers, extraHeaders...)
	}
	return encodedMessage{pub.message, m.ID, pub.properties.Append(nil)}, nil
}

// delayUntil returns the value of the x-delay header in milliseconds. It rounds up, so that the
// message is never early, and is at least 1.
func delayUntil(due time.Time) int64 {
	return max((time.Until(due) + time.Millisecond - 1).Milliseconds(), 1)
}

func appendPublishes(dst []byte, channel uint16, frameMax uint32, messages []encodedMessage) []byte {
	for _, o := range messages {
		m := wire.BasicPublish{Exchange: []byte(o.message.Exchange), RoutingKey: []byte(o.message.Key), Mandatory: !o.message.Optional}
		dst = wire.AppendContent(m.AppendFrame(dst, channel), channel, frameMax, o.properties, o.message.Body)
	}
	return dst
}

// returnEvents is a link.Events that collects the unroutable messages of one transaction. The
// broker returns them before it replies to the commit.
type returnEvents struct {
	noEvents
	mu   sync.Mutex // guards errs
	errs []error
}

// Returned implements link.Events.
func (r *returnEvents) Returned(x link.Return) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.errs = append(r.errs, unroutableError(x.Exchange, x.Key))
}

func (r *returnEvents) err() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return errors.Join(r.errs...)
}
