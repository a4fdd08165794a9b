package cursor

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/triagemq/triagemq/broker/segment"
	"github.com/triagemq/triagemq/fsm/stream"
	"github.com/triagemq/triagemq/testing/faketime"
)

func TestCursorStopsExactlyAtTheOldestOpenTransaction(t *testing.T) {
	p := newPartition(t)
	p.appendMessage()
	p.appendBatch(1, 2)
	p.appendMessage()
	p.appendBatch(2, 1)
	c := p.cursorAt(0, Options{})
	p.wantRest(c, "m")
	p.wantRest(p.cursorAt(3, Options{}), "")
	p.wantRest(p.cursorAt(0, Options{Uncommitted: true}), "mmmmm")
	p.end(1, false)
	p.wantRest(c, "mmm")
	p.end(2, true)
	p.wantRest(c, "AMM")
	p.wantRest(p.cursorAt(0, Options{Uncommitted: true}), "mmmmmMM")
}

// Deleting records moves the readable end into the open transaction.
func TestDeletionDoesNotRevealAnOpenTransaction(t *testing.T) {
	for _, o := range []Options{{}, {Stored: true}} {
		p := newPartition(t)
		p.appendMessage()
		p.appendBatch(1, 4)
		c := p.cursorAt(0, o)
		p.wantRest(c, "m")
		p.deleteBefore(3)
		p.wantRest(c, "RR")
		p.end(1, true)
		p.wantRest(c, "AAM")
	}
}

func TestOnlyTheEndOfATransactionEndsAWait(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		p := newPartition(t)
		p.appendBatch(1, 1)
		c := p.cursorAt(0, Options{})
		p.wantRest(c, "")
		p.wantRest(p.cursorAt(0, Options{Uncommitted: true}), "m") // The files are now up to date.
		woken := make(chan error, 1)
		go func() { woken <- c.AwaitMessage(t.Context()) }()
		synctest.Wait()
		if len(woken) > 0 || p.store.Readable(testSerial, 0) == nil {
			t.Error("a record of an open transaction ends the wait")
		}
		p.end(1, false)
		p.must(<-woken)
		if p.store.Readable(testSerial, 0) != nil {
			t.Error("a reader must wait although the transaction has ended")
		}
		p.wantRest(c, "mM")
	})
}

// abortAcrossSegments stores a message and an aborted batch in one segment, and the marker in the
// next.
func abortAcrossSegments(t *testing.T) *partition {
	p := newPartition(t)
	p.appendMessage()
	p.appendBatch(1, 2)
	p.seal()
	p.end(1, true)
	p.appendMessage()
	p.seal()
	return p
}

func TestBufferedBatchIsNotJudgedByALaterView(t *testing.T) {
	p := abortAcrossSegments(t)
	c := p.cursorAt(0, Options{})
	_, err := c.Next(t.Context())
	p.must(err)
	p.compact(2, 1, func() bool { return true })
	p.wantRest(c, "CCCm")
}

func TestCorruptAbortedTableIsRepairedOrReported(t *testing.T) {
	p := abortAcrossSegments(t)
	p.wantRest(p.cursorAt(0, Options{Uncommitted: true}), "mmmMm")
	path := filepath.Join(p.dir, p.view().At(1).Name())
	file, err := os.ReadFile(path)
	p.must(err)
	file[p.view().At(1).IndexEnd()+7]++ // the producer
	p.must(os.WriteFile(path, file, 0o600))

	c := p.cursorAt(1, Options{})
	for range 2 {
		if e, err := c.Next(t.Context()); e != nil || !errors.Is(err, segment.ErrDamaged) {
			t.Fatalf("Next() = %+v, %v; want ErrDamaged", e, err)
		}
	}
	p.peer = abortAcrossSegments(t)
	p.wantRest(c, "AAMm")
}

func TestSkippingCountsAsWorkAndAsReplay(t *testing.T) {
	p := newPartition(t)
	p.appendBatch(1, 1000)
	p.appendBatch(1, 1000)
	p.end(1, true)
	c := p.cursorAt(0, Options{Limits: NewLimits(1)})
	c.LimitReplay(p.view().Next)
	e, err := c.Next(t.Context())
	p.must(err)
	if e.End != 1000 || c.WorkBytes() < seekWorkBytes+len(e.Body) {
		t.Errorf("the first entry ends at %d and costs %d, want one batch and its size", e.End, c.WorkBytes())
	}
	if c.replay.readBytes < len(e.Body) {
		t.Errorf("%d bytes count as replayed, want at least %d", c.replay.readBytes, len(e.Body))
	}
}

func TestRecordsBeforeTheStartTimeAreEarly(t *testing.T) {
	p := newPartition(t)
	p.appendMessage()
	p.appendBatch(1, 2)
	p.appendMessage()
	c := p.cursorAt(0, Options{})
	c.Seek(stream.Position{TimeMillis: 4})
	p.wantRest(c, "E")
	p.end(1, false)
	p.wantRest(c, "EEmM")

	later := p.cursorAt(0, Options{})
	later.Seek(stream.Position{TimeMillis: 7})
	p.wantRest(later, "EEEEE")
	p.appendMessage()
	p.appendMessage()
	p.wantRest(later, "Em")
}

func TestCursorNamesTheTransactionOfAMessage(t *testing.T) {
	p := newPartition(t)
	p.appendMessage()
	p.appendBatch(7, 2)
	p.appendMessage()
	p.end(7, false)
	c := p.cursorAt(0, Options{})
	for _, offset := range []uint64{1, 2, 3, 0} {
		_, err := c.Read(t.Context(), stream.Position{Offset: offset})
		p.must(err)
		producerID, ok := c.Transaction()
		if ok != (p.slots[offset].producerID != 0) || ok && producerID != 7 {
			t.Errorf("at offset %d, Transaction() = %d, %t", offset, producerID, ok)
		}
	}
}

func TestEachGapIsALossOrVacantOrEarly(t *testing.T) {
	for gap, want := range map[Gap][2]bool{
		NoGap: {}, Early: {}, Removed: {true, false}, Lost: {true, false},
		Compacted: {false, true}, Marker: {false, true}, Aborted: {false, true},
	} {
		if got := [2]bool{gap.IsLoss(), gap.IsVacant()}; got != want {
			t.Errorf("gap %d is a loss and is vacant: %v, want %v", gap, got, want)
		}
	}
}
