package segment

import (
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"

	"github.com/triagemq/triagemq/fsm/stream"
)

// Peers gives a Store access to the copies that other nodes have of its segments.
type Peers interface {
	// Nodes lists the other nodes, in the order in which to ask them.
	Nodes() []string
	// ReadPart returns the result of another node's Store.ReadPart.
	ReadPart(ctx context.Context, node string, p Part) ([]byte, error)
}

// Part names the bytes of a segment from a position on.
type Part struct {
	stream.SegmentID
	Position uint32
}

// Append appends the encoding in which a node asks another for the part. The generation comes last,
// and is left out if it is 0, which is what nodes before feature level 6 send and expect.
func (p Part) Append(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint64(dst, p.Stream)
	dst = binary.BigEndian.AppendUint64(dst, p.First)
	dst = binary.BigEndian.AppendUint32(dst, p.Position)
	if p.Generation == 0 {
		return dst
	}
	return binary.BigEndian.AppendUint64(dst, p.Generation)
}

// ParsePart decodes the result of Part.Append.
func ParsePart(b []byte) (p Part, err error) {
	const fixedBytes = 8 + 8 + 4
	if len(b) < fixedBytes {
		return p, errors.New("the request for a part of a segment is truncated")
	}
	p.Stream, p.First = binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])
	p.Position = binary.BigEndian.Uint32(b[16:])
	if len(b) >= fixedBytes+8 {
		p.Generation = binary.BigEndian.Uint64(b[fixedBytes:])
	}
	return p, nil
}

const partBytes = 512 << 10

// ReadPart returns up to 512 KiB of a segment for another node, which must verify them. It returns
// nothing if this node does not have the part.
func (s *Store) ReadPart(ctx context.Context, p Part) ([]byte, error) {
	segment, err := s.writtenSegment(ctx, p.SegmentID)
	if errors.Is(err, ErrGone) || err == nil && p.Position >= segment.Bytes {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	b := make([]byte, min(partBytes, segment.Bytes-p.Position))
	n, _ := s.readAt(ctx, p.SegmentID, b, p.Position)
	if n < len(b) {
		s.suspect(p.SegmentID)
	}
	return b[:n], nil
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// source is one node's copy of a segment. Any part of it may be corrupt or missing.
type source struct {
	segment stream.Segment
	read    func(position uint32) ([]byte, error)
	failed  bool   // the node did not answer, and is not asked again
	start   uint32 // the position of window
	window  []byte // the bytes that were read last
	// The copy had nothing at missingFrom. Up to missingTo it is not asked again, or a missing file
	// would cost a request for each record.
	missingFrom, missingTo uint32
}

// sources returns this node's copy of a segment, followed by those of the other nodes.
func (s *Store) sources(ctx context.Context, segment stream.Segment) []*source {
	sources := []*source{{segment: segment, read: func(position uint32) ([]byte, error) {
		return s.ReadPart(ctx, Part{segment.SegmentID, position})
	}}}
	for _, node := range s.cfg.Peers.Nodes() {
		sources = append(sources, &source{segment: segment, read: func(position uint32) ([]byte, error) {
			return s.cfg.Peers.ReadPart(ctx, node, Part{segment.SegmentID, position})
		}})
	}
	return sources
}

// bytes returns a range of the copy, or nil if it does not have all of it.
func (c *source) bytes(position, length uint32) []byte {
	if position < c.start || position-c.start > uint32(len(c.window)) {
		c.window = nil
	} else {
		c.window = c.window[position-c.start:]
	}
	for c.start = position; uint32(len(c.window)) < length; {
		end := position + uint32(len(c.window))
		if c.failed || c.missingFrom <= end && end < c.missingTo {
			return nil
		}
		part, err := c.read(end)
		if c.failed = err != nil; len(part) == 0 {
			c.missingFrom, c.missingTo = end, end+partBytes
			return nil
		}
		c.window = append(c.window, part...)
	}
	return c.window[:length]
}

// record returns the record at a position and the offset after it, or nil unless it is intact and
// has the expected offset.
func (c *source) record(position uint32, offset uint64) (encoded []byte, next uint64) {
	prefix := c.bytes(position, stream.RecordPrefixBytes)
	if prefix == nil || stream.RecordBytes(prefix) > min(c.segment.RecordsEnd-position, recordBytesMax) {
		return nil, 0
	}
	encoded = c.bytes(position, stream.RecordBytes(prefix))
	record, err := stream.ParseRecord(encoded)
	if err != nil || record.Offset != offset {
		return nil, 0
	}
	return encoded, record.Next()
}

// matches reports whether the whole copy has the segment's replicated checksum.
func (c *source) matches() bool {
	var sum uint32
	for position := uint32(0); position < c.segment.Bytes; {
		b := c.bytes(position, min(partBytes, c.segment.Bytes-position))
		if b == nil {
			return false
		}
		sum, position = crc32.Update(sum, castagnoli, b), position+uint32(len(b))
	}
	return sum == c.segment.CRC
}
