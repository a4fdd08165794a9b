package link

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/triagemq/triagemq/transport/wire"
)

// Events receives everything from a channel other than replies to calls. Its methods are called one
// at a time on the connection's reader goroutine, and must not block.
type Events interface {
	Delivered(d Delivery)
	Returned(r Return)
	Confirmed(tag uint64, multiple, ok bool) // basic.ack (ok) or basic.nack for a publish
	Cancelled(consumer string)               // the queue was deleted or may no longer be read
	// Ended is the last event. The cause is an *Error, the connection's error or ErrClosed.
	Ended(cause error)
}

// Content is a received message with its properties still encoded.
type Content struct {
	Exchange, Key string
	Properties    []byte // property flags and list; see package fsm/content
	Body          []byte
}

// Delivery is a message delivered to a consumer.
type Delivery struct {
	Content
	Consumer    string
	Tag         uint64
	Redelivered bool
}

// Return is a published message that the broker returned as unroutable or refused. Its confirm
// follows.
type Return struct {
	Content
	Code uint16
	Text string
}

// Channel is an open channel. It is safe for concurrent use.
type Channel struct {
	conn   *Conn
	number uint16
	events Events

	// These fields hold the message being received. They belong to the reader goroutine.
	delivery       Delivery
	returned       *Return // nil if the message is a delivery
	content        *Content
	remainingBytes uint64

	calls []*call // guarded by conn.mu
	// cause is set once nothing more may be sent, because a frame after channel.close or close-ok
	// would close the whole connection. It is guarded by conn.mu.
	cause error
}

var errNoChannel = errors.New("the connection has reached its channel limit")

// Open opens a channel.
func (c *Conn) Open(ctx context.Context, events Events) (*Channel, error) {
	ch, err := c.allocateChannel(events)
	if err != nil {
		return nil, err
	}
	if err := ch.Call(ctx, &wire.ChannelOpen{}, &wire.ChannelOpenOk{}); err != nil {
		ch.Abandon()
		return nil, err
	}
	return ch, nil
}

// Start opens a channel without waiting for open-ok, which arrives before the replies to later
// calls. For a single-use channel, this saves a round trip and a log entry in the broker.
func (c *Conn) Start(events Events) (*Channel, error) {
	ch, err := c.allocateChannel(events)
	if err != nil {
		return nil, err
	}
	return ch, c.sendCall(ch, nil, &wire.ChannelOpen{}, &call{reply: &wire.ChannelOpenOk{}, done: make(chan error, 1)})
}

// allocateChannel registers a channel under the next free number after the last one used.
func (c *Conn) allocateChannel(events Events) (*Channel, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cause != nil {
		return nil, c.cause
	}
	for range c.channelMax {
		c.lastChannel = c.lastChannel%c.channelMax + 1
		if c.channels[c.lastChannel] == nil {
			ch := &Channel{conn: c, number: c.lastChannel, events: events}
			c.channels[c.lastChannel] = ch
			return ch, nil
		}
	}
	return nil, errNoChannel
}

// Call sends a synchronous method and waits for its reply. It returns an *Error if the broker
// closes the channel or refuses a commit. The channel stays open in the latter case. If Call
// returns the context's error, the broker may still execute the method.
func (ch *Channel) Call(ctx context.Context, request, reply wire.Method) error {
	return ch.CallAfter(ctx, nil, request, reply)
}

// CallAfter is like Call, but sends frames immediately before the request, with nothing in between.
func (ch *Channel) CallAfter(ctx context.Context, frames Frames, request, reply wire.Method) error {
	return ch.conn.call(ctx, ch, frames, request, reply)
}

// Frames appends a channel's frames to dst. It is called with the connection's lock held, and is
// not called if the channel has ended.
type Frames func(dst []byte, channel uint16, frameMax uint32) []byte

// Send appends frames to the output buffer atomically.
func (ch *Channel) Send(frames Frames) error {
	c := ch.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	if ch.cause != nil {
		return ch.cause
	}
	return c.sendLocked(func(dst []byte) []byte { return frames(dst, ch.number, c.frameMax) })
}

// Err returns the reason that the channel ended, or nil while it is open.
func (ch *Channel) Err() error {
	ch.conn.mu.Lock()
	defer ch.conn.mu.Unlock()
	return ch.cause
}

// Close closes the channel and waits for close-ok. By then the broker has requeued the channel's
// unacked messages.
func (ch *Channel) Close(ctx context.Context) error {
	err := ch.Call(ctx, &wire.ChannelClose{ReplyCode: 200}, &wire.ChannelCloseOk{})
	if err != nil {
		ch.Abandon()
	}
	return err
}

// Abandon closes the channel without waiting. Events continue until the broker has replied.
func (ch *Channel) Abandon() {
	// An error means that the channel is already closed.
	_ = ch.conn.sendCall(ch, nil, &wire.ChannelClose{ReplyCode: 200}, &call{reply: &wire.ChannelCloseOk{}, done: make(chan error, 1)})
}

// end fails the pending calls and reports the Ended event. The reader goroutine calls it once,
// after removing the channel from Conn.channels.
func (ch *Channel) end(cause error) {
	c := ch.conn
	c.mu.Lock()
	calls := ch.calls
	ch.cause, ch.calls = cause, nil
	c.mu.Unlock()
	failCalls(calls, cause)
	ch.events.Ended(cause)
}

// release frees the channel number, and sends last as the final frame if it is not nil.
func (ch *Channel) release(cause error, last wire.Method) {
	c := ch.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.channels, ch.number)
	ch.cause = cause
	if last != nil {
		// The frame is small, so this cannot fail.
		_ = c.sendLocked(func(dst []byte) []byte { return wire.AppendMethod(dst, ch.number, last) })
	}
}

func (ch *Channel) handleFrame(f wire.Frame) error {
	switch f.Type {
	case wire.FrameHeader:
		return ch.handleHeader(f.Payload)
	case wire.FrameBody:
		return ch.handleBody(f.Payload)
	}
	if ch.content != nil {
		return fmt.Errorf("%w: method frame in the middle of a message", wire.ErrFrame)
	}
	id, arguments, err := wire.SplitMethod(f.Payload)
	if err != nil {
		return err
	}
	return ch.handleMethod(id, arguments)
}

func (ch *Channel) handleMethod(id wire.MethodID, arguments []byte) error {
	switch id {
	case wire.IDBasicAck:
		var m wire.BasicAck
		if err := m.Decode(arguments); err != nil {
			return err
		}
		ch.events.Confirmed(m.DeliveryTag, m.Multiple, true)
	case wire.IDBasicNack:
		var m wire.BasicNack
		if err := m.Decode(arguments); err != nil {
			return err
		}
		ch.events.Confirmed(m.DeliveryTag, m.Multiple, false)
	case wire.IDBasicDeliver:
		var m wire.BasicDeliver
		if err := m.Decode(arguments); err != nil {
			return err
		}
		d := &ch.delivery
		d.Consumer, d.Tag, d.Redelivered = m.ConsumerTag, m.DeliveryTag, m.Redelivered
		d.Exchange, d.Key = reuseString(d.Exchange, m.Exchange), reuseString(d.Key, m.RoutingKey)
		ch.content = &d.Content
	case wire.IDBasicReturn:
		var m wire.BasicReturn
		if err := m.Decode(arguments); err != nil {
			return err
		}
		ch.returned = &Return{Code: m.ReplyCode, Text: m.ReplyText, Content: Content{Exchange: string(m.Exchange), Key: string(m.RoutingKey)}}
		ch.content = &ch.returned.Content
	case wire.IDBasicCancel:
		var m wire.BasicCancel
		if err := m.Decode(arguments); err != nil {
			return err
		}
		ch.events.Cancelled(m.ConsumerTag)
	case wire.IDChannelClose:
		cause := decodeClose(arguments, false)
		ch.release(cause, &wire.ChannelCloseOk{})
		ch.end(cause)
	case wire.IDChannelCloseOk:
		if !ch.isClosing() {
			return nil // meant for an earlier channel with this number; see Conn.handleFrame
		}
		err := ch.conn.completeCall(&ch.calls, id, arguments)
		ch.release(ErrClosed, nil)
		ch.end(ErrClosed)
		return err
	default:
		return ch.conn.completeCall(&ch.calls, id, arguments)
	}
	return nil
}

// reuseString returns b as a string. It does not allocate if b equals previous.
func reuseString(previous string, b []byte) string {
	if previous == string(b) {
		return previous
	}
	return string(b)
}

func (ch *Channel) isClosing() bool {
	ch.conn.mu.Lock()
	defer ch.conn.mu.Unlock()
	return ch.cause != nil
}

// bodyPreallocBytesMax limits how much of a declared body size is allocated before the data
// arrives.
const bodyPreallocBytesMax = 1 << 20

func (ch *Channel) handleHeader(payload []byte) error {
	h, err := wire.DecodeContentHeader(payload)
	if err != nil {
		return err
	}
	if ch.content == nil || ch.content.Properties != nil {
		return fmt.Errorf("%w: content header without a preceding method", wire.ErrFrame)
	}
	ch.content.Properties = append([]byte(nil), h.Properties...)
	ch.content.Body = []byte{}
	ch.remainingBytes = h.BodySize
	ch.dispatchIfComplete()
	return nil
}

func (ch *Channel) handleBody(payload []byte) error {
	if ch.content == nil || ch.content.Properties == nil || uint64(len(payload)) > ch.remainingBytes {
		return fmt.Errorf("%w: body frame without a content header, or longer than the declared size", wire.ErrFrame)
	}
	// For a body in a single frame, append allocates without clearing the memory first.
	if len(ch.content.Body) == 0 && uint64(len(payload)) < ch.remainingBytes {
		ch.content.Body = slices.Grow(ch.content.Body, int(min(ch.remainingBytes, bodyPreallocBytesMax)))
	}
	ch.content.Body = append(ch.content.Body, payload...)
	ch.remainingBytes -= uint64(len(payload))
	ch.dispatchIfComplete()
	return nil
}

// dispatchIfComplete passes the message to Events once its whole body has arrived.
func (ch *Channel) dispatchIfComplete() {
	if ch.remainingBytes > 0 {
		return
	}
	if ch.returned != nil {
		ch.events.Returned(*ch.returned)
	} else {
		ch.events.Delivered(ch.delivery)
	}
	ch.delivery.Properties, ch.delivery.Body = nil, nil
	ch.returned, ch.content = nil, nil
}
