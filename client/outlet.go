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

// outlet is one channel that a Publisher publishes on. It is link.Events.
type outlet struct {
	p     *Publisher
	conn  *connection
	ch    *link.Channel
	ended chan error // capacity 1

	numbered   bool // messages carry their producer's numbers
	recognises bool // and the broker knows a repetition by them

	held       bool   // guarded by p.mu: the broker takes no publishes now
	properties []byte // guarded by p.mu: the buffer of send
}

// Capabilities of TriageMQ, in server-properties.
const (
	capabilitySequences = "triagemq.producer_sequences"
	capabilityReasons   = "triagemq.nack_because"
	capabilityInspect   = "triagemq.queue_inspect"
	capabilityCommits   = "triagemq.commit_refused"
)

// open opens a channel in confirm mode. A TriageMQ that does not announce sequences refuses them, while a cluster of mixed versions is upgraded; other brokers carry them
// along, and they still tell this client what a basic.return is about.
func (p *Publisher) open(ctx context.Context, conn *connection) (*outlet, error) {
	ctx, cancel := context.WithTimeout(ctx, p.c.conf.DialTimeout)
	defer cancel()
	o := &outlet{p: p, conn: conn, ended: make(chan error, 1), recognises: conn.Server.Has(capabilitySequences)}
	o.numbered = o.recognises || conn.Server.Product != "TriageMQ"
	var err error
	if o.ch, err = conn.Open(ctx, o); err != nil {
		return nil, err
	}
	if err := o.ch.Call(ctx, &wire.ConfirmSelect{}, &wire.ConfirmSelectOk{}); err != nil {
		_ = o.ch.Close(ctx) // an error: it has ended
		return nil, err
	}
	return o, nil
}

// attend follows the broker's flow control until the channel has ended, and returns why it has.
func (o *outlet) attend(ctx context.Context) error {
	for {
		reason, changed := o.conn.Blocked()
		o.hold(reason)
		select {
		case <-changed:
		case err := <-o.ended:
			return err
		case <-ctx.Done():
			bye, cancel := context.WithTimeout(context.WithoutCancel(ctx), goodbye)
			defer cancel()
			_ = o.ch.Close(bye) // a courtesy
			return ErrClosed
		}
	}
}

func (o *outlet) hold(reason string) {
	o.p.mu.Lock()
	defer o.p.release()
	if held := reason != ""; held != o.held {
		o.held = held
		text := "client: the broker lets publishers go on"
		if held {
			text = "client: the broker holds publishers"
		}
		o.p.c.conf.Logger.Warn(text, "addr", o.conn.addr, "held", held, "reason", reason)
	}
	o.p.pump()
}

// send writes a publication to the connection. p's lock is held.
func (o *outlet) send(x *publication) error {
	o.properties = o.encode(o.properties[:0], x)
	method := wire.BasicPublish{Exchange: []byte(x.message.Exchange), RoutingKey: []byte(x.message.Key), Mandatory: !x.message.Optional}
	return o.ch.Send(func(dst []byte, channel uint16, frameMax uint32) []byte {
		dst = method.AppendFrame(dst, channel)
		return wire.AppendContent(dst, channel, frameMax, o.properties, x.message.Body)
	})
}

// encode writes the properties, with what this sending adds to the headers.
func (o *outlet) encode(dst []byte, x *publication) []byte {
	p := x.properties
	if p.Has&content.HasMessageID == 0 {
		p.Has, p.MessageID = p.Has|content.HasMessageID, o.p.id+"-"+strconv.FormatUint(x.sequence, 10) // the same when it is sent again
	}
	add := func(name string, value any) {
		p.Has |= content.HasHeaders
		p.Headers = append(p.Headers, content.Field{Name: name, Value: value})
	}
	if !x.due.IsZero() {
		add(headerDelay, delayUntil(x.due))
	}
	if o.numbered && !x.isReply() {
		add(headerProducer, o.p.id)
		if o.p.conf.Epoch > 0 {
			add(headerEpoch, int64(o.p.conf.Epoch))
		}
		add(headerSequence, int64(x.sequence))
	}
	return p.Append(dst)
}

// isReply tells an answer to a requester: it goes past the queues, so there is no telling whether it went before, and the broker takes no numbers on it.
func (p *publication) isReply() bool {
	return p.message.Exchange == "" && strings.HasPrefix(p.message.Key, directReplies)
}

// Confirmed is link.Events.
func (o *outlet) Confirmed(tag uint64, multiple, ok bool) {
	o.p.mu.Lock()
	defer o.p.release()
	for _, x := range o.p.flight.settle(tag, multiple) {
		o.p.settle(x, x.outcome(ok))
	}
	o.p.pump()
}

// outcome is what a confirm means, after what may have come back before it.
func (p *publication) outcome(ok bool) error {
	switch {
	case !ok && p.returned != nil:
		return &Refusal{Code: int(p.returned.Code), Reason: p.returned.Text, kind: ErrRefused}
	case !ok:
		return &Refusal{Reason: "the broker does not say why; a queue may be full", kind: ErrRefused}
	case p.returned == nil || p.message.Optional:
		return nil
	}
	return unroutable(p.message.Exchange, p.message.Key)
}

// Returned is link.Events. The message is the one with its number; where it has none, the broker is TriageMQ, which answers in order what goes to the same place. Direct replies
// overtake the others.
func (o *outlet) Returned(r link.Return) {
	sequence := uint64(0)
	if p, err := content.DecodeProperties(r.Properties); err == nil {
		v, _ := p.Headers.Get(headerSequence)
		n, _ := content.Integer(v)
		sequence = uint64(n)
	}
	o.p.mu.Lock()
	defer o.p.release()
	for _, x := range o.p.flight.sent {
		if x != nil && x.sequence == cmp.Or(sequence, x.sequence) && x.message.Exchange == r.Exchange && x.message.Key == r.Key {
			x.returned = &r
			return
		}
	}
}

// Ended is link.Events.
func (o *outlet) Ended(cause error) { o.ended <- cause }

// Delivered and Cancelled are link.Events; nothing is consumed here.
func (o *outlet) Delivered(link.Delivery) {}
func (o *outlet) Cancelled(string)        {}
