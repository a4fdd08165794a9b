package cursor

import (
	"context"
	"math"

	"github.com/triagemq/triagemq/fsm/stream"
)

// searchBytesMax is the work after which FindLast returns an estimate.
const searchBytesMax = 64 << 20

// FindSince returns the offset of the first record of v that was appended at or after a time, or
// v.Next if there is none. It moves the cursor, and reads only if the view cannot answer. The
// cursor should have Options.Stored and Options.Uncommitted, because the outcome does not matter
// here.
func (c *Cursor) FindSince(ctx context.Context, v *stream.View, timeMillis int64) (uint64, error) {
	from := v.Since(timeMillis)
	if from.TimeMillis == 0 {
		return from.Offset, nil
	}
	defer c.Release()
	c.Seek(from)
	c.StopAt(v.Next)
	for {
		e, err := c.Next(ctx)
		if e == nil {
			return v.Next, err
		}
		if e.Gap != Early && e.Gap != Removed {
			return max(e.Offset, from.Offset), nil
		}
	}
}

// FindLast returns the offset at which the last n readable messages before end start. n must be
// positive. If there are fewer, it returns the stream's first offset and false. It moves the
// cursor, and reads only if the stream has vacant offsets.
//
// A stream can only be read forward, so the search counts the messages in ever larger ranges. If
// that takes too long, it assumes that every earlier offset has a message.
func (c *Cursor) FindLast(ctx context.Context, end, n uint64) (offset uint64, ok bool, err error) {
	defer c.Release()
	if err := c.prepare(); err != nil {
		return 0, false, err
	}
	extent, err := c.reader.Extent()
	if err != nil {
		return 0, false, err
	}
	first := extent.First
	end = max(min(end, extent.ReadableEnd), first)
	workEnd := c.WorkBytes() + searchBytesMax
	for width := n; extent.HasVacant && n <= end-first; width *= 2 {
		start := end - min(width, end-first)
		found, err := c.passMessages(ctx, start, end, math.MaxUint64, workEnd)
		if err != nil {
			return 0, false, err
		}
		if c.from.Offset < end {
			break
		}
		if found >= n {
			_, err := c.passMessages(ctx, start, end, found-n+1, math.MaxInt)
			return c.from.Offset - 1, err == nil, err
		}
		end, n = start, n-found
	}
	return end - min(n, end-first), n <= end-first, nil
}

// passMessages reads a range until it has passed countMax messages, or WorkBytes reaches workEnd.
func (c *Cursor) passMessages(ctx context.Context, start, end, countMax uint64, workEnd int) (count uint64, err error) {
	c.Seek(stream.Position{Offset: start})
	c.StopAt(end)
	for count < countMax && c.WorkBytes() < workEnd {
		e, err := c.Next(ctx)
		if e == nil {
			return count, err
		}
		if e.Gap == NoGap {
			count++
		}
	}
	return count, nil
}
