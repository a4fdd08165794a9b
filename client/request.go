package client

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"

	"github.com/triagemq/triagemq/client/internal/link"
	"github.com/triagemq/triagemq/transport/wire"
)

// directReplyTo is the name of the pseudo-queue for RabbitMQ's direct reply-to.
const directReplyTo = "amq.rabbitmq.reply-to"

// Request publishes a message and waits until a consumer responds with [Delivery.Reply], or until
// ctx is done. It overwrites the ReplyTo and CorrelationID of m.
//
// The response is delivered at most once. The request is an ordinary message, so it can be
// processed more than once. [ErrUnknownOutcome] means that no response arrived and that the request
// may or may not have been processed. [ErrUnroutable] means that no queue received the request.
func (c *Client) Request(ctx context.Context, m Message) (*Delivery, error) {
	rc, err := c.replies.get(ctx, c)
	if err != nil {
		return nil, err
	}
	m.ReplyTo, m.CorrelationID = directReplyTo, rand.Text()
	o, err := c.encodeMessage(ctx, m, nil)
	if err != nil {
		return nil, err
	}
	if err := rc.conn.checkSupport(&o.message); err != nil {
		return nil, err
	}
	result, err := rc.sendRequest(m.CorrelationID, o)
	if err != nil {
		return nil, fmt.Errorf("client: request not sent: %w", err)
	}
	defer rc.cancel(m.CorrelationID)
	select {
	case a := <-result:
		return a.delivery, a.err
	case <-ctx.Done():
		return nil, fmt.Errorf("client: %w: no response: %w", ErrUnknownOutcome, context.Cause(ctx))
	}
}

// replyChannelHolder holds the client's replyChannel, and replaces it when it has ended.
type replyChannelHolder struct {
	lock    chan struct{} // a mutex that can be awaited with a context; capacity 1
	current *replyChannel // guarded by lock
}

func (h *replyChannelHolder) get(ctx context.Context, c *Client) (*replyChannel, error) {
	select {
	case h.lock <- struct{}{}:
		defer func() { <-h.lock }()
	case <-ctx.Done():
		return nil, fmt.Errorf("client: request not sent: %w", context.Cause(ctx))
	}
	if h.current != nil && !h.current.isClosed() {
		return h.current, nil
	}
	conn, err := c.requestConn.awaitUnlessRefused(ctx)
	if err != nil {
		return nil, err
	}
	rc := &replyChannel{codec: c.conf.Codec, conn: conn, waiting: map[string]chan requestResult{}}
	if rc.ch, err = conn.Open(ctx, rc); err != nil {
		return nil, asRefusal(err)
	}
	if err := rc.ch.Call(ctx, &wire.BasicConsume{Queue: directReplyTo, ConsumerTag: consumerTag, NoAck: true}, &wire.BasicConsumeOk{}); err != nil {
		_ = rc.ch.Close(ctx) // fails only if the channel has ended already
		return nil, asRefusal(err)
	}
	h.current = rc
	return rc, nil
}

// replyChannel is the channel that sends requests and receives their direct replies. It implements
// link.Events.
type replyChannel struct {
	noEvents
	codec Codec
	conn  *connection
	ch    *link.Channel

	mu      sync.Mutex                    // guards the fields below
	waiting map[string]chan requestResult // by correlation ID; each has capacity 1
	closed  bool
}

type requestResult struct {
	delivery *Delivery
	err      error
}

func (rc *replyChannel) sendRequest(id string, o encodedMessage) (<-chan requestResult, error) {
	result := make(chan requestResult, 1)
	rc.mu.Lock()
	rc.waiting[id] = result
	rc.mu.Unlock()
	err := rc.ch.Send(func(dst []byte, channel uint16, frameMax uint32) []byte {
		return appendPublishes(dst, channel, frameMax, []encodedMessage{o})
	})
	if err != nil {
		rc.cancel(id)
	}
	return result, err
}

func (rc *replyChannel) isClosed() bool {
	rc.mu.Lock()
	defer rc.mu.Unlock()
	return rc.closed
}

func (rc *replyChannel) cancel(id string) { rc.removeWaiter(id) }

// removeWaiter removes and returns the result channel for a correlation ID. It returns nil if no
// request is waiting.
func (rc *replyChannel) removeWaiter(id string) chan requestResult {
	rc.mu.Lock()
	defer rc.mu.Unlock()
	result := rc.waiting[id]
	delete(rc.waiting, id)
	return result
}

func (rc *replyChannel) complete(id string, a requestResult) {
	if result := rc.removeWaiter(id); result != nil {
		result <- a
	}
}

// Delivered implements link.Events.
func (rc *replyChannel) Delivered(x link.Delivery) {
	a := newDelivery(rc.codec, x.Content, rc.conn.Server.PlainHeaders)
	rc.complete(a.CorrelationID, requestResult{a, a.decodeErr})
}

// Returned implements link.Events.
func (rc *replyChannel) Returned(x link.Return) {
	if m, err := readMessage(x.Exchange, x.Key, x.Properties, nil); err == nil {
		rc.complete(m.CorrelationID, requestResult{err: unroutableError(x.Exchange, x.Key)})
	}
}

// Ended implements link.Events.
func (rc *replyChannel) Ended(cause error) {
	rc.mu.Lock()
	waiting := rc.waiting
	rc.waiting, rc.closed = map[string]chan requestResult{}, true
	rc.mu.Unlock()
	err := asRefusal(cause)
	// The broker's refusal can be attributed to a request only if no other request was waiting.
	if len(waiting) > 1 || !errors.Is(err, ErrRefused) {
		err = fmt.Errorf("client: %w: %w", ErrUnknownOutcome, cause)
	}
	for _, result := range waiting {
		result <- requestResult{err: err}
	}
}
