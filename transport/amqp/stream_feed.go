package amqp

import (
	"context"
	"errors"
	"math"
	"runtime"
	"slices"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/cursor"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/stream"
	"github.com/triagemq/triagemq/transport/wire"
)

// streamFeed is the goroutine that delivers to one streamCursor. It reads and encodes without a
// lock, and advances only when a batch has been added to the output. It may therefore drop a batch
// at any time.
type streamFeed struct {
	conn   *connection
	cursor *streamCursor
	from   stream.Position // of the next new message
	again  []uint64        // requeued offsets, in ascending order; they precede new messages

	reader    *cursor.Cursor
	replayEnd uint64    // the stream's next offset when the consumer started
	resumeAt  time.Time // when the replay limit allows the next batch
}

func newStreamFeed(c *connection, cur *streamCursor, start fsm.StreamStart) *streamFeed {
	options := cursor.Options{Limits: c.server.streamLimits}
	reader := cursor.At(c.server.broker.ReadStream, start.Stream, start.Position, options)
	return &streamFeed{conn: c, cursor: cur, from: start.Position, reader: reader, replayEnd: start.End}
}

func (f *streamFeed) run(ctx context.Context) {
	defer f.reader.Release()
	err := f.begin(ctx)
	for err == nil {
		err = f.step(ctx)
	}
	// The state machine cancels the consumers of a deleted stream.
	if ctx.Err() == nil && !errors.Is(err, broker.ErrStreamGone) {
		c := f.conn
		c.mu.Lock()
		defer c.mu.Unlock()
		if f.cursor.isActive() {
			c.sendCloseLocked(exceptionf(internalError, wire.IDBasicConsume, "cannot read stream '%s' in vhost '%s': %v", f.cursor.queue, c.vhost, err))
		}
	}
}

// begin places the reader. For "last", the state machine names the last readable offset, because it
// cannot know whether that has a message. The feed then goes back to one that has.
func (f *streamFeed) begin(ctx context.Context) error {
	if f.cursor.consumer.wantsLast {
		last, found, err := f.reader.FindLast(ctx, f.from.Offset+1, 1)
		if err != nil {
			return err
		}
		if found {
			f.from.Offset = min(f.from.Offset, last)
		}
		f.reader.StopAt(math.MaxUint64)
	}
	f.reader.Seek(f.from)
	f.reader.LimitReplay(f.replayEnd)
	f.resumeAt = f.reader.ChargeReplay()
	return nil
}

// step delivers one batch. At the end of the stream, it then waits for more.
func (f *streamFeed) step(ctx context.Context) error {
	if err := f.awaitCredit(ctx); err != nil {
		return err
	}
	if err := f.reader.Await(ctx, f.conn.streams.turn); err != nil {
		return err
	}
	atEnd, err := f.deliver(ctx)
	notify(f.conn.streams.turn)
	f.resumeAt = f.reader.ChargeReplay()
	switch {
	case err != nil:
		return err
	case atEnd:
		return f.awaitMessage(ctx)
	}
	runtime.Gosched()
	return ctx.Err()
}

// awaitCredit waits until the prefetch limits allow a delivery, and neither a nack nor the replay
// limit asks for a pause.
func (f *streamFeed) awaitCredit(ctx context.Context) error {
	for cur := f.cursor; ; {
		f.conn.mu.Lock()
		ready, pause := cur.isActive() && cur.consumer.credit() > 0, max(time.Until(cur.pausedUntil), time.Until(f.resumeAt))
		f.conn.mu.Unlock()
		if ready && pause <= 0 {
			return nil
		}
		var timer *time.Timer
		if pause > 0 {
			timer = time.AfterFunc(pause, func() { notify(cur.signal) })
		}
		err := f.reader.Await(ctx, cur.signal)
		if timer != nil {
			timer.Stop()
		}
		if err != nil {
			return err
		}
	}
}

// deliver reads a batch and adds it to the output. The feed must have the connection's turn.
func (f *streamFeed) deliver(ctx context.Context) (atEnd bool, err error) {
	if err := f.awaitOutput(ctx); err != nil {
		return false, err
	}
	if err := f.reader.AwaitTurn(ctx); err != nil {
		return false, err
	}
	b := f.newBatch()
	defer b.free()
	err = f.fill(ctx, b)
	f.reader.EndTurn()
	// The messages before an unreadable one are still delivered.
	if delivered := f.send(b); delivered > 0 {
		f.conn.session.CountStreamReads(f.cursor.serial, delivered, 0)
	}
	return b.atEnd, err
}

// awaitOutput waits until the output buffer is at most half full, and the connection has fewer
// unacked stream deliveries than streamUnackedMax. A full buffer would keep acks from being read.
func (f *streamFeed) awaitOutput(ctx context.Context) error {
	for c := f.conn; ; {
		c.mu.Lock()
		ready := c.unsentBytes() <= c.config.OutputBytesMax/2 && c.streams.unacked < streamUnackedMax
		c.mu.Unlock()
		if ready {
			return nil
		}
		if err := f.reader.Await(ctx, c.streams.room); err != nil {
			return err
		}
	}
}

// awaitMessage waits until the readable end may have moved or the client has requeued a message.
func (f *streamFeed) awaitMessage(ctx context.Context) error {
	cur, wait := f.cursor, ctx
	if cur.consumer.name != "" {
		var interrupt context.CancelFunc
		wait, interrupt = context.WithCancel(ctx)
		defer interrupt()
		f.conn.mu.Lock()
		if cur.interrupt = interrupt; len(cur.requeued) > 0 {
			interrupt()
		}
		f.conn.mu.Unlock()
	}
	if err := f.reader.AwaitMessage(wait); wait.Err() == nil {
		return err
	}
	return ctx.Err()
}

// takeRequeued moves the cursor's requeued offsets to the feed, and returns how many messages may
// be delivered now.
func (f *streamFeed) takeRequeued() (credit int) {
	c, cur := f.conn, f.cursor
	c.mu.Lock()
	requeued := cur.requeued
	cur.requeued = nil
	if time.Until(cur.pausedUntil) <= 0 {
		credit = min(cur.consumer.credit(), streamUnackedMax-c.streams.unacked)
	}
	c.mu.Unlock()
	if len(requeued) > 0 {
		f.again = append(requeued, f.again...)
		slices.Sort(f.again)
	}
	return credit
}
