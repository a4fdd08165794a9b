package importer

import (
	"context"
	"errors"
	"iter"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

// headerOffset is the header of a delivery from a stream, and the argument that says where a
// consumer starts.
const headerOffset = "x-stream-offset"

// streamMessage is a message that the import has read from a stream of the source.
type streamMessage struct {
	sourceMessage
	offset int64
}

// streamSource reads a stream of the source broker.
//
// AMQP has no way to ask for the end of a stream. RabbitMQ's message count is seconds old, and its
// offsets have gaps, so neither tells when to stop. A consumer at "last" does: it starts with the
// last chunk, which is a group of messages that were written together.
type streamSource struct {
	conn  *connection
	queue *sourceQueue
	exact bool // the source is TriageMQ, whose counts are current and whose "last" is one message
	api   *api.Client
}

func (imp *importer) streamSource(q *sourceQueue) streamSource {
	return streamSource{conn: imp.sourceConn, queue: q, exact: imp.src.isTriageMQ, api: imp.src.Client}
}

// streamTail describes the end of a stream of TriageMQ, whose count of messages includes those of
// open and aborted Kafka transactions.
type streamTail struct {
	Messages []struct{} // has the last committed message, if there is one
	Next     int        `json:"next_offset"`
	End      int        `json:"end_offset"`
	More     bool
}

func (s streamSource) tail(ctx context.Context) (t streamTail, err error) {
	err = s.api.Get(ctx, s.messagesPath()+"?offset=last&limit=2&truncate=1", &t)
	return t, err
}

func (s streamSource) messagesPath() string {
	return api.Path("streams", s.queue.VHost, s.queue.Name, "messages")
}

// hasHad reports whether the source is known to have assigned an offset. Compaction may have
// removed its message.
func (s streamSource) hasHad(ctx context.Context, offset int64) bool {
	if !s.exact {
		return false
	}
	t, err := s.tail(ctx)
	return err == nil && int64(t.End) > offset
}

// hidden returns the number of offsets that an open transaction keeps from being read.
func (s streamSource) hidden(ctx context.Context) (int, error) {
	if !s.exact {
		return 0, nil
	}
	var t streamTail // An empty page at "next" starts at the readable end.
	err := s.api.Get(ctx, s.messagesPath()+"?offset=next", &t)
	return t.End - t.Next, err
}

// lastChunk returns the offset at which the last chunk begins. found is false if the stream is
// empty.
func (s streamSource) lastChunk(ctx context.Context) (offset int64, found bool, err error) {
	state, err := s.conn.inspect(s.queue.Name)
	if err != nil || s.exact && state.Messages == 0 {
		return 0, false, err
	}
	m, err := s.first("last")
	if m != nil {
		return m.offset, true, nil
	}
	// RabbitMQ also counts records of its own, so only a delivery proves that there are messages.
	if err == nil && state.Messages > 0 {
		err = s.checkEmpty(ctx)
	}
	return 0, false, err
}

// checkEmpty returns an error unless the stream has no message that a consumer could get.
func (s streamSource) checkEmpty(ctx context.Context) error {
	m, err := s.first("first")
	if err != nil {
		return err
	}
	if m != nil {
		return errStreamSilent
	}
	if !s.exact {
		return nil
	}
	t, err := s.tail(ctx)
	if err != nil || len(t.Messages) > 0 || t.More {
		return errStreamSilent
	}
	return nil
}

// first returns the first message from a position on, or nil if the source delivers none.
func (s streamSource) first(from any) (*streamMessage, error) {
	for m, err := range s.read(from, 1) {
		if err != nil {
			return nil, err
		}
		return &m, nil
	}
	return nil, nil
}

// read yields about n messages from a position on, or fewer if the source falls silent. It uses a
// channel of its own and acknowledges nothing.
func (s streamSource) read(from any, n int) iter.Seq2[streamMessage, error] {
	return func(yield func(streamMessage, error) bool) {
		r, err := openSourceReader(s.conn, s.queue)
		if r != nil {
			defer r.close()
		}
		if err == nil {
			r.arguments = amqp.Table{headerOffset: from}
			err = r.request(n)
		}
		for start, _ := from.(int64); err == nil; {
			var d *amqp.Delivery
			if d, err = r.next(); d == nil {
				break
			}
			offset, ok := d.Headers[headerOffset].(int64)
			if !ok {
				err = permanentError{errors.New("the source delivered a message without an offset")}
			} else if offset >= start && !yield(streamMessage{newSourceMessage(d), offset}, nil) {
				return
			}
		}
		if err != nil && r != nil {
			err = closeReason(err, r.closed)
		}
		if err != nil {
			yield(streamMessage{}, err)
		}
	}
}

// copyOfStreamMessage is like copyOf, and moves the message's offset to the header x-imported.
func copyOfStreamMessage(stream string, m streamMessage, opts copyOptions) amqp.Publishing {
	p := copyOf(stream, m.Delivery, opts)
	imported, ok := p.Headers[headerImported].(amqp.Table)
	if !ok {
		imported = amqp.Table{"exchange": m.Exchange, "routing_key": m.RoutingKey}
	}
	imported["offset"], p.Headers[headerImported] = m.offset, imported
	delete(p.Headers, headerOffset)
	return p
}
