package cursor

import (
	"context"
	"errors"
	"io"
	"math"

	"github.com/triagemq/triagemq/broker/segment"
	"github.com/triagemq/triagemq/fsm/stream"
)

// Reader is the part of *segment.Reader that a Cursor uses.
type Reader interface {
	Extent() (segment.Extent, error)
	TryNext(ctx context.Context) (record stream.Record, ok bool, err error)
	TryNextRaw(ctx context.Context) (record stream.Record, ok bool, err error)
	AbortedRange(ctx context.Context, batch *stream.Record) (a stream.AbortedRange, ok bool, err error)
	Expand(ctx context.Context, batch *stream.Record) (record stream.Record, ok bool, err error)
	Unread()
	ExpandedBytes() int64
	BytesAhead(v *stream.View) int64
	OpenBody(record *stream.Record) (io.ReadCloser, error)
	Wait(ctx context.Context) error
	Release()
}

// Options says what a Cursor returns. The zero value selects the committed messages.
type Options struct {
	// Limits may be nil if the caller neither takes turns nor limits a replay.
	Limits *Limits
	// Stored returns each Kafka batch whole, also if the cursor starts or stops inside it.
	Stored bool
	// Uncommitted reads beyond the readable end, and treats aborted batches like committed ones.
	Uncommitted bool
}

// skipMax is the number of offsets that a Cursor skips instead of opening another reader.
const skipMax = 16

// Cursor reads one stream at any position, and accounts for every offset that it passes. It is
// fastest in ascending order.
type Cursor struct {
	limits              *Limits
	open                func(from stream.Position) (Reader, error)
	stored, uncommitted bool

	from stream.Position // of the next entry; it has a time only until a record is that late
	stop uint64
	// first and end come from one view, so no open transaction has a batch between them.
	first, end uint64

	reader   Reader // may be nil
	readerAt uint64 // the reader has returned the offsets below this one
	isPlaced bool   // the reader has found its position in a segment

	entry  Entry
	undo   undo
	batch  committedBatch
	replay replayState
	turn   Turn
	work   work
}

// undo is what Unread restores.
type undo struct {
	from     stream.Position
	replay   replayState
	isRecord bool // the entry came from the reader
}

// committedBatch is the last batch of a transaction that the cursor has expanded.
type committedBatch struct {
	producerID int64
	first, end uint64
}

// New returns a Cursor for the committed messages from offset 0 on that gets its readers from open.
func New(limits *Limits, open func(from stream.Position) (Reader, error)) *Cursor {
	return &Cursor{limits: limits, open: open, stop: math.MaxUint64}
}

// At returns a Cursor at a position of a stream. read is usually a node's ReadStream method. It is
// first called by Next, which therefore reports a stream that does not exist.
func At[R Reader](read func(uint64, stream.Position) (R, error), serial uint64, from stream.Position, o Options) *Cursor {
	c := New(o.Limits, func(from stream.Position) (Reader, error) { return read(serial, from) })
	c.from, c.stored, c.uncommitted = from, o.Stored, o.Uncommitted
	return c
}

// Position returns where the next entry starts.
func (c *Cursor) Position() stream.Position { return c.from }

// Seek moves the cursor. It does no I/O.
func (c *Cursor) Seek(from stream.Position) {
	if from.TimeMillis != c.from.TimeMillis {
		c.closeReader()
	}
	c.from = from
}

// StopAt makes an offset the end for Next, unless the readable end is lower.
func (c *Cursor) StopAt(end uint64) { c.stop = end }

// Read is Seek followed by Next.
func (c *Cursor) Read(ctx context.Context, from stream.Position) (*Entry, error) {
	c.Seek(from)
	return c.Next(ctx)
}

// Next returns the entry at the cursor's position and moves past it. It returns nil at the end,
// which includes everything that the node had applied before the call, and after an error. The
// entry is valid until the next call of any method that reads, waits or releases.
//
// Each gap is returned too, and costs at most one stored record. A caller that checks its limits
// between entries is therefore not held up by a large aborted transaction.
//
// Next may block for the disk, for memory and for a repair. Its error is that of ctx,
// segment.ErrGone, or one that wraps segment.ErrDamaged. It may be called again after an error.
func (c *Cursor) Next(ctx context.Context) (*Entry, error) {
	c.undo = undo{from: c.from, replay: c.replay}
	for c.from.Offset < c.stop {
		if err := c.prepare(); err != nil {
			return nil, err
		}
		if c.from.Offset < c.first {
			return c.skip(Removed, c.first), nil
		}
		if c.from.Offset >= c.end {
			break
		}
		ok, err := c.read(ctx)
		switch {
		case errors.Is(err, segment.ErrReplaced):
			c.closeReader()
		case err != nil:
			return nil, err
		case !ok:
			return c.skip(c.jumpCause(), c.end), nil
		case c.entry.Offset > c.from.Offset:
			c.unreadRecord()
			return c.skip(c.jumpCause(), min(c.readerAt, c.end)), nil
		case c.entry.End > c.from.Offset:
			return c.accept(), nil
		}
	}
	return nil, nil
}

// prepare makes sure that there is a reader near the position, and that the bounds are recent.
func (c *Cursor) prepare() error {
	if c.reader == nil || c.from.Offset < c.readerAt || c.from.Offset-c.readerAt > skipMax {
		c.closeReader()
		reader, err := c.open(c.from)
		if err != nil {
			return err
		}
		c.reader, c.readerAt, c.end = reader, c.from.Offset, 0
		c.work.readBytes += seekWorkBytes
	}
	if c.from.Offset < c.end {
		return nil
	}
	extent, err := c.reader.Extent()
	if err != nil {
		return err
	}
	c.first, c.end = extent.First, extent.ReadableEnd
	if c.uncommitted {
		c.end = extent.Next
	}
	return nil
}

// read sets c.entry to the reader's next record.
func (c *Cursor) read(ctx context.Context) (ok bool, err error) {
	e, expandedBefore := &c.entry, c.reader.ExpandedBytes()
	if c.stored {
		e.Record, ok, err = c.reader.TryNextRaw(ctx)
	} else {
		e.Record, ok, err = c.reader.TryNext(ctx)
	}
	c.isPlaced = ok
	if !ok {
		return false, err
	}
	e.classify()
	sizeBytes := recordWorkBytes + len(e.Properties) + len(e.Body)
	// A batch after a jump may be beyond the readable end, so it is judged only when it is reached.
	if e.IsBatch() && e.Offset <= c.from.Offset {
		err = c.judge(ctx)
	}
	c.work.count(sizeBytes, int(c.reader.ExpandedBytes()-expandedBefore))
	if err == nil {
		c.readerAt = e.End
	}
	return err == nil, err
}

// judge finds out whether the batch in c.entry belongs to an aborted transaction. Unless the cursor
// returns stored records, it replaces a committed batch with its first message.
func (c *Cursor) judge(ctx context.Context) (err error) {
	e := &c.entry
	producerID, inTransaction := e.Transaction()
	if inTransaction && !c.uncommitted {
		found, isAborted, err := c.reader.AbortedRange(ctx, &e.Record)
		if err != nil {
			c.reader.Unread()
			return err
		}
		if isAborted {
			e.Gap, e.Range = Aborted, found
			return nil
		}
	}
	if c.stored {
		return nil
	}
	c.batch = committedBatch{producerID, e.Offset, e.End}
	e.Record, _, err = c.reader.Expand(ctx, &e.Record)
	e.classify()
	return err
}

// jumpCause returns the reason why the reader has passed offsets without returning a record.
func (c *Cursor) jumpCause() Gap {
	if c.from.TimeMillis != 0 {
		return Early
	}
	return Removed
}

// skip moves to an offset, and returns the gap that has no record of its own.
func (c *Cursor) skip(cause Gap, end uint64) *Entry {
	c.entry = Entry{Record: stream.Record{Offset: c.from.Offset}, End: min(end, c.stop), Gap: cause}
	c.from.Offset = c.entry.End
	return &c.entry
}

// accept moves past c.entry, and returns it.
func (c *Cursor) accept() *Entry {
	e := &c.entry
	if e.Gap != NoGap && !(c.stored && e.IsBatch()) {
		e.Offset, e.End = c.from.Offset, min(e.End, c.stop)
	}
	c.replay.count(e)
	c.from, c.undo.isRecord = stream.Position{Offset: e.End}, true
	return e
}

// Unread releases the cursor, and makes Next return its last entry again.
func (c *Cursor) Unread() {
	if c.undo.isRecord {
		c.reader.Unread()
		c.readerAt = c.undo.from.Offset
	}
	c.Release()
	c.from, c.replay, c.undo.isRecord = c.undo.from, c.undo.replay, false
}

func (c *Cursor) unreadRecord() {
	c.reader.Unread()
	c.readerAt = c.entry.Offset
}

// Transaction returns the producer of the message that Next has just returned, if that was written
// in a transaction. The cursor must not have Options.Stored.
func (c *Cursor) Transaction() (producerID int64, ok bool) {
	return c.batch.producerID, c.batch.first <= c.entry.Offset && c.entry.Offset < c.batch.end
}

// OpenBody opens the body of the message that Next has just returned, so that it can be sent
// without being held in memory.
func (c *Cursor) OpenBody(r *stream.Record) (io.ReadCloser, error) { return c.reader.OpenBody(r) }

// BytesAhead returns the stored size of the records of v from the cursor's position on. It takes a
// turn if it has to find that position in a file.
func (c *Cursor) BytesAhead(ctx context.Context, v *stream.View) (int64, error) {
	if !c.isPlaced || c.readerAt != c.from.Offset {
		if err := c.AwaitTurn(ctx); err != nil {
			return 0, err
		}
		defer c.EndTurn()
		_, err := c.Next(ctx)
		c.Unread()
		if err != nil || !c.isPlaced {
			return 0, err
		}
	}
	return c.reader.BytesAhead(v), nil
}

// Release gives up the cursor's buffer, which is the only resource that it holds. The cursor keeps
// its position. A caller must release it before it waits for anything but the cursor itself,
// because readers of large messages may be waiting for the memory.
func (c *Cursor) Release() {
	c.entry = Entry{}
	if c.reader != nil {
		c.reader.Release()
	}
}

func (c *Cursor) closeReader() {
	c.Release()
	c.reader, c.isPlaced, c.undo.isRecord = nil, false, false
}
