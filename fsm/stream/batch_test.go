package stream

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/triagemq/triagemq/testing/seeds"
)

// batchOf returns a batch whose bytes are all 0xff, so that every overwritten one shows.
func batchOf(count uint32, sizeBytes int, timestampMillis int64) *Batch {
	return &Batch{Data: bytes.Repeat([]byte{0xff}, sizeBytes), Count: count, MaxTimestampMillis: timestampMillis}
}

func TestABatchIsStoredAsReceived(t *testing.T) {
	files, log := memorySink{}, NewLog(1)
	w := &Writer{Sink: files}
	log.Append(w, &Message{}, 1, Retention{})
	for _, sizeBytes := range []int{BatchHeadBytes, 2 * copiedBodyBytesMax} {
		b, first := batchOf(3, sizeBytes, 0), log.View().Next
		log.AppendBatch(w, b, 1, Retention{})
		want := batchOf(3, sizeBytes, 0).Data
		if !bytes.Equal(b.Data, want) {
			t.Error("AppendBatch() changed its input")
		}
		binary.BigEndian.PutUint64(want, first)
		clear(want[12:16])
		if got, _ := files.seek(t, log.View(), Position{Offset: first}); !bytes.Equal(got.Body, want) {
			t.Errorf("the stored batch is\n%x, want\n%x", got.Body, want)
		}
	}
}

func TestAppendTimeReplacesTheTimestampOfABatch(t *testing.T) {
	files, log := memorySink{}, NewLog(1)
	log.AppendBatch(&Writer{Sink: files}, &Batch{Data: make([]byte, 99), Count: 1, MaxTimestampMillis: 900, UseAppendTime: true}, 5, Retention{})
	r, _ := files.seek(t, log.View(), Position{})
	if got := binary.BigEndian.Uint16(r.Body[21:]); got != 8 {
		t.Errorf("attributes = %#x, want 0x8", got)
	}
	if got := binary.BigEndian.Uint64(r.Body[35:]); got != 5 {
		t.Errorf("greatest timestamp = %d, want 5", got)
	}
	if binary.BigEndian.Uint32(r.Body[17:]) != crc32.Checksum(r.Body[21:], castagnoli) {
		t.Error("the batch does not match its checksum")
	}
	if r.MaxTimestampMillis != 5 {
		t.Errorf("the record's running maximum = %d, want 5", r.MaxTimestampMillis)
	}
}

// TestEveryOffsetFindsItsRecord also checks the bound on timestamps, among batches and messages.
func TestEveryOffsetFindsItsRecord(t *testing.T) {
	random, retention := rand.New(rand.NewPCG(seeds.First(t, 1), 0)), Retention{SegmentBytes: 200_000}
	files, log := memorySink{}, NewLog(1)
	w := &Writer{Sink: files}
	var firstOffsets []uint64 // by offset
	var greatest []int64      // the greatest timestamp up to each offset
	for now, maxMillis := int64(1000), int64(0); now < 1100; now++ {
		first, timestampMillis := log.View().Next, now
		if now < 1003 || random.IntN(3) == 0 {
			log.Append(w, &Message{}, now, retention)
		} else {
			timestampMillis = now - 30 + random.Int64N(now-1000)
			log.AppendBatch(w, batchOf(1+random.Uint32N(4), 10_000, timestampMillis), now, retention)
		}
		maxMillis = max(maxMillis, timestampMillis)
		for range log.View().Next - first {
			firstOffsets, greatest = append(firstOffsets, first), append(greatest, maxMillis)
		}
	}
	if err := log.Check(); err != nil {
		t.Fatal(err)
	}
	for offset, want := range firstOffsets {
		r, _ := files.seek(t, log.View(), Position{Offset: uint64(offset)})
		if r.Offset != want {
			t.Fatalf("a seek to %d found the record at %d, want %d", offset, r.Offset, want)
		}
		if bound := log.View().Timestamps.Bound(&r); bound < greatest[offset] {
			t.Fatalf("the bound at offset %d is %d, but a timestamp is %d", offset, bound, greatest[offset])
		}
	}
}

func TestOffsetsOfASegmentFitInto32Bits(t *testing.T) {
	log := NewLog(1)
	for range 4 {
		log.AppendBatch(&Writer{}, batchOf(BatchOffsetsMax, BatchHeadBytes, 0), 1, Retention{})
	}
	for s := range log.View().Segments() {
		if s.Next-s.First >= 1<<32 {
			t.Errorf("a segment has %d offsets", s.Next-s.First)
		}
	}
}

func TestSalvageLosesAllOffsetsOfACorruptBatch(t *testing.T) {
	files, log := memorySink{}, NewLog(1)
	for range 3 {
		log.AppendBatch(&Writer{Sink: files}, batchOf(10, 100, 0), 1, Retention{})
	}
	segment := log.View().Tail
	second := len(SegmentHead) + batchDataAt + 100
	for _, at := range []int{0, recordHeadBytes + 3, batchDataAt + 70} { // the length, the count, a record
		file := bytes.Clone(files[segment.SegmentID])
		file[second+at] ^= 1
		done, err := Salvage(segment, nil, []io.ReaderAt{bytes.NewReader(file)}, io.Discard)
		if want := []Gap{{10, 19}}; err != nil || !slices.Equal(done.Lost, want) {
			t.Errorf("with byte %d corrupt, Salvage() loses %v (error %v), want %v", at, done.Lost, err, want)
		}
	}
}

// The hashes are those that Kafka's own tests expect.
func TestKeysAreHashedAsInKafka(t *testing.T) {
	for key, want := range map[string]int32{
		"21": -973932308, "foobar": -790332482, "a-little-bit-long-string": -985981536, "abc": 479470107,
	} {
		if got := int32(murmur2([]byte(key))); got != want {
			t.Errorf("murmur2(%q) = %d, want %d", key, got, want)
		}
	}
}
