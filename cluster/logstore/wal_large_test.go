package logstore

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"

	"github.com/triagemq/triagemq/fsm/piecewise"
	"github.com/triagemq/triagemq/testing/largealloc"
)

// TestLargeEntriesAreCopiedInPieces writes and reads an entry that fills its segment, with many
// small entries before it. Only a read from the file may allocate outside package piecewise.
func TestLargeEntriesAreCopiedInPieces(t *testing.T) {
	const segmentBytes, small = 6 << 20, 5000
	large := &raft.Log{Index: small + 1, Term: 3, Data: bytes.Repeat([]byte("abc"), segmentBytes/3), Extensions: []byte("sum")}
	stalls := func(w raft.LogStore) []string {
		noError(t, w.StoreLogs(entries("a", 1, 1, small)))
		var got raft.Log
		stacks := largealloc.Stacks(func() { noError(t, errors.Join(w.StoreLog(large), w.GetLog(large.Index, &got))) })
		if !sameEntry(&got, large) {
			t.Error("the entry that was read differs from the one that was stored")
		}
		return slices.DeleteFunc(stacks, func(stack string) bool {
			return strings.Contains(stack, "piecewise.Grow") || strings.Contains(stack, "readFrame")
		})
	}
	t.Run("without wrapper", func(t *testing.T) {
		w, err := wal.Open(t.TempDir(), wal.WithSegmentSize(segmentBytes), wal.WithLogger(hclog.NewNullLogger()))
		noError(t, err)
		defer w.Close()
		if len(stalls(w)) == 0 {
			t.Error("raft-wal no longer copies entries, so wal_large.go may be unnecessary")
		}
	})
	t.Run("with wrapper", func(t *testing.T) {
		w, err := OpenWAL(t.TempDir(), segmentBytes, hclog.NewNullLogger())
		noError(t, err)
		defer w.Close()
		for _, stack := range stalls(w) {
			t.Errorf("the entry is copied at once by %s", stack)
		}
	})
}

// TestEntriesSurviveTheReuseOfTheBuffer reads entries after later ones have overwritten the buffer.
func TestEntriesSurviveTheReuseOfTheBuffer(t *testing.T) {
	w, err := OpenWAL(t.TempDir(), 64<<20, hclog.NewNullLogger())
	noError(t, err)
	defer w.Close()
	var stored []*raft.Log
	for _, sizes := range [][]int{{1 << 20, 100, 300_000}, {100, 100}, {2 * reusedBytesMax, 500}, {1 << 20}} {
		first := len(stored)
		for _, sizeBytes := range sizes {
			index := len(stored) + 1
			stored = append(stored, &raft.Log{Index: uint64(index), Term: 1, Data: bytes.Repeat([]byte{byte(index)}, sizeBytes)})
		}
		noError(t, w.StoreLogs(stored[first:]))
	}
	for _, want := range stored {
		var got raft.Log
		noError(t, w.GetLog(want.Index, &got))
		if !sameEntry(&got, want) {
			t.Errorf("entry %d differs from the one that was stored", want.Index)
		}
	}
	if w.codec.isLent {
		t.Error("the buffer is not available for the next batch")
	}
	if kept := cap(w.codec.reused); kept < 1<<20 || kept > reusedBytesMax {
		t.Errorf("the codec keeps %d bytes, want enough for 1 MiB and at most %d", kept, reusedBytesMax)
	}
}

func TestEncodingAppendsToABufferWithContents(t *testing.T) {
	buffer := bytes.NewBufferString("earlier")
	noError(t, new(piecewiseCodec).Encode(&raft.Log{Index: 1, Term: 1}, buffer))
	if !strings.HasPrefix(buffer.String(), "earlier") {
		t.Errorf("the buffer has %q, want its earlier contents first", buffer)
	}
}

func TestLargeEntryIsEncodedToAnyWriter(t *testing.T) {
	entry := &raft.Log{Index: 1, Term: 1, Data: make([]byte, piecewise.PieceBytes+1)}
	var want bytes.Buffer
	noError(t, new(wal.BinaryCodec).Encode(entry, &want))
	var got strings.Builder
	noError(t, new(piecewiseCodec).Encode(entry, &got))
	if got.String() != want.String() {
		t.Error("the encoding differs from that of raft-wal")
	}
}

func TestSplitEncodedEntry(t *testing.T) {
	var buffer bytes.Buffer
	want := make([]byte, piecewise.PieceBytes+1)
	noError(t, new(piecewiseCodec).Encode(&raft.Log{Index: 300, Term: 1, Data: want}, &buffer))
	encoded := buffer.Bytes()
	const headBytes, lengthBytes = 4, 3
	dataEnd := headBytes + lengthBytes + len(want)
	if head, data, tail := splitEncodedEntry(encoded[:dataEnd]); len(head) != headBytes || len(data) != len(want) || len(tail) != 0 {
		t.Errorf("the parts have %d, %d and %d bytes, want %d, %d and 0", len(head), len(data), len(tail), headBytes, len(want))
	}
	for _, size := range []int{0, 1, headBytes, headBytes + 1, dataEnd - 1} {
		if _, data, _ := splitEncodedEntry(encoded[:size]); data != nil {
			t.Errorf("an entry that is cut off after %d bytes has %d bytes of data, want none", size, len(data))
		}
	}
}
