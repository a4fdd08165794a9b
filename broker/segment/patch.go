package segment

import (
	"context"
	"errors"
	"os"
	"slices"

	"github.com/triagemq/triagemq/fsm/stream"
)

const (
	patchBytesMax = 1 << 20
	// gapsMax limits the unreadable ranges that are remembered for a segment.
	gapsMax = 64
)

// patch writes the head, records and index that it finds in the sources to a segment's file,
// except for those that it finds in present. It returns the offsets that no source has.
func (s *Store) patch(ctx context.Context, segment stream.Segment, sources []*source, present *source) (gaps []gap, err error) {
	p := patcher{store: s, segment: segment, sources: sources, present: present}
	if err := p.open(); err != nil {
		return nil, err
	}
	if present == nil || string(present.bytes(0, headBytes)) != stream.SegmentHead {
		p.write(0, []byte(stream.SegmentHead))
	}
	p.patchIndex()
	p.patchAborted()
	position, offset := headBytes, segment.First
	for position < segment.RecordsEnd && p.err == nil && ctx.Err() == nil {
		if length, next := p.patchRecord(position, offset); length > 0 {
			position, offset = position+length, next
			continue
		}
		resume := p.entryAfter(position)
		if n := len(gaps); n > 0 && (gaps[n-1].next == offset || n == gapsMax) {
			gaps[n-1].next = resume.Offset
		} else {
			gaps = append(gaps, gap{offset, resume.Offset})
		}
		position, offset = resume.Position, resume.Offset
	}
	p.flush()
	return gaps, errors.Join(p.err, s.syncAndClose(p.file), ctx.Err())
}

// patcher writes verified bytes to the file of one segment.
type patcher struct {
	store   *Store
	segment stream.Segment
	sources []*source
	present *source
	file    *os.File
	index   stream.Index // nil if no source has it

	start   uint32 // the position of pending
	pending []byte
	err     error
}

func (p *patcher) open() (err error) {
	s := p.store
	s.mu.Lock()
	if st := s.streams[p.segment.Stream]; st != nil && st.view.Tail.SegmentID == p.segment.SegmentID {
		p.index = st.view.Index
	}
	s.mu.Unlock()
	s.filesMu.Lock()
	defer s.filesMu.Unlock()
	if !s.keeps(p.segment.SegmentID) { // Creating the file would leak it.
		return ErrGone
	}
	p.file, err = s.openOrReplace(p.segment.SegmentID)
	return err
}

func (p *patcher) patchIndex() {
	if !p.segment.Sealed() {
		return
	}
	for _, from := range p.sources {
		encoded := from.bytes(p.segment.RecordsEnd, p.segment.IndexEnd()-p.segment.RecordsEnd)
		if index, err := stream.ParseIndex(encoded); err == nil && index[0].Offset == p.segment.First {
			if p.index = index; from != p.present {
				p.write(p.segment.RecordsEnd, encoded)
			}
			return
		}
	}
}

// patchAborted repairs the table of aborted ranges that follows the index.
func (p *patcher) patchAborted() {
	if !p.segment.Sealed() || p.segment.AbortedCount == 0 {
		return
	}
	position := p.segment.IndexEnd()
	for _, from := range p.sources {
		encoded := from.bytes(position, p.segment.Bytes-position)
		if _, err := stream.ParseAborted(encoded); err != nil {
			continue
		}
		if from != p.present {
			p.write(position, encoded)
		}
		return
	}
}

// patchRecord returns the length of a record and the offset after it, or 0 if no source has it.
func (p *patcher) patchRecord(position uint32, offset uint64) (length uint32, next uint64) {
	for _, from := range p.sources {
		if encoded, next := from.record(position, offset); encoded != nil {
			if from != p.present {
				p.write(position, encoded)
			}
			return uint32(len(encoded)), next
		}
	}
	return 0, 0
}

// entryAfter returns the next place after a lost record at which a record is known to start.
func (p *patcher) entryAfter(position uint32) stream.IndexEntry {
	i := slices.IndexFunc(p.index, func(e stream.IndexEntry) bool { return e.Position > position })
	if i < 0 || p.index[i].Position >= p.segment.RecordsEnd {
		return stream.IndexEntry{Offset: p.segment.Next, Position: p.segment.RecordsEnd}
	}
	return p.index[i]
}

func (p *patcher) write(position uint32, b []byte) {
	if position != p.start+uint32(len(p.pending)) || len(p.pending)+len(b) > patchBytesMax {
		p.flush()
		p.start = position
	}
	if len(b) > patchBytesMax {
		p.writeAt(position, b)
	} else {
		p.pending = append(p.pending, b...)
	}
}

func (p *patcher) flush() {
	p.writeAt(p.start, p.pending)
	p.pending = p.pending[:0]
}

func (p *patcher) writeAt(position uint32, b []byte) {
	if len(b) == 0 || p.err != nil {
		return
	}
	// The lock keeps Store.complete from setting the file's length in between.
	p.store.filesMu.Lock()
	defer p.store.filesMu.Unlock()
	_, p.err = p.file.WriteAt(b, int64(position))
	startWriteback(p.file, int64(position), int64(len(b)))
}
