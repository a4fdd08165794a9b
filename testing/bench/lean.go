package bench

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/transport/wire"
)

// Lean is a [Client] with minimal overhead. It batches publishes into few writes, reads frames in
// place, and allocates nothing per message. It shows the cost of the nodes more clearly than
// amqp091-go, which writes each message separately and uses half of the machine. It supports only
// one channel and no heartbeats, and treats any unexpected frame as an error.
type Lean struct{}

// leanConn is a connection with one open channel.
type leanConn struct {
	socket   net.Conn
	frames   *wire.Reader
	out      []byte
	frameMax uint32
}

const (
	leanChannel          = 1
	leanHandshakeTimeout = 10 * time.Second
	leanOutBytes         = 64 << 10 // the limit on the size of one write
)

// dialLean logs in and opens the channel. The socket closes when ctx ends.
func dialLean(ctx context.Context, address string) (*leanConn, error) {
	u, err := url.Parse(address)
	if err != nil {
		return nil, err
	}
	socket, err := (&net.Dialer{}).DialContext(ctx, "tcp", u.Host)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { socket.Close() })
	c := &leanConn{socket: socket, frames: wire.NewReader(), out: []byte(wire.ProtocolHeader)}
	if err = socket.SetDeadline(time.Now().Add(leanHandshakeTimeout)); err == nil {
		err = c.handshake()
	}
	if err == nil {
		err = socket.SetDeadline(time.Time{})
	}
	if err != nil {
		socket.Close()
		return nil, fmt.Errorf("handshake with %s: %w", u.Host, err)
	}
	return c, nil
}

func (c *leanConn) handshake() error {
	var start wire.ConnectionStart
	if err := c.flushAndRead(&start); err != nil {
		return err
	}
	var tune wire.ConnectionTune
	if err := c.request(0, &wire.ConnectionStartOk{Mechanism: "PLAIN", Response: []byte("\x00guest\x00guest"), Locale: "en_US"}, &tune); err != nil {
		return err
	}
	c.frameMax = tune.FrameMax
	c.frames.SetFrameMax(tune.FrameMax)
	c.out = wire.AppendMethod(c.out, 0, &wire.ConnectionTuneOk{ChannelMax: tune.ChannelMax, FrameMax: tune.FrameMax})
	if err := c.request(0, &wire.ConnectionOpen{VirtualHost: "/"}, &wire.ConnectionOpenOk{}); err != nil {
		return err
	}
	return c.request(leanChannel, &wire.ChannelOpen{}, &wire.ChannelOpenOk{})
}

// request sends a method after any buffered output, and decodes the reply.
func (c *leanConn) request(channel uint16, m, reply wire.Method) error {
	c.out = wire.AppendMethod(c.out, channel, m)
	return c.flushAndRead(reply)
}

// flushAndRead writes the buffered output and decodes the next method into reply.
func (c *leanConn) flushAndRead(reply wire.Method) error {
	if err := c.flush(); err != nil {
		return err
	}
	for {
		f, ok, err := c.frames.Next()
		switch {
		case err != nil:
			return err
		case !ok:
			if err := c.frames.Fill(c.socket); err != nil {
				return err
			}
		case f.Type == wire.FrameMethod:
			id, arguments, err := wire.SplitMethod(f.Payload)
			if err == nil && id != reply.ID() {
				err = unexpected(id, arguments)
			}
			if err != nil {
				return err
			}
			return reply.Decode(arguments)
		}
	}
}

func (c *leanConn) flush() error {
	_, err := c.socket.Write(c.out)
	c.out = c.out[:0]
	return err
}

// unexpected returns the error for an unexpected method. For a close, the error includes the
// broker's reason.
func unexpected(id wire.MethodID, arguments []byte) error {
	var closed wire.ChannelClose
	if (id == wire.IDChannelClose || id == wire.IDConnectionClose) && closed.Decode(arguments) == nil {
		return fmt.Errorf("closed by the broker: %d %s", closed.ReplyCode, closed.ReplyText)
	}
	return fmt.Errorf("unexpected %s", id)
}

// Publish implements [Client]. It writes on the calling goroutine, and reads confirms on another.
func (Lean) Publish(ctx context.Context, url, queue string, l Load, m *Meter) error {
	own, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	c, err := dialLean(own, url)
	if err != nil {
		return err
	}
	if err := c.request(leanChannel, &wire.ConfirmSelect{}, &wire.ConfirmSelectOk{}); err != nil {
		return err
	}
	p := &leanPublisher{meter: m, conn: c, queue: queue, load: l, sentAt: make([]atomic.Int64, l.Window), progress: make(chan struct{}, 1)}
	done := make(chan struct{})
	go func() {
		defer close(done)
		cancel(p.readConfirms())
	}()
	err = p.publishLoop(own)
	cancel(err)
	<-done
	return UnlessDone(ctx, context.Cause(own))
}

type leanPublisher struct {
	meter *Meter
	conn  *leanConn
	queue string
	load  Load

	sentAt    []atomic.Int64 // the send time of message k is at index k % Window
	confirmed atomic.Uint64
	progress  chan struct{} // signals that confirmed has increased; capacity 1
}

// publishLoop writes as many messages at once as the limit on unconfirmed messages (Load.Window),
// the rate limit (Load.Pace) and the buffer allow.
func (p *leanPublisher) publishLoop(ctx context.Context) error {
	body := make([]byte, p.load.BodyBytes)
	method := wire.BasicPublish{RoutingKey: []byte(p.queue)}
	properties := []byte{0x10, 0x00, 2} // delivery-mode: persistent
	if p.load.Keys > 0 {
		headers := content.Table{{Name: KeyHeader, Value: int64(0)}}
		properties = (&content.Properties{Has: content.HasHeaders | content.HasDeliveryMode, Headers: headers, DeliveryMode: 2}).Append(nil)
	}
	var id []byte // the part of properties that holds the message ID
	if p.load.Jobs != nil {
		const has = content.HasDeliveryMode | content.HasMessageID | content.HasType
		job := content.Properties{Has: has, DeliveryMode: 2, MessageID: JobID(0), Type: JobType}
		if p.load.Untyped {
			job.Has &^= content.HasType
		}
		if p.load.Batch != "" {
			job.Has |= content.HasHeaders
			job.Headers = content.Table{{Name: content.HeaderBatch, Value: p.load.Batch}}
		}
		properties = job.Append(nil)
		id = properties[bytes.Index(properties, []byte(JobID(0))):]
	}
	for sent := uint64(0); ; {
		for sent-p.confirmed.Load() < uint64(p.load.Window) && len(p.conn.out) < leanOutBytes && p.mayPublish(ctx) {
			p.sentAt[sent%uint64(p.load.Window)].Store(int64(Stamp(body)))
			if p.load.Keys > 0 { // the header's value is followed only by the delivery mode
				binary.BigEndian.PutUint64(properties[len(properties)-9:], rand.Uint64N(uint64(p.load.Keys)))
			}
			if id != nil {
				id = p.load.Jobs.appendNext(id[:0])
			}
			p.conn.out = method.AppendFrame(p.conn.out, leanChannel)
			p.conn.out = wire.AppendContent(p.conn.out, leanChannel, p.conn.frameMax, properties, body)
			sent++
		}
		if len(p.conn.out) > 0 {
			if err := p.conn.flush(); err != nil {
				return err
			}
			continue
		}
		select {
		case <-p.progress:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// mayPublish takes one tick from Load.Pace. It waits for the tick only if there is no output to
// flush.
func (p *leanPublisher) mayPublish(ctx context.Context) bool {
	if p.load.Pace == nil || len(p.conn.out) == 0 {
		return p.load.Turn(ctx)
	}
	select {
	case _, ok := <-p.load.Pace:
		return ok
	default:
		return false
	}
}

// readConfirms reads publisher confirms. They arrive in order, because there is only one queue and
// one channel.
func (p *leanPublisher) readConfirms() error {
	confirmed := uint64(0)
	return p.conn.readFrames(func(f wire.Frame) error {
		id, arguments, err := methodOf(f)
		if err != nil || id != wire.IDBasicAck {
			return errors.Join(err, unexpected(id, arguments))
		}
		var ack wire.BasicAck
		if err := ack.Decode(arguments); err != nil {
			return err
		}
		if !ack.Multiple && ack.DeliveryTag != confirmed+1 {
			return fmt.Errorf("received confirm %d out of order, after %d", ack.DeliveryTag, confirmed)
		}
		for now := Now(); confirmed < ack.DeliveryTag; confirmed++ {
			p.meter.Confirmed(now - time.Duration(p.sentAt[confirmed%uint64(p.load.Window)].Load()))
		}
		return nil
	}, func() error {
		p.confirmed.Store(confirmed)
		select {
		case p.progress <- struct{}{}:
		default:
		}
		return nil
	})
}

// readFrames calls frame for each incoming frame, and calls idle before each read from the socket.
func (c *leanConn) readFrames(frame func(wire.Frame) error, idle func() error) error {
	for {
		f, ok, err := c.frames.Next()
		switch {
		case err != nil:
			return err
		case ok:
			err = frame(f)
		default:
			if err = idle(); err == nil {
				err = c.frames.Fill(c.socket)
			}
		}
		if err != nil {
			return err
		}
	}
}

func methodOf(f wire.Frame) (wire.MethodID, []byte, error) {
	if f.Type != wire.FrameMethod {
		return 0, nil, fmt.Errorf("unexpected frame of type %d", f.Type)
	}
	return wire.SplitMethod(f.Payload)
}

// Consume implements [Client]. It acks each message separately, and sends the acks for one read in
// one write.
func (Lean) Consume(ctx context.Context, url, queue string, prefetch int, m *Meter) error {
	own, cancel := context.WithCancel(ctx)
	defer cancel()
	c, err := dialLean(own, url)
	if err != nil {
		return err
	}
	if err := c.request(leanChannel, &wire.BasicQos{PrefetchCount: uint16(prefetch)}, &wire.BasicQosOk{}); err != nil {
		return err
	}
	if err := c.request(leanChannel, &wire.BasicConsume{Queue: queue, ConsumerTag: "lean"}, &wire.BasicConsumeOk{}); err != nil {
		return err
	}
	r := leanReceiver{meter: m, conn: c}
	return UnlessDone(ctx, c.readFrames(r.frame, r.flush))
}

// leanReceiver assembles deliveries from frames and acks them.
type leanReceiver struct {
	meter   *Meter
	conn    *leanConn
	tag     uint64
	missing uint64 // body bytes that have not arrived yet
	stamped bool   // the timestamp in the body has been read
	acks    int64  // the number of acks in conn.out
}

func (r *leanReceiver) frame(f wire.Frame) error {
	switch f.Type {
	case wire.FrameHeader:
		header, err := wire.DecodeContentHeader(f.Payload)
		r.missing, r.stamped = header.BodySize, false
		return err
	case wire.FrameBody:
		if !r.stamped {
			r.meter.Delivered(f.Payload)
			r.stamped = true
		}
		if r.missing -= min(r.missing, uint64(len(f.Payload))); r.missing == 0 {
			r.conn.out = (&wire.BasicAck{DeliveryTag: r.tag}).AppendFrame(r.conn.out, leanChannel)
			r.acks++
		}
		return nil
	}
	id, arguments, err := methodOf(f)
	if err != nil || id != wire.IDBasicDeliver {
		return errors.Join(err, unexpected(id, arguments))
	}
	var d wire.BasicDeliver
	err = d.Decode(arguments)
	r.tag = d.DeliveryTag
	return err
}

func (r *leanReceiver) flush() error {
	if r.acks == 0 {
		return nil
	}
	err := r.conn.flush()
	r.meter.Acknowledged(r.acks)
	r.acks = 0
	return err
}
