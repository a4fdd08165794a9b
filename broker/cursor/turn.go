package cursor

import (
	"context"
	"time"
)

// Work is counted in bytes read, plus a fixed cost for each record and each seek.
const (
	recordWorkBytes = 128
	seekWorkBytes   = 16 << 10
)

// The buffer of a larger record is never kept, because other readers may be waiting for it.
const parkedRecordBytesMax = 64 << 10

// work is what a Cursor has read in its current turn, or since its start if it takes no turns.
type work struct {
	readBytes    int
	largestBytes int // of one record

	// The first Kafka batch that a turn opens does not count toward its limit. Otherwise a turn
	// could end after one message of a large batch, and the next turn might have to decompress the
	// batch again.
	firstBatchBytes int
	expandedBytes   int // uncompressed size of all batches
}

func (w *work) count(sizeBytes, openedBytes int) {
	w.readBytes += sizeBytes
	w.largestBytes = max(w.largestBytes, sizeBytes)
	if w.expandedBytes == 0 {
		w.firstBatchBytes = openedBytes
	}
	w.expandedBytes += openedBytes
}

// AwaitTurn waits until the cursor may read a batch of messages. EndTurn must follow.
func (c *Cursor) AwaitTurn(ctx context.Context) error {
	if err := c.Await(ctx, c.limits.turns); err != nil {
		return err
	}
	c.turn, c.work = c.limits.beginTurn(), work{}
	return nil
}

// WorkBytes returns the cost of the reads in the current turn, including those of gaps.
func (c *Cursor) WorkBytes() int {
	return max(c.work.readBytes, c.work.expandedBytes-c.work.firstBatchBytes)
}

// ExpandedBytes returns the uncompressed size of the Kafka batches that the current turn has
// opened. That can be far more than the size of the messages that it has returned.
func (c *Cursor) ExpandedBytes() int { return c.work.expandedBytes }

// EndTurn lets other consumers read. The last entry is no longer valid.
func (c *Cursor) EndTurn() {
	c.turn.End()
	if c.work.largestBytes > parkedRecordBytesMax {
		c.Release()
	}
}

// AwaitMessage waits until the readable end may have moved since Next reached it.
func (c *Cursor) AwaitMessage(ctx context.Context) error {
	c.Release()
	return c.reader.Wait(ctx)
}

// Await receives from a channel. It releases the cursor's buffer if the wait is long, or if many
// other cursors are waiting with theirs.
func (c *Cursor) Await(ctx context.Context, signal <-chan struct{}) error {
	if tryReceive(signal) || c.awaitParked(ctx, signal) {
		return nil
	}
	c.Release()
	select {
	case <-signal:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// awaitParked waits briefly with the buffer, and reports whether the signal came.
func (c *Cursor) awaitParked(ctx context.Context, signal <-chan struct{}) bool {
	if c.reader == nil || !tryReceive(c.limits.parked) {
		return false
	}
	defer func() { c.limits.parked <- struct{}{} }()
	timeout := time.NewTimer(parkedTimeMax)
	defer timeout.Stop()
	select {
	case <-signal:
		return true
	case <-timeout.C:
	case <-ctx.Done():
	}
	return false
}
