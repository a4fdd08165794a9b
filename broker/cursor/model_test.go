package cursor

import (
	"context"
	"math"
	"testing"

	"pgregory.net/rapid"

	"github.com/triagemq/triagemq/fsm/stream"
)

// TestCursorMatchesItsModel changes a stream between the reads of several cursors.
func TestCursorMatchesItsModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := newPartition(t)
		cursors := []*Cursor{p.cursorAt(0, Options{}), p.cursorAt(0, Options{}), p.cursorAt(0, Options{Stored: true})}
		for range rapid.IntRange(40, 200).Draw(t, "steps") {
			p.change(t)
			p.use(t, cursors[rapid.IntRange(0, len(cursors)-1).Draw(t, "cursor")])
		}
		for _, c := range append(cursors, p.cursorAt(0, Options{})) {
			c.StopAt(math.MaxUint64)
			for p.checkNext(c) {
			}
		}
	})
}

func (p *partition) change(t *rapid.T) {
	producerID := rapid.Int64Range(1, 3).Draw(t, "producer")
	actions := []string{
		"join", "abort", "commit", "join", "abort", "commit", "seal", "message", "batch", "compact", "seal", "delete",
	}
	switch v := p.view(); rapid.SampledFrom(actions).Draw(t, "change") {
	case "message":
		p.appendMessage()
	case "batch":
		p.appendBatch(0, rapid.IntRange(1, 4).Draw(t, "records"))
	case "join":
		p.appendBatch(producerID, rapid.IntRange(1, 4).Draw(t, "records"))
	case "commit":
		p.end(producerID, false)
	case "abort":
		p.end(producerID, true)
	case "seal":
		p.seal()
	case "delete":
		p.deleteBefore(min(v.First()+rapid.Uint64Range(0, 6).Draw(t, "deleted"), v.Next))
	case "compact":
		if stable := v.SealedBefore(v.ReadableEnd()); stable > 0 {
			segments, batchOffsets := rapid.IntRange(1, stable).Draw(t, "segments"), rapid.Uint64Range(1, 6).Draw(t, "batch")
			p.compact(segments, batchOffsets, func() bool { return rapid.Bool().Draw(t, "keep") })
		}
	}
}

func (p *partition) use(t *rapid.T, c *Cursor) {
	offset := rapid.Uint64Range(0, p.view().Next+1).Draw(t, "offset")
	switch rapid.SampledFrom([]string{"read", "read", "read", "unread", "release", "seek", "stop", "last"}).Draw(t, "use") {
	case "read":
		for range rapid.IntRange(1, 4).Draw(t, "entries") {
			p.checkNext(c)
		}
	case "unread":
		before := c.Position()
		p.checkNext(c)
		c.Unread()
		if c.Position() != before {
			t.Fatalf("Unread moves the cursor from %v to %v", before, c.Position())
		}
	case "release":
		c.Release()
	case "seek":
		c.Seek(stream.Position{Offset: offset})
	case "stop":
		c.StopAt(offset + 8)
	case "last":
		p.checkLast(rapid.Uint64Range(1, 9).Draw(t, "last"))
	}
}

// checkNext compares one entry with the model, and reports whether there was one. A cursor may
// still return what it had begun to read before a swap or a deletion.
func (p *partition) checkNext(c *Cursor) bool {
	v, from := p.view(), c.Position().Offset
	e, err := c.Next(context.Background())
	p.must(err)
	switch {
	case e == nil && from < min(v.ReadableEnd(), c.stop):
		p.t.Fatalf("the cursor ends at %d, before the readable end %d", from, v.ReadableEnd())
	case e == nil:
		return false
	case e.End <= from || e.End != c.Position().Offset:
		p.t.Fatalf("an entry at %d ends at %d, and the cursor is at %v", from, e.End, c.Position())
	case e.Offset > from || !c.stored && (e.Offset != from || e.End > c.stop):
		p.t.Fatalf("an entry at %d covers %d to %d, and the cursor stops at %d", from, e.Offset, e.End, c.stop)
	case e.End > v.ReadableEnd():
		p.t.Fatalf("an entry ends at %d, after the readable end %d", e.End, v.ReadableEnd())
	case e.Gap == Removed && e.End > v.First():
		p.t.Fatalf("offsets up to %d count as removed, but the first is %d", e.End, v.First())
	case e.Gap == NoGap && !e.IsBatch() && string(e.Body) != bodyAt(from):
		p.t.Fatalf("offset %d has the body %q", from, e.Body)
	}
	_, inTransaction := e.Transaction()
	for offset := from; offset < e.End && e.Gap != Removed; offset++ {
		s := p.slots[offset]
		if first, isOpen := p.open[s.producerID]; isOpen && offset >= first && e.Gap != Compacted && s.gap != Compacted {
			p.t.Fatalf("offset %d belongs to an open transaction", offset)
		}
		isSparse := e.IsBatch() && !inTransaction && s.gap == Compacted
		if e.Gap != s.gap && e.Gap != s.was && !isSparse || e.Gap == NoGap && s.was != NoGap && !isSparse {
			p.t.Fatalf("offset %d has the gap %d, want %+v", offset, e.Gap, s)
		}
	}
	return true
}

func (p *partition) checkLast(n uint64) {
	v := p.view()
	want, left := v.ReadableEnd(), n
	for want > v.First() && left > 0 {
		want--
		if p.slots[want].gap == NoGap {
			left--
		}
	}
	got, ok, err := p.cursorAt(0, Options{}).FindLast(context.Background(), v.Next, n)
	p.must(err)
	if got != want || ok != (left == 0) {
		p.t.Fatalf("the last %d messages start at %d (%t), want %d with %d too few", n, got, ok, want, left)
	}
}
