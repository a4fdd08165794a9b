package stream

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"sort"
)

// IndexEntry locates one record of a segment.
type IndexEntry struct {
	Offset     uint64
	TimeMillis int64
	Position   uint32 // of the record's first byte
}

// Index is the sparse index of a segment, in ascending order. Its first entry is the segment's
// first record.
type Index []IndexEntry

// An index gets an entry every indexIntervalBytes. When it is full, every other entry is dropped
// and the interval doubles. A seek therefore scans 64 KiB, or at most 1/512 of a large segment.
const (
	indexIntervalBytes = 64 << 10
	indexEntriesMax    = 1024
	indexEntryBytes    = 8 + 8 + 4
)

// with returns the index after a record has been appended. It never changes the existing entries in
// place, because a View may share them.
func (x Index) with(e IndexEntry) Index {
	if len(x) > 0 && e.Position-x[len(x)-1].Position < indexInterval(e.Position) {
		return x
	}
	if len(x) >= indexEntriesMax {
		thinned := make(Index, 0, len(x))
		for i := 0; i < len(x); i += 2 {
			thinned = append(thinned, x[i])
		}
		x = thinned
	}
	return append(x, e)
}

// indexInterval returns the distance between index entries near a position.
func indexInterval(position uint32) uint32 {
	interval := uint32(indexIntervalBytes)
	for position/indexEntriesMax >= interval {
		interval *= 2
	}
	return interval
}

// Find returns the entry from which a scan reaches the first record at or after p soonest. The
// index must not be empty.
func (x Index) Find(p Position) IndexEntry {
	after := sort.Search(len(x), func(i int) bool { return x[i].Offset > p.Offset && x[i].TimeMillis >= p.TimeMillis })
	return x[max(after-1, 0)]
}

// Append appends the encoding that follows the records of a sealed segment.
func (x Index) Append(dst []byte) []byte {
	start := len(dst)
	for _, e := range x {
		dst = binary.BigEndian.AppendUint64(dst, e.Offset)
		dst = binary.BigEndian.AppendUint64(dst, uint64(e.TimeMillis))
		dst = binary.BigEndian.AppendUint32(dst, e.Position)
	}
	return binary.BigEndian.AppendUint32(dst, crc32.Checksum(dst[start:], castagnoli))
}

// ParseIndex verifies and decodes the bytes of a sealed segment from Segment.RecordsEnd to
// Segment.IndexEnd.
func ParseIndex(b []byte) (Index, error) {
	b, ok := verifyTable(b, indexEntryBytes)
	if !ok {
		return nil, fmt.Errorf("%w: the index does not match its checksum", ErrCorrupt)
	}
	x := make(Index, 0, len(b)/indexEntryBytes)
	for ; len(b) > 0; b = b[indexEntryBytes:] {
		x = append(x, IndexEntry{binary.BigEndian.Uint64(b), int64(binary.BigEndian.Uint64(b[8:])), binary.BigEndian.Uint32(b[16:])})
	}
	return x, nil
}

// verifyTable returns the entries of a table that has at least one, and ends with their checksum.
func verifyTable(b []byte, entryBytes int) (entries []byte, ok bool) {
	end := len(b) - crcBytes
	if end < entryBytes || end%entryBytes != 0 {
		return nil, false
	}
	return b[:end], crc32.Checksum(b[:end], castagnoli) == binary.BigEndian.Uint32(b[end:])
}
