package kafkabatch

import (
	"bytes"
	"math"
	"reflect"
	"testing"
)

func sourceWith(attributes byte) Batch {
	b := make(Batch, HeaderBytes)
	b[attributesAt+1] = attributes
	return b
}

func TestMergedRecordsKeepTheirContent(t *testing.T) {
	want := []Record{
		{TimestampMillis: math.MaxInt64, Key: []byte{}, Value: bytes.Repeat([]byte("value"), 50_000), headers: []byte{}},
		{OffsetDelta: 7, TimestampMillis: NoTimestamp, Key: []byte("k"), headerCount: 1, headers: []byte{2, 'h', 1}},
		{OffsetDelta: math.MaxInt32 - 1, TimestampMillis: math.MinInt64, Value: []byte{}, headers: []byte{}},
	}
	var m Merger
	for i := range 2 * (Zstd + 1) { // The second round reuses each codec.
		codec, sizeBytes := i%(Zstd+1), 0
		for _, r := range want {
			sizeBytes = m.SizeWith(&r)
			m.Add(sourceWith(byte(codec)|flagTransactional), 100+int64(r.OffsetDelta), &r)
		}
		b, offsets, err := m.Finish()
		if err != nil || offsets != math.MaxInt32 || b.BaseOffset() != 100 || b.Codec() != codec || len(b) > sizeBytes {
			t.Fatalf("codec %d: got %d offsets from %d in %d bytes with codec %d (%v)", codec, offsets, b.BaseOffset(), len(b), b.Codec(), err)
		}
		if b.Transactional() || b.ProducerID() != -1 || b.MaxTimestamp() != math.MaxInt64 || b.checksum() != uint32(b.int32At(crcAt)) {
			t.Errorf("codec %d: the header is %x", codec, b[:HeaderBytes])
		}
		records, err := NewDecoder(1).Open(t.Context(), b)
		for _, r := range want {
			var got Record
			if err != nil || records.Next(&got) != nil || !reflect.DeepEqual(got, r) {
				t.Fatalf("codec %d: record %d has changed (%v)", codec, r.OffsetDelta, err)
			}
		}
	}
}

func TestMergerAcceptsOnlyWhatABatchCanHold(t *testing.T) {
	created, appended := sourceWith(byte(Gzip)), sourceWith(flagAppendTime)
	for _, c := range []struct {
		first, second     Batch
		offset, timestamp int64
		want              bool
	}{
		{created, created, math.MaxInt32 - 1, 6, true},
		{created, created, math.MaxInt32, 5, false},
		{created, appended, 1, 5, false},
		{appended, created, 1, 5, false},
		{appended, appended, 1, 5, true},
		{appended, appended, 1, 6, false},
	} {
		var m Merger
		m.Add(c.first, 0, &Record{TimestampMillis: 5})
		if got := m.Accepts(c.second, c.offset, &Record{TimestampMillis: c.timestamp}); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
		b, _, _ := m.Finish()
		if b.Codec() != Uncompressed || b.HasAppendTime() != c.first.HasAppendTime() {
			t.Errorf("a batch of one tiny record has the attributes %b", b.attributes())
		}
	}
}
