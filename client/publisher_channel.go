package client

import (
	"cmp"
	"context"
	"strconv"
	"strings"

	"github.com/triagemq/triagemq/client/internal/link"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/transport/wire"
)

// publishChannel is one AMQP channel in confirm mode on which a Publisher sends. It implements
// link.Events.
type publishChannel struct {
	publisher *Publisher
	conn      *connection
	ch        *link.Channel
	ended     chan error // capacity 1

	producer       any  // the publisher's name, as the value of a header
	sendsSequences bool // messages carry producer sequence headers
	deduplicates   bool // the broker uses those headers to drop resent messages

	blocked bool // the broker is blocking publishers; guarded by Publisher.mu
	// These are scratch buffers for send, and are guarded by Publisher.mu.
	properties []byte
	headers    content.Table
}

// openChannel opens a channel in confirm mode.
//
// Messages normally carry producer sequence headers, with which the broker detects a resent
// message. A TriageMQ cluster that does not announce support for them, as during an upgrade,
// refuses those headers, so they are omitted. Other brokers pass the headers through, and the
// headers still identify the message in a basic.return.
func (p *Publisher) openChannel(ctx context.Context, conn *connection) (*publishChannel, error) {
	ctx, cancel := context.WithTimeout(ctx, p.client.conf.DialTimeout)
	defer cancel()
	pc := &publishChannel{publisher: p, conn: conn, ended: make(chan error, 1), deduplicates: conn.Server.Has(capabilitySequences)}
	pc.producer = p.id
	pc.sendsSequences = pc.deduplicates || conn.Server.Product != "TriageMQ"
	var err error
	if pc.ch, err = conn.Open(ctx, pc); err != nil {
		return nil, err
	}
	if err := pc.ch.Call(ctx, &wire.ConfirmSelect{}, &wire.ConfirmSelectOk{}); err != nil {
		_ = pc.ch.Close(ctx) // fails only if the channel has ended already
		return nil, err
	}
	return pc, nil
}

// run tracks whether the broker is blocking publishers until the channel ends, and returns the
// reason that it ended.
func (pc *publishChannel) run(ctx context.Context) error {
	for {
		reason, changed := pc.conn.Blocked()
		pc.setBlocked(reason)
		select {
		case <-changed:
		case err := <-pc.ended:
			return err
		case <-ctx.Done():
			closeCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
			defer cancel()
			_ = pc.ch.Close(closeCtx) // best effort
			return ErrClosed
		}
	}
}

func (pc *publishChannel) setBlocked(reason string) {
	pc.publisher.mu.Lock()
	defer pc.publisher.unlock()
	if blocked := reason != ""; blocked != pc.blocked {
		pc.blocked = blocked
		text := "client: broker unblocked publishing"
		if blocked {
			text = "client: broker blocked publishing"
		}
		pc.publisher.client.conf.Logger.Warn(text, "addr", pc.conn.addr, "held", blocked, "reason", reason)
	}
	pc.publisher.sendWaiting()
}

// send queues a publication on the connection. The caller must hold Publisher.mu.
func (pc *publishChannel) send(pub *publication) error {
	pc.properties = pc.encodeProperties(pc.properties[:0], pub)
	method := wire.BasicPublish{Exchange: []byte(pub.message.Exchange), RoutingKey: []byte(pub.message.Key), Mandatory: !pub.message.Optional}
	return pc.ch.Send(func(dst []byte, channel uint16, frameMax uint32) []byte {
		dst = method.AppendFrame(dst, channel)
		return wire.AppendContent(dst, channel, frameMax, pc.properties, pub.message.Body)
	})
}

// encodeProperties appends the publication's properties to dst, adding a default message ID and the
// delay and sequence headers.
func (pc *publishChannel) encodeProperties(dst []byte, pub *publication) []byte {
	p := pub.properties
	if p.Has&content.HasMessageID == 0 {
		// The ID must be the same when the message is resent.
		var digits [20]byte
		p.Has |= content.HasMessageID
		p.MessageID = pc.publisher.id + "-" + string(strconv.AppendUint(digits[:0], pub.sequence, 10))
	}
	pc.headers = append(pc.headers[:0], p.Headers...)
	add := func(name string, value any) {
		p.Has |= content.HasHeaders
		pc.headers = append(pc.headers, content.Field{Name: name, Value: value})
	}
	if !pub.due.IsZero() {
		add(headerDelay, delayUntil(pub.due))
	}
	if pc.sendsSequences && !pub.isDirectReply() {
		add(headerProducer, pc.producer)
		if pc.publisher.conf.Epoch > 0 {
			add(headerEpoch, int64(pc.publisher.conf.Epoch))
		}
		add(headerSequence, int64(pub.sequence))
	}
	p.Headers = pc.headers
	return p.Append(dst)
}

// isDirectReply reports whether the message is a direct reply. Direct replies bypass queues, so the
// broker cannot deduplicate them and refuses sequence headers on them.
func (p *publication) isDirectReply() bool {
	return p.message.Exchange == "" && strings.HasPrefix(p.message.Key, directReplyTo)
}

// Confirmed implements link.Events. It completes the publications that an ack or nack covers.
func (pc *publishChannel) Confirmed(tag uint64, multiple, ok bool) {
	pc.publisher.mu.Lock()
	defer pc.publisher.unlock()
	for _, pub := range pc.publisher.unconfirmed.settle(tag, multiple) {
		pc.publisher.complete(pub, pub.outcome(ok))
	}
	pc.publisher.sendWaiting()
}

// outcome returns the result of a publish, given its ack (ok) or nack and any basic.return that
// preceded it.
func (p *publication) outcome(ok bool) error {
	switch {
	case !ok && p.returned != nil:
		return newRefusal(int(p.returned.Code), p.returned.Text)
	case !ok:
		return &Refusal{Reason: "no reason given; a queue may be full", kind: ErrRefused}
	case p.returned == nil || p.message.Optional:
		return nil
	}
	return unroutableError(p.message.Exchange, p.message.Key)
}

// Returned implements link.Events. It identifies the message by its sequence header. If there is
// none, it picks the oldest message with the same exchange and routing key, because TriageMQ
// responds to those in order. Comparing the routing key also handles direct replies, which overtake
// other messages.
func (pc *publishChannel) Returned(r link.Return) {
	sequence := uint64(0)
	if p, err := content.DecodeProperties(r.Properties); err == nil {
		v, _ := p.Headers.Get(headerSequence)
		n, _ := content.Integer(v)
		sequence = uint64(n)
	}
	pc.publisher.mu.Lock()
	defer pc.publisher.unlock()
	for _, pub := range pc.publisher.unconfirmed.sent {
		if pub != nil && pub.sequence == cmp.Or(sequence, pub.sequence) && pub.message.Exchange == r.Exchange && pub.message.Key == r.Key {
			pub.returned = &r
			return
		}
	}
}

// Ended implements link.Events.
func (pc *publishChannel) Ended(cause error) { pc.ended <- cause }

// Delivered and Cancelled implement link.Events. The channel has no consumers.
func (pc *publishChannel) Delivered(link.Delivery) {}
func (pc *publishChannel) Cancelled(string)        {}
