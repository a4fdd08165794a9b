package workload

import (
	"context"
	"encoding/binary"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

const (
	// producerWindow limits the unacknowledged records of a producer at FullRate.
	producerWindow = 256
	// producerConnLifetime is the average time after which a producer's connection loses a
	// response.
	producerConnLifetime = 2 * time.Second
)

// recordComposer returns the record for v.ID and v.Producer, and describes it in v.
type recordComposer func(v *history.Value, random *rand.Rand) *kgo.Record

// runProducers runs the idempotent producers until ctx ends.
func (w *topicWorkload) runProducers(ctx context.Context, compose recordComposer) {
	var all sync.WaitGroup
	for i := range len(Active(w.Nodes)) + 1 {
		all.Go(func() { w.produce(ctx, i+1, compose) })
	}
	all.Wait()
}

// produce runs an idempotent producer until ctx ends. franz-go retries a record until it is
// acknowledged or the client is closed.
func (w *topicWorkload) produce(ctx context.Context, producer int, compose recordComposer) {
	client, err := w.newClient(producerOptions(producer)...)
	if err != nil {
		return // The checkers report a history without confirms.
	}
	idle := make(chan *history.Process, w.narrow(producerWindow)) // those without an open operation
	for range cap(idle) {
		idle <- w.Recorder.Process(w.Name, "")
	}
	pace, random := w.newPacer(), w.random(producer)
	ticker := time.NewTicker(pace.tickInterval())
	defer ticker.Stop()
	for ctx.Err() == nil {
		for range min(pace.due(<-ticker.C), len(idle)) {
			v := history.Value{ID: w.ids.Add(1), Producer: producer}
			record := compose(&v, random)
			w.send(client, record, v, idle)
		}
	}
	grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), responseGrace)
	defer cancel()
	_ = client.Flush(grace) // Close fails the remaining records.
	client.Close()
	for range cap(idle) {
		<-idle
	}
}

// producerOptions returns the options of a producer that loses responses. Its number selects the
// compression.
func producerOptions(producer int) []kgo.Opt {
	codecs := []kgo.CompressionCodec{kgo.NoCompression(), kgo.SnappyCompression(), kgo.Lz4Compression()}
	return []kgo.Opt{
		kgo.Dialer(dialLossy), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(codecs[producer%len(codecs)]),
	}
}

// send produces a record. It borrows a process from idle until the outcome is recorded.
func (w *topicWorkload) send(client *kgo.Client, record *kgo.Record, v history.Value, idle chan *history.Process) {
	p := <-idle
	p.Invoke("publish", v)
	client.Produce(context.Background(), record, func(r *kgo.Record, err error) {
		if err == nil {
			v.Offset = uint64(r.Offset)
			p.EndWith(history.OK, v, nil)
		} else {
			w.undelivered.remove(v.ID)
			p.End(history.Info, err) // An earlier attempt may have succeeded.
		}
		idle <- p
	})
}

// lossyConn discards the first response after a deadline and closes itself. The producer must then
// retry batches that the broker has appended, even in a run without faults.
//
// The connection never discards its first Produce response, and sets a new deadline when that
// response arrives. Otherwise, a slow broker's responses would all arrive after the deadline, and
// the producer would make no progress.
type lossyConn struct {
	net.Conn
	deadline time.Time
	// sentProduce is set once a Produce request has been sent.
	sentProduce atomic.Bool
	// gotResponse is set once the first Produce response has begun to arrive.
	gotResponse bool
	// joinsGroup is set if the connection carries JoinGroup requests, for which franz-go opens one
	// of its own. It loses nothing, because each loss would start another rebalance.
	joinsGroup atomic.Bool
}

func dialLossy(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := dialKafka(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return &lossyConn{Conn: conn, deadline: endOfLifetime()}, nil
}

func endOfLifetime() time.Time {
	return time.Now().Add(producerConnLifetime/2 + rand.N(producerConnLifetime))
}

func (c *lossyConn) Write(request []byte) (int, error) {
	const keyAt = 4 // A request begins with its size and its key.
	if len(request) >= keyAt+2 {
		switch kmsg.Key(binary.BigEndian.Uint16(request[keyAt:])) {
		case kmsg.JoinGroup:
			c.joinsGroup.Store(true)
		case kmsg.Produce:
			c.sentProduce.Store(true)
		}
	}
	return c.Conn.Write(request)
}

func (c *lossyConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.sentProduce.Load() && !c.gotResponse {
		c.gotResponse, c.deadline = true, endOfLifetime()
	}
	if err != nil || c.joinsGroup.Load() || time.Now().Before(c.deadline) {
		return n, err
	}
	_ = c.Close() // The result is the same if it is already closed.
	return 0, net.ErrClosed
}
