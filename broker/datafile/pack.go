package datafile

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"os"
)

// When a state with data files or segments is sent to another node or written to a backup, it is
// packed into one stream. Integers are big-endian.
//
//	version 1  "TMQF" | 1 u8 | length of the state u64 | number of files u32 | the state | file…
//	version 2  the same with 2 u8, and then: number of segments u32 | segment…
//	file       number u32, ascending | length u32 | CRC-32C u32 | its bytes
//	segment    length of the name u8 | name | length u32 | CRC-32C u32 |
//	           omitted length u32 | CRC-32C of the omitted bytes u32 | the other bytes
//
// The omitted bytes are the start of the segment, or all of it, which the receiver already has.
//
// Version 2 is used only if there are segments, because older releases cannot read it. A state with
// neither data files nor segments is sent as it is. No state begins with "TMQF".
const (
	packMagic           = "TMQF"
	versionFiles        = 1
	versionSegments     = 2
	packHeadBytes       = len(packMagic) + 1 + 8 + 4
	fileHeadBytes       = 12
	segmentCountBytes   = 4
	segmentNumbersBytes = 16
)

// Opened is a Folder whose data files stay readable until Close, even if they are deleted. There
// may be too many segments for that. Each is open only while it is read, so the caller must keep
// the directory.
type Opened struct {
	Folder
	open    []*os.File
	segment *os.File // the segment that is being read, or nil
}

// Open opens all data files. It fails if a data file or a segment is missing or has the wrong
// length.
func (d Folder) Open() (*Opened, error) {
	for _, s := range d.Segments {
		if err := cmp.Or(s.Check(), s.checkLength(d.SegmentPath(s.Name))); err != nil {
			return nil, err
		}
	}
	o := &Opened{Folder: d}
	for _, f := range d.Files {
		file, err := d.open(f, 0)
		if err != nil {
			return nil, errors.Join(err, o.Close())
		}
		o.open = append(o.open, file)
	}
	return o, nil
}

// Close closes the files.
func (o *Opened) Close() error {
	err := o.closeSegment()
	for _, file := range o.open {
		err = errors.Join(err, file.Close())
	}
	o.open = nil
	return err
}

func (o *Opened) closeSegment() (err error) {
	if o.segment != nil {
		err, o.segment = o.segment.Close(), nil
	}
	return err
}

// openSegment opens a segment in place of the previous one.
func (o *Opened) openSegment(path string) (*os.File, error) {
	err := o.closeSegment()
	if err == nil {
		o.segment, err = os.Open(path)
	}
	return o.segment, err
}

// Pack returns a stream that combines a state with these files, and the stream's length. If a file
// does not match its checksum, the stream fails with ErrDamaged and calls Suspect.
func (o *Opened) Pack(state io.Reader, stateBytes int64) (stream io.Reader, sizeBytes int64) {
	return o.PackWithout(state, stateBytes, nil)
}

// PackWithout is like Pack, but omits what the receiver has. held describes, by name, the start or
// the whole of some segments.
func (o *Opened) PackWithout(state io.Reader, stateBytes int64, held map[string]Segment) (stream io.Reader, sizeBytes int64) {
	if len(o.Files)+len(o.Segments) == 0 {
		return state, stateBytes
	}
	version := byte(versionFiles)
	if len(o.Segments) > 0 {
		version = versionSegments
	}
	var p parts
	p.addBytes(appendNumbers(binary.BigEndian.AppendUint64(append([]byte(packMagic), version), uint64(stateBytes)), uint32(len(o.Files))))
	p.add(state, stateBytes)
	for i, f := range o.Files {
		p.addBytes(appendNumbers(nil, f.Number, f.Bytes, f.CRC))
		p.add(&verifyingReader{from: o, path: o.PathOf(f), want: extent{f.Bytes, f.CRC}, file: o.open[i]}, int64(f.Bytes))
	}
	if version == versionSegments {
		p.addBytes(appendNumbers(nil, uint32(len(o.Segments))))
	}
	for _, s := range o.Segments {
		h := held[s.Name]
		p.addBytes(appendNumbers(append([]byte{byte(len(s.Name))}, s.Name...), s.Bytes, s.CRC, h.Bytes, h.CRC))
		p.add(&verifyingReader{from: o, path: o.SegmentPath(s.Name), want: s.extent(), got: h.extent()}, int64(s.Bytes-h.Bytes))
	}
	return io.MultiReader(p.readers...), p.sizeBytes
}

// parts lists the pieces of a stream.
type parts struct {
	readers   []io.Reader
	sizeBytes int64
}

func (p *parts) add(r io.Reader, sizeBytes int64) {
	p.readers, p.sizeBytes = append(p.readers, r), p.sizeBytes+sizeBytes
}

func (p *parts) addBytes(b []byte) { p.add(bytes.NewReader(b), int64(len(b))) }

func appendNumbers(dst []byte, numbers ...uint32) []byte {
	for _, n := range numbers {
		dst = binary.BigEndian.AppendUint32(dst, n)
	}
	return dst
}

// extent is the length and the checksum of the start of a file.
type extent struct{ bytes, crc uint32 }

func (s Segment) extent() extent { return extent{s.Bytes, s.CRC} }

// with returns the extent after b has been appended.
func (e extent) with(b []byte) extent {
	return extent{e.bytes + uint32(len(b)), crc32.Update(e.crc, castagnoli, b)}
}

// verifyingReader reads a data file or a segment. If the file is corrupt, it returns an error
// instead of the last bytes.
type verifyingReader struct {
	from      *Opened
	path      string
	want, got extent
	file      *os.File // for a segment, nil until the first read
}

func (r *verifyingReader) Read(b []byte) (n int, err error) {
	if r.got.bytes == r.want.bytes {
		return 0, io.EOF
	}
	if r.file == nil {
		if r.file, err = r.from.openSegment(r.path); err != nil {
			return 0, err
		}
	}
	n, err = r.file.ReadAt(b[:min(len(b), int(r.want.bytes-r.got.bytes))], int64(r.got.bytes))
	got := r.got.with(b[:n])
	if err == io.EOF || got.bytes == r.want.bytes && got != r.want {
		err = mismatch(r.path)
	}
	if err != nil {
		r.from.Suspect()
		return 0, err
	}
	r.got = got
	return n, nil
}

// FilterPacked returns a reader of a stream that Pack has made of this directory, in which each
// data file is read through the result of filter. A filter must keep the length and the checksum.
func (d Folder) FilterPacked(packed io.Reader, filter func(f File, data io.Reader) io.Reader) (io.Reader, error) {
	head := make([]byte, packHeadBytes)
	if _, err := io.ReadFull(packed, head); err != nil {
		return nil, err
	}
	stateBytes := binary.BigEndian.Uint64(head[len(packMagic)+1:])
	readers := []io.Reader{bytes.NewReader(head), io.LimitReader(packed, int64(stateBytes))}
	for _, f := range d.Files {
		readers = append(readers, io.LimitReader(packed, fileHeadBytes), filter(f, io.LimitReader(packed, int64(f.Bytes))))
	}
	return io.MultiReader(append(readers, packed)...), nil
}

// StateOf takes the first bytes of a stream and returns the first bytes of the state in it. packed
// reports whether data files or segments follow the state.
func StateOf(head []byte) (state []byte, packed bool) {
	if len(head) < packHeadBytes || !bytes.HasPrefix(head, []byte(packMagic)) || head[len(packMagic)] < versionFiles || head[len(packMagic)] > versionSegments {
		return head, false
	}
	return head[packHeadBytes:], true
}
