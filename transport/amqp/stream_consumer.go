package amqp

import (
	"cmp"
	"context"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/triagemq/triagemq/broker/cursor"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/stream"
	"github.com/triagemq/triagemq/transport/wire"
)

// The state machine registers a stream's consumer and says where it starts, but never delivers to
// it. This node does the rest, with package cursor:
//
//   - A goroutine per active consumer reads the node's own files (stream_feed.go), and encodes
//     batches of deliveries (stream_batch.go).
//   - The channel numbers all its deliveries itself, and handles the acks (stream_tags.go and
//     stream_tx.go).
//   - The connection's reader stores the offsets of named consumers (stream_commit.go).

// streamUnackedMax limits the unacked stream deliveries of a connection, whatever its prefetch
// limits are. The deliveries of canceled consumers count too.
const streamUnackedMax = 1 << 18

// connectionStreams is what the stream consumers of a connection share.
type connectionStreams struct {
	// These fields are set under connection.mu before the first feed starts.
	ctx    context.Context
	cancel context.CancelFunc
	turn   chan struct{} // holds one token, which a feed takes to add a batch to the output
	room   chan struct{} // capacity 1; tells the feed that has the turn to check for room again
	feeds  sync.WaitGroup

	anyChanged  atomic.Bool            // changed is not empty
	unsubmitted []command.CommitOffset // encoded since the last submit; belongs to the reader

	// These fields are guarded by connection.mu.
	ended       bool
	unacked     int
	changed     []*streamCursor // see flushStreams
	commitTimer *time.Timer     // runs while commitLater waits; otherwise nil
	commitDue   bool            // commitTimer has fired, so the reader must submit
}

// streamConsumer is the part of a consumer that is specific to streams. Its last two fields are
// guarded by connection.mu, and the others are constant.
type streamConsumer struct {
	channel   *channel
	tag       string
	name      string // empty if no offset is stored
	filter    stream.Filter
	wantsLast bool // it has no name, and starts at "last"

	unacked int
	cursor  *streamCursor // nil while the consumer waits for its name, and after it has ended
}

// streamCursor is a consumer's progress since one StreamStarted effect. It outlives its feed for as
// long as it has unacked deliveries.
type streamCursor struct {
	consumer *streamConsumer
	queue    string
	serial   uint64        // of the queue, for the statistics
	signal   chan struct{} // capacity 1; tells the feed to check its credit again
	stop     context.CancelFunc

	// The remaining fields are guarded by connection.mu.
	progress    cursor.Progress
	requeued    []uint64
	pausedUntil time.Time
	interrupt   context.CancelFunc // ends the feed's wait for new messages; may be nil
	acks        int                // not yet reported to the node's counters
	listed      bool               // in connectionStreams.changed
}

// addStreamConsumer completes a consumer that the state machine has accepted for a stream. The
// caller must hold connection.mu.
func (ch *channel) addStreamConsumer(consumer *consumer, arguments content.Table) {
	filter, _ := stream.FilterOf(arguments) // The state machine has validated the arguments.
	value, _ := arguments.Get(stream.ArgConsumerName)
	name, _ := value.(string)
	consumer.stream = &streamConsumer{channel: ch, tag: consumer.tag, name: name, filter: filter}
	start, _ := arguments.Get(stream.ArgOffset)
	text, _ := start.(string)
	consumer.stream.wantsLast = name == "" && text == "last"
	if ch.tags.Load() == nil {
		ch.tags.Store(&tagTable{base: ch.lastDeliveryTag})
	}
}

// startStream handles a StreamStarted effect. The caller must hold connection.mu.
func (ch *channel) startStream(e *fsm.Effect) {
	c, found := ch.conn, ch.findConsumer(e.Consumer)
	if found == nil || found.stream == nil || c.streams.ended {
		return
	}
	if c.streams.ctx == nil {
		c.streams.ctx, c.streams.cancel = context.WithCancel(c.ctx)
		c.streams.turn, c.streams.room = make(chan struct{}, 1), make(chan struct{}, 1)
		notify(c.streams.turn)
	}
	consumer, from := found.stream, e.Start.Position
	if old := consumer.cursor; old != nil { // An operator has reset the offset.
		old.progress.Abandon()
		consumer.stop()
	}
	ctx, stop := context.WithCancel(c.streams.ctx)
	consumer.cursor = &streamCursor{
		consumer: consumer, queue: e.Queue, serial: cmp.Or(e.Start.Topic, e.Start.Stream),
		signal: make(chan struct{}, 1), stop: stop,
		progress: cursor.NewProgress(command.CommitOffset{
			Ref: ch.ref, Queue: e.Queue, Name: consumer.name, Epoch: e.Start.Epoch, Offset: from.Offset,
		}),
	}
	feed := newStreamFeed(c, consumer.cursor, e.Start)
	c.streams.feeds.Go(func() { feed.run(ctx) })
}

// stop ends the deliveries to a consumer, which may be nil. The caller must hold connection.mu.
func (s *streamConsumer) stop() {
	if s != nil && s.cursor != nil {
		s.cursor.stop()
		s.cursor.requeued, s.cursor = nil, nil
	}
}

// isActive reports whether the cursor may deliver. The caller must hold connection.mu.
func (cur *streamCursor) isActive() bool {
	ch := cur.consumer.channel
	return cur.consumer.cursor == cur && ch.state() == channelOpen && ch.conn.phase == phaseRunning && !ch.conn.streams.ended
}

// credit returns how many more messages the prefetch limits allow. The caller must hold
// connection.mu.
func (s *streamConsumer) credit() int {
	ch, credit := s.channel, math.MaxInt
	if ch.prefetchEach != 0 {
		credit = int(ch.prefetchEach) - s.unacked
	}
	if ch.prefetchShared != 0 {
		credit = min(credit, int(ch.prefetchShared)-ch.tags.Load().streamUnacked)
	}
	return max(credit, 0)
}

// countUnacked changes the number of a consumer's unacked deliveries. The caller must hold
// connection.mu.
func (s *streamConsumer) countUnacked(n int) {
	s.unacked += n
	s.channel.tags.Load().streamUnacked += n
	s.channel.conn.streams.unacked += n
}

// wake makes the consumer's feed check for credit and for requeued messages. The caller must hold
// connection.mu.
func (s *streamConsumer) wake() {
	if s == nil || s.cursor == nil {
		return
	}
	notify(s.cursor.signal)
	if s.cursor.interrupt != nil && len(s.cursor.requeued) > 0 {
		s.cursor.interrupt()
	}
}

// wakeStreams wakes all stream consumers of the channel. The caller must hold connection.mu.
func (ch *channel) wakeStreams() {
	if ch.tags.Load() == nil {
		return
	}
	for _, consumer := range ch.consumers {
		consumer.stream.wake()
	}
	notify(ch.conn.streams.room)
}

// setPrefetch records a basic.qos that the state machine has applied. The caller must hold
// connection.mu.
func (ch *channel) setPrefetch(m *wire.BasicQos) {
	if m.Global {
		ch.prefetchShared = m.PrefetchCount
	} else {
		ch.prefetchEach = m.PrefetchCount
	}
	ch.wakeStreams()
}

// endStreams stops all feeds of the connection and waits for them. It then submits the offsets that
// have not been stored yet.
func (c *connection) endStreams() {
	c.mu.Lock()
	c.streams.ended = true
	if c.streams.commitTimer != nil {
		c.streams.commitTimer.Stop()
	}
	c.mu.Unlock()
	if c.streams.ctx != nil {
		c.streams.cancel()
		c.streams.feeds.Wait()
		c.submitLastCommits()
	}
}
