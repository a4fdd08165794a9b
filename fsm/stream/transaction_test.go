package stream

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"reflect"
	"slices"
	"testing"
)

// transactionLog is a log with its files.
type transactionLog struct {
	Log
	files  memorySink
	writer Writer
}

func newTransactionLog() *transactionLog {
	files := memorySink{}
	return &transactionLog{Log: NewLog(7), files: files, writer: Writer{Sink: files}}
}

// transact appends a transaction with one batch of two records.
func (l *transactionLog) transact(producerID int64, aborted bool) {
	first, data := l.view.Next, make([]byte, BatchHeadBytes)
	data[batchAttributesAt+1] = batchTransactionalBit
	binary.BigEndian.PutUint64(data[batchProducerIDAt:], uint64(producerID))
	l.AppendBatch(&l.writer, &Batch{Data: data, Count: 2}, 1, Retention{})
	l.AppendMarker(&l.writer, Marker{ProducerID: producerID, First: first, Aborted: aborted}, 1, Retention{})
}

// threeTransactions aborts at the offsets 2 and 8, and commits at 5.
func threeTransactions() (*transactionLog, []AbortedRange) {
	l := newTransactionLog()
	l.transact(11, true)
	l.transact(12, false)
	l.transact(13, true)
	return l, []AbortedRange{{11, 0, 2}, {13, 6, 8}}
}

func recordsOf(t *testing.T, file []byte, s Segment) (records []Record) {
	t.Helper()
	for b := file[len(SegmentHead):s.RecordsEnd]; len(b) > 0; b = b[RecordBytes(b):] {
		r, err := ParseRecord(b[:RecordBytes(b)])
		if err != nil {
			t.Fatal(err)
		}
		records = append(records, r)
	}
	return records
}

func TestAbortedRangesMoveIntoTheSealedSegment(t *testing.T) {
	l, want := threeTransactions()
	if !slices.Equal(l.view.Aborted, want) {
		t.Errorf("the tail has the ranges %v, want %v", l.view.Aborted, want)
	}
	l.Seal(&l.writer)
	l.Seal(&l.writer)
	if err := l.Check(); err != nil || l.view.Len() != 1 {
		t.Fatalf("the sealed log has %d segments and the error %v, want one and none", l.view.Len(), err)
	}
	s := l.view.At(0)
	file := l.files[s.SegmentID]
	if _, err := ParseIndex(file[s.RecordsEnd:s.IndexEnd()]); err != nil {
		t.Error(err)
	}
	if got, err := ParseAborted(file[s.IndexEnd():]); !slices.Equal(got, want) {
		t.Errorf("the file has the ranges %v (error %v), want %v", got, err, want)
	}
	records := recordsOf(t, file, s)
	if id, ok := records[2].Transaction(); id != 12 || !ok {
		t.Errorf("the second batch belongs to the transaction of %d (%t), want 12", id, ok)
	}
	if got, want := *records[3].Marker, (Marker{ProducerID: 12, First: 3}); got != want {
		t.Errorf("the second marker is %+v, want %+v", got, want)
	}
	file[len(file)-crcBytes-1] ^= 1
	if _, err := ParseAborted(file[s.IndexEnd():]); !errors.Is(err, ErrCorrupt) {
		t.Errorf("a changed table gives the error %v, want ErrCorrupt", err)
	}
}

func TestManyAbortsSealASegment(t *testing.T) {
	l := newTransactionLog()
	for range AbortedRangesMax + 1 {
		l.transact(11, true)
	}
	v := l.View()
	if len(v.Aborted) != 1 || v.At(0).AbortedCount != AbortedRangesMax {
		t.Errorf("the tail has %d ranges and the first segment %d, want 1 and the limit", len(v.Aborted), v.At(0).AbortedCount)
	}
}

func TestMarkersAreNotMessages(t *testing.T) {
	l, _ := threeTransactions()
	l.Seal(&l.writer)
	l.transact(14, true)
	for _, step := range []struct{ deleteBefore, want uint64 }{{0, 8}, {8, 3}, {9, 2}, {12, 0}} {
		l.DeleteBefore(step.deleteBefore)
		restored, err := RestoreLog(l.view)
		if err != nil || restored.view.Vacant != l.view.Vacant {
			t.Fatalf("from offset %d on, the log does not restore: %v", step.deleteBefore, err)
		}
		if got := l.view.Messages(); got != step.want {
			t.Errorf("from offset %d on, there are %d messages, want %d", step.deleteBefore, got, step.want)
		}
	}
}

func TestLagLeavesOutFinalMarkersAndAborts(t *testing.T) {
	l, _ := threeTransactions()
	for offset, want := range map[uint64]uint64{0: 5, 4: 1, 5: 0, 9: 0} {
		if got := l.view.Lag(offset); got != want {
			t.Errorf("the lag at offset %d is %d, want %d", offset, got, want)
		}
	}
	l.SetOpenFrom(6, true)
	if got := l.view.Lag(5); got != 3 {
		t.Errorf("the lag before an open transaction is %d, want 3", got)
	}
	l.SetOpenFrom(0, false)
	l.Append(&l.writer, &Message{}, 1, Retention{})
	if got := l.view.Lag(9); got != 1 {
		t.Errorf("the lag before a further message is %d, want 1", got)
	}
}

func TestReadableEnd(t *testing.T) {
	l, _ := threeTransactions()
	check := func(when string, want uint64) {
		t.Helper()
		if got := l.view.ReadableEnd(); got != want {
			t.Errorf("%s, the readable end is %d, want %d", when, got, want)
		}
	}
	check("at first", 9)
	l.SetOpenFrom(0, true)
	check("with a transaction from offset 0", 0)
	l.DeleteBefore(4)
	check("after its first records were deleted", 4)
	l.SetOpenFrom(0, false)
	check("after its end", 9)
}

func TestAbortedRangeCoversOnlyItsBatches(t *testing.T) {
	a := AbortedRange{ProducerID: 11, First: 3, Marker: 6}
	for offset, want := range map[uint64]bool{2: false, 3: true, 5: true, 6: false} {
		if a.Covers(11, offset) != want || a.Covers(12, offset) {
			t.Errorf("the range %+v is wrong about offset %d", a, offset)
		}
	}
	for _, r := range []Record{{}, {Count: 1, Message: Message{Body: make([]byte, BatchHeadBytes)}}} {
		if _, ok := r.Transaction(); ok {
			t.Errorf("the record %+v belongs to a transaction", r)
		}
	}
}

func TestSegmentKnowsItsLowestAbortedOffset(t *testing.T) {
	var s Segment
	for _, step := range []struct{ first, want uint64 }{{5, 5}, {7, 5}, {3, 3}} {
		s.noteAborted(step.first)
		if s.AbortedFrom != step.want {
			t.Errorf("after a range from %d, the lowest offset is %d, want %d", step.first, s.AbortedFrom, step.want)
		}
	}
}

func TestCheckRefusesInvalidTransactions(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*View)
		want   string
	}{
		"open before the end":  {func(v *View) { v.HasOpen, v.OpenFrom = true, v.Next-1 }, ""},
		"open at the end":      {func(v *View) { v.HasOpen, v.OpenFrom = true, v.Next }, "starts after the end"},
		"a future marker":      {func(v *View) { v.Aborted[1].Marker = v.Next }, "does not end in the newest"},
		"an empty range":       {func(v *View) { v.Aborted[1].First = 8 }, "does not end in the newest"},
		"a repeated range":     {func(v *View) { v.Aborted[1] = v.Aborted[0] }, "does not end in the newest"},
		"another lowest":       {func(v *View) { v.Tail.AbortedFrom = 1 }, "does not match its aborted"},
		"another count":        {func(v *View) { v.Tail.AbortedCount++ }, "does not match its aborted"},
		"too many markers":     {func(v *View) { v.FinalMarkers = 5 }, "more markers than"},
		"too many uncommitted": {func(v *View) { v.FinalUncommitted = 10 }, "more markers than"},
		"too many vacant":      {func(v *View) { v.Tail.Vacant = 10 }, "too many vacant offsets"},
	} {
		l, _ := threeTransactions()
		c.change(&l.view)
		wantError(t, name, l.Check(), c.want)
	}
}

// TestSalvageKeepsAborts corrupts each byte of a segment in turn.
func TestSalvageKeepsAborts(t *testing.T) {
	for _, sealed := range []bool{false, true} {
		l, want := threeTransactions()
		if sealed {
			l.Seal(&l.writer)
		}
		s := l.view.At(0)
		for at := range s.Bytes {
			file := slices.Clone(l.files[s.SegmentID])
			file[at] ^= 0x40
			var out bytes.Buffer
			done, err := Salvage(s, l.view.Aborted, []io.ReaderAt{bytes.NewReader(file)}, &out)
			if err != nil || done.UnknownAborts != 0 {
				t.Fatalf("with byte %d corrupt, %d aborts are unknown, and the error is %v", at, done.UnknownAborts, err)
			}
			var markers []AbortedRange
			for _, r := range recordsOf(t, out.Bytes(), done.Segment) {
				if r.IsMarker() && r.Marker.Aborted {
					markers = append(markers, r.AbortedRange())
				}
			}
			if !slices.Equal(markers, want) {
				t.Fatalf("with byte %d corrupt, the abort markers are %v, want %v", at, markers, want)
			}
			if table, _ := ParseAborted(out.Bytes()[done.Segment.IndexEnd():]); sealed && !slices.Equal(table, want) {
				t.Fatalf("with byte %d corrupt, the table is %v, want %v", at, table, want)
			}
			replaced := l.Log
			replaced.Replace(&done)
			if err := replaced.Check(); err != nil {
				t.Fatalf("with byte %d corrupt: %v", at, err)
			}
		}
	}
}

func TestSalvageCountsAbortsThatItCannotRebuild(t *testing.T) {
	l, _ := threeTransactions()
	l.Seal(&l.writer)
	s := l.view.At(0)
	truncated := l.files[s.SegmentID][:s.RecordsEnd-1]
	done, err := Salvage(s, nil, []io.ReaderAt{bytes.NewReader(truncated)}, io.Discard)
	if err != nil || done.UnknownAborts != 1 {
		t.Errorf("%d aborts are unknown (error %v), want 1", done.UnknownAborts, err)
	}
	if want := []Gap{{8, 8}}; !reflect.DeepEqual(done.Lost, want) {
		t.Errorf("the losses are %v, want %v", done.Lost, want)
	}
}
