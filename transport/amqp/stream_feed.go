package amqp

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"time"

	"github.com/triagemq/triagemq/broker"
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

	reader   StreamReader // may be nil
	readerAt uint64       // the reader has returned the offsets below this one

	replayEnd     uint64    // the offsets below this one count toward the replay limit
	replayedBytes int       // read since the last call of chargeReplay
	resumeAt      time.Time // when the replay limit allows the next batch
}

// streamSkipMax is the number of messages that a feed skips instead of opening another reader.
const streamSkipMax = 16

func (f *streamFeed) run(ctx context.Context) {
	defer f.releaseReader()
	f.resumeAt = f.chargeReplay()
	var err error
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

// step delivers one batch. At the end of the stream, it then waits for more.
func (f *streamFeed) step(ctx context.Context) error {
	if err := f.awaitCredit(ctx); err != nil {
		return err
	}
	if err := f.await(ctx, f.conn.streams.turn); err != nil {
		return err
	}
	atEnd, err := f.deliver(ctx)
	notify(f.conn.streams.turn)
	f.resumeAt = f.chargeReplay()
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
		err := f.await(ctx, cur.signal)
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
	c, limits := f.conn, f.conn.server.streamLimits
	if err := f.awaitOutput(ctx); err != nil {
		return false, err
	}
	if err := f.await(ctx, limits.encoders); err != nil {
		return false, err
	}
	lease := time.AfterFunc(encoderLease, func() { notify(limits.encoders) })
	b := f.newBatch()
	defer b.free()
	err = f.fill(ctx, b)
	if lease.Stop() {
		notify(limits.encoders)
	}
	if b.largestBytes > parkedRecordBytesMax {
		f.releaseReader()
	}
	// The messages before an unreadable one are still delivered.
	if delivered := f.send(b); delivered > 0 {
		c.session.CountStreamReads(f.cursor.serial, delivered, 0)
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
		if err := f.await(ctx, c.streams.room); err != nil {
			return err
		}
	}
}

// awaitMessage waits until the stream may have grown or the client has requeued a message.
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
	if err := f.reader.Wait(wait); wait.Err() == nil {
		return err
	}
	return ctx.Err()
}

// await receives from a channel. It releases the reader's buffer if the wait is long, or if many
// other feeds are waiting with theirs.
func (f *streamFeed) await(ctx context.Context, signal <-chan struct{}) error {
	if tryReceive(signal) {
		return nil
	}
	if parked := f.conn.server.streamLimits.parked; f.reader != nil && tryReceive(parked) {
		timeout, received := time.NewTimer(parkedTimeMax), false
		select {
		case <-signal:
			received = true
		case <-timeout.C:
		case <-ctx.Done():
		}
		timeout.Stop()
		if notify(parked); received {
			return nil
		}
	}
	f.releaseReader()
	select {
	case <-signal:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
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

// read returns the first record at or after a position, and counts the work in b. ok is false at
// the end of the stream.
func (f *streamFeed) read(ctx context.Context, from stream.Position, b *streamBatch) (r stream.Record, ok bool, err error) {
	if f.reader == nil || from.Offset < f.readerAt || from.Offset-f.readerAt > streamSkipMax {
		f.releaseReader()
		if f.reader, err = f.conn.server.broker.ReadStream(f.cursor.serial, from); err != nil {
			return r, false, err
		}
		f.readerAt = from.Offset
		b.workBytes += streamSeekBytes
	}
	for {
		if r, ok, err = f.reader.TryNext(ctx); !ok || err != nil {
			return r, false, err
		}
		sizeBytes := streamRecordBytes + len(r.Properties) + len(r.Body)
		b.workBytes, b.largestBytes = b.workBytes+sizeBytes, max(b.largestBytes, sizeBytes)
		if r.Offset < f.replayEnd && !b.redeliver {
			f.replayedBytes += sizeBytes
		}
		if f.readerAt = r.Offset + 1; r.Offset >= from.Offset {
			return r, true, nil
		}
	}
}

// releaseReader gives up the reader's buffer, which is the only resource that a reader holds.
func (f *streamFeed) releaseReader() {
	if f.reader != nil {
		f.reader.Release()
	}
}
