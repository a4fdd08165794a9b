package segment

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"

	"github.com/triagemq/triagemq/fsm/piecewise"
	"github.com/triagemq/triagemq/fsm/stream"
)

// OpenBody opens the body of the record that TryNext has just returned. The caller can then release
// the reader, and send a large body to a slow client without holding it in memory. The body stays
// readable until it is closed, even if retention removes its segment.
//
// If the file no longer has the bytes that TryNext verified, the last Read returns an error and no
// data.
func (r *Reader) OpenBody(record *stream.Record) (io.ReadCloser, error) {
	if r.expansion.current {
		return r.store.spill(record.Body), nil
	}
	f, err := r.store.dir.open(r.segment.SegmentID, os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	end := int64(r.position)
	return &body{file: f, position: end - int64(len(record.Body)), end: end, wantCRC: crc32.Checksum(record.Body, castagnoli)}, nil
}

// spill copies a body from a Kafka batch, which may be compressed in its segment, to a file without
// a name. If the disk is full, it copies the body in memory, so that consumers can still read.
func (s *Store) spill(data []byte) io.ReadCloser {
	f, err := os.CreateTemp(*s.dir.path.Load(), "body-")
	if err != nil {
		return io.NopCloser(bytes.NewReader(piecewise.Clone(data)))
	}
	removeErr := os.Remove(f.Name())
	_, err = f.Write(data)
	if errors.Join(removeErr, err) != nil {
		_ = f.Close()
		return io.NopCloser(bytes.NewReader(piecewise.Clone(data)))
	}
	return &body{file: f, end: int64(len(data)), wantCRC: crc32.Checksum(data, castagnoli)}
}

// body reads a range of a file and verifies its checksum.
type body struct {
	file          *os.File
	position, end int64
	crc, wantCRC  uint32
}

func (b *body) Read(p []byte) (int, error) {
	if b.position == b.end {
		return 0, io.EOF
	}
	p = p[:min(int64(len(p)), b.end-b.position)]
	if _, err := b.file.ReadAt(p, b.position); err != nil {
		return 0, fmt.Errorf("reading %s: %w", b.file.Name(), err)
	}
	position, crc := b.position+int64(len(p)), crc32.Update(b.crc, castagnoli, p)
	if position == b.end && crc != b.wantCRC {
		return 0, fmt.Errorf("%w: a message in %s changed while it was being sent", stream.ErrCorrupt, b.file.Name())
	}
	b.position, b.crc = position, crc
	return len(p), nil
}

func (b *body) Close() error { return b.file.Close() }
