package amqp

import (
	"io"
	"sync/atomic"
	"testing"

	"github.com/triagemq/triagemq/fsm/stream"
	"github.com/triagemq/triagemq/transport/wire"
)

// countedBodies is a node that counts the bodies that its stream readers open and close.
type countedBodies struct {
	Broker
	opened, closed atomic.Int64
}

type countedReader struct {
	StreamReader
	counts *countedBodies
}

type countedBody struct {
	io.ReadCloser
	counts *countedBodies
}

func (b *countedBodies) ReadStream(serial uint64, from stream.Position) (StreamReader, error) {
	r, err := b.Broker.ReadStream(serial, from)
	if err != nil {
		return nil, err
	}
	return countedReader{r, b}, nil
}

func (r countedReader) OpenBody(record *stream.Record) (io.ReadCloser, error) {
	body, err := r.StreamReader.OpenBody(record)
	if err != nil {
		return nil, err
	}
	r.counts.opened.Add(1)
	return countedBody{body, r.counts}, nil
}

func (b countedBody) Close() error {
	b.counts.closed.Add(1)
	return b.ReadCloser.Close()
}

// TestLargeBodiesAreClosed checks that no segment file stays open, because its disk space could not
// be given back.
func TestLargeBodiesAreClosed(t *testing.T) {
	const count = 4
	config := testConfig()
	config.OutputBytesMax = 64 << 20 // lets bodies queue up behind the one that is being written
	n := newNode(t)
	counts := &countedBodies{Broker: ForNode(n)}
	f := &streamFixture{t, n, serve(t, counts, config)}
	reading, stalled := f.connect(), f.connect()
	reading.fill("s", "stream", 1)
	for range count {
		reading.send(wire.AppendContent((&wire.BasicPublish{RoutingKey: []byte("s")}).AppendFrame(nil, 1), 1, 131072, nil, make([]byte, 6<<20)))
	}
	reading.sync("publish s last")
	for _, c := range []*streamClient{reading, stalled} {
		c.do("basic.qos PrefetchCount=10")
		c.consume("s", "c")
	}
	for range count + 2 {
		reading.take()
	}
	waitFor(t, "the bodies of both consumers to be opened", func() bool { return counts.opened.Load() >= 2*count })
	stalled.conn.Close()
	waitFor(t, "all bodies to be closed", func() bool { return counts.closed.Load() == counts.opened.Load() })
}
