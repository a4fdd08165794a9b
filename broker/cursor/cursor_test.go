package cursor

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/triagemq/triagemq/broker/segment"
	"github.com/triagemq/triagemq/fsm/stream"
	"github.com/triagemq/triagemq/testing/faketime"
)

// shortStream is a Reader of the offsets 0 to 9.
type shortStream struct {
	Reader
	next       uint64
	hasBuffer  atomic.Bool
	batchBytes int64 // of the Kafka batch that each even offset starts
}

func (r *shortStream) TryNext(context.Context) (stream.Record, bool, error) {
	if r.next >= 10 {
		return stream.Record{}, false, nil
	}
	r.next++
	r.hasBuffer.Store(true)
	return stream.Record{Offset: r.next - 1}, true, nil
}

func (*shortStream) Extent() (segment.Extent, error) {
	return segment.Extent{ReadableEnd: 10, Next: 10}, nil
}

func (r *shortStream) ExpandedBytes() int64 { return int64(r.next+1) / 2 * r.batchBytes }

func (r *shortStream) Release() { r.hasBuffer.Store(false) }

func newShortCursor(limits *Limits) (*Cursor, *shortStream) {
	r := new(shortStream)
	return New(limits, func(from stream.Position) (Reader, error) {
		r.next = from.Offset
		return r, nil
	}), r
}

func TestCursorReadsAtAnyOffset(t *testing.T) {
	c, _ := newShortCursor(NewLimits(0))
	for _, offset := range []uint64{0, 1, 5, 2, 9} {
		if r, _ := c.Read(t.Context(), stream.Position{Offset: offset}); r.Offset != offset {
			t.Errorf("a read at offset %d returns offset %d", offset, r.Offset)
		}
	}
	if e, _ := c.Read(t.Context(), stream.Position{Offset: 10}); e != nil {
		t.Error("there is a record after the end")
	}
}

func TestATurnPaysForEachBatchAfterItsFirst(t *testing.T) {
	c, r := newShortCursor(NewLimits(0))
	r.batchBytes = 1 << 20
	offset := uint64(0)
	for turn, wantMiB := range [][]int{{0, 0, 1, 1, 2}, {0, 0, 0, 1}} {
		if err := c.AwaitTurn(t.Context()); err != nil {
			t.Fatal(err)
		}
		for _, want := range wantMiB {
			c.Read(t.Context(), stream.Position{Offset: offset})
			if got := c.WorkBytes() >> 20; got != want {
				t.Errorf("turn %d has cost %d MiB after offset %d, want %d", turn, got, offset, want)
			}
			offset++
		}
		c.EndTurn()
	}
}

func TestOnlyAFewCursorsKeepTheirBuffersAndOnlyBriefly(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		limits, signal := NewLimits(0), make(chan struct{})
		var readers []*shortStream
		startWaiting := func(cursors int) {
			for range cursors {
				c, r := newShortCursor(limits)
				c.Read(t.Context(), stream.Position{})
				readers = append(readers, r)
				go c.Await(t.Context(), signal)
			}
		}
		wantBuffers := func(when string, want int) {
			t.Helper()
			synctest.Wait()
			got := 0
			for _, r := range readers {
				if r.hasBuffer.Load() {
					got++
				}
			}
			if got != want {
				t.Errorf("%s, %d cursors have a buffer, want %d", when, got, want)
			}
		}
		unused, _ := newShortCursor(limits)
		go unused.Await(t.Context(), signal)
		synctest.Wait()
		startWaiting(parkedMax + 1)
		wantBuffers("at first", parkedMax)
		time.Sleep(parkedTimeMax)
		wantBuffers("after a long wait", 0)

		startWaiting(1)
		synctest.Wait()
		close(signal)
		wantBuffers("after a short wait", 1)
		startWaiting(1)
		wantBuffers("without a wait", 2)
	})
}
