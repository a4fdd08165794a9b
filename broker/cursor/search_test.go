package cursor

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/stream"
)

func TestFindSinceCountsEveryStoredRecord(t *testing.T) {
	p := newPartition(t)
	p.appendMessage()
	p.appendBatch(1, 2) // at the time 2
	p.end(1, true)      // at the time 4
	p.appendBatch(2, 1)
	for timeMillis, want := range []uint64{0, 0, 1, 3, 3, 4, 5} {
		c := p.cursorAt(0, Options{Stored: true, Uncommitted: true})
		got, err := c.FindSince(t.Context(), p.view(), int64(timeMillis))
		if got != want || err != nil {
			t.Errorf("the time %d gives the offset %d (error %v), want %d", timeMillis, got, err, want)
		}
	}

	before := *p.view()
	for _, first := range []uint64{3, 5} {
		p.deleteBefore(first)
		c := p.cursorAt(0, Options{Stored: true, Uncommitted: true})
		if got, err := c.FindSince(t.Context(), &before, 2); got != first || err != nil {
			t.Errorf("after a deletion, the result is %d (error %v), want %d", got, err, first)
		}
	}
}

func TestFindLastGivesUpInALargeAbortedTransaction(t *testing.T) {
	const batches, batchBytes = 20, searchBytesMax / 16
	p := newPartition(t)
	p.appendMessage()
	data := make([]byte, batchBytes)
	data[22] |= 1 << 4 // The batch is transactional.
	for range batches {
		p.log.AppendBatch(&p.writer, &stream.Batch{Data: data, Count: 1}, 1, stream.Retention{})
	}
	p.log.AppendMarker(&p.writer, stream.Marker{First: 1, Aborted: true}, 1, stream.Retention{})
	p.publish()
	got, ok, err := p.cursorAt(0, Options{}).FindLast(t.Context(), p.view().Next, 1)
	if got == 0 || got > batches || !ok || err != nil {
		t.Errorf("FindLast() = %d, %t, %v; want an offset within the transaction", got, ok, err)
	}
}
