package http

import (
	"context"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

// A get request returns fewer messages than requested when it reaches one of these limits.
const (
	getBytesMax = 64 << 20
	getTimeout  = 8 * time.Second // below outcomeTimeout, so the last get can finish
)

// getLookahead is how many messages are checked for their size before a get. Other clients may take
// the first ones meanwhile.
const getLookahead = 256

// getOptions is the parsed body of a get request.
type getOptions struct {
	count    int64
	requeue  bool
	reject   bool // reject without requeue, which dead-letters
	base64   bool
	truncate int64 // bytes per body, or -1 for all
}

func parseGetOptions(body fields) (g getOptions, err error) {
	if err := body.require("count", "ackmode", "encoding"); err != nil {
		return g, err
	}
	if g.count, err = body.integer("count", 1); err != nil {
		return g, err
	}
	if g.truncate, err = body.integer("truncate", -1); err != nil {
		return g, err
	}
	switch mode := body["ackmode"]; mode {
	case "ack_requeue_true":
		g.requeue = true
	case "reject_requeue_true":
		g.requeue = true
	case "ack_requeue_false":
	case "reject_requeue_false":
		g.reject = true
	default:
		return g, badRequest([]any{"unsupported_ackmode", mode})
	}
	switch encoding := body["encoding"]; encoding {
	case "auto":
	case "base64":
		g.base64 = true
	default:
		return g, badRequest([]any{"unsupported_encoding", encoding})
	}
	return g, nil
}

func (h *messageHandlers) getMessages(r *request) (response, error) {
	body := r.fields
	g, err := parseGetOptions(body)
	if err != nil {
		return response{}, err
	}
	if len(r.pathArgs["queue"]) > command.ShortStringBytesMax {
		return response{}, notFound()
	}
	if err := r.refuseStream(r.pathArgs["queue"], adviceBrowse); err != nil {
		return response{}, err
	}
	var mem *responseMemory
	err = r.withResponseMemory(func(first *responseMemory) error {
		mem = first
		mem.tryReserve(r.nextMessageBytes())
		return nil
	})
	if err != nil {
		return response{}, err
	}
	var messages []object
	deadline := time.Now().Add(getTimeout)
	err = r.withSession(r.vhost(), func(ctx context.Context, s *session) error {
		s.broker.AwaitEarlier(ctx)
		messages, err = r.getUntil(ctx, s, &g, mem, deadline)
		return err
	})
	// Messages that have left the queue must reach the client.
	if err != nil && (g.requeue || len(messages) == 0) {
		return response{}, err
	}
	return ok(messageStream{messages})
}

// getUntil gets messages one at a time. The caller has reserved memory for the first. Messages that
// are to be requeued stay unacked until the session closes, which returns them without counting a
// failure.
func (r *request) getUntil(ctx context.Context, s *session, g *getOptions, mem *responseMemory, deadline time.Time) (messages []object, err error) {
	fetchedBytes, keptBytes := 0, 0
	defer func() { mem.resize(keptBytes) }()
	for more := g.count > 0; more; {
		o, err := s.do(ctx, func(ref command.Ref) command.Command {
			return &command.Get{Ref: ref, Queue: r.pathArgs["queue"], NoAck: !g.requeue && !g.reject}
		})
		if err != nil || o.empty {
			return messages, err
		}
		m := o.message
		if g.reject {
			if err := s.broker.Submit(ctx, (&command.Nack{Ref: s.ref(), Tag: m.tag}).Append(nil)); err != nil {
				return messages, err
			}
		}
		p := g.payloadOf(m.body)
		messages = append(messages, m.object(p))
		fetchedBytes += len(m.body) + len(m.properties) + messageOverheadBytes
		keptBytes += len(p.body) + len(m.properties) + messageOverheadBytes
		mem.resize(keptBytes)
		more = int64(len(messages)) < g.count && fetchedBytes < getBytesMax && keptBytes < r.server.cfg.BodyBytesMax/2 && time.Now().Before(deadline) && mem.tryReserve(r.nextMessageBytes())
	}
	return messages, nil
}

// nextMessageBytes estimates the memory that the next get from the request's queue needs. It
// ignores unacked messages (m.Held), which a get cannot return.
func (r *request) nextMessageBytes() (largest int) {
	r.view(func(s *fsm.State) {
		s.WalkMessages(fsm.ObjectName{VHost: r.vhost(), Name: r.pathArgs["queue"]}, fsm.MessagePosition{}, getLookahead, func(m *fsm.MessageView) bool {
			if !m.Held {
				largest = max(largest, len(m.Body)+len(m.Properties))
			}
			return !m.Held
		})
	})
	return largest + messageOverheadBytes
}

// payloadOf returns the part of a body that the client asked for.
func (g *getOptions) payloadOf(body []byte) payload {
	if g.truncate < 0 || g.truncate >= int64(len(body)) {
		return newPayload(body, len(body), g.base64)
	}
	// Copy the prefix, so that the rest of the body can be freed.
	return newPayload(body, int(g.truncate), g.base64).clone()
}

func (m *fetchedMessage) object(p payload) object {
	properties, deliveries := m.properties, m.deliveries
	return object{
		{"payload_bytes", len(m.body)},
		{"redelivered", m.redelivered},
		{"exchange", m.exchange},
		{"routing_key", m.key},
		{"message_count", int(m.remaining)},
		{"properties", lazyValue(func() any { return propertiesJSON(properties, deliveries) })},
		{"payload", p},
		{"payload_encoding", p.encoding()},
	}
}
