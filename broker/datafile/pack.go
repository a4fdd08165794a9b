package datafile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"os"
)

// On its way to another node or into a backup, a state with files is one stream, integers big-endian:
//
//	"TMQF" | version u8 = 1 | length of the state u64 | number of files u32 | the state | file…
//	file = number u32, ascending | length u32 | CRC-32C u32 | its bytes
//
// A state without files is its own stream. None begins with these letters.
const (
	packMagic     = "TMQF\x01"
	packHeadBytes = len(packMagic) + 8 + 4
	fileHeadBytes = 12
)

// Opened is a folder whose files stay readable until Close, whatever becomes of their names.
type Opened struct {
	Folder
	open []*os.File
}

// Open opens all files, and finds those that are missing or have another length.
func (d Folder) Open() (*Opened, error) {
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
func (o *Opened) Close() (err error) {
	for _, file := range o.open {
		err = errors.Join(err, file.Close())
	}
	o.open = nil
	return err
}

// Pack returns the stream of a state with these files, and its length. A file that does not match its checksum ends it with ErrDamaged, and has the folder suspected.
func (o *Opened) Pack(state io.Reader, stateBytes int64) (stream io.Reader, sizeBytes int64) {
	if len(o.Files) == 0 {
		return state, stateBytes
	}
	head := binary.BigEndian.AppendUint64([]byte(packMagic), uint64(stateBytes))
	parts := []io.Reader{bytes.NewReader(binary.BigEndian.AppendUint32(head, uint32(len(o.Files)))), state}
	for i, f := range o.Files {
		head, _ := binary.Append(nil, binary.BigEndian, f) // its size is fixed
		parts = append(parts, bytes.NewReader(head), &checked{folder: o.Folder, want: f, file: o.open[i]})
	}
	return io.MultiReader(parts...), int64(packHeadBytes+fileHeadBytes*len(o.Files)) + stateBytes + o.Bytes()
}

// checked reads a file, and keeps back its last bytes where it is damaged.
type checked struct {
	folder    Folder
	want, got File
	file      *os.File
}

func (c *checked) Read(b []byte) (int, error) {
	if c.got.Bytes == c.want.Bytes {
		return 0, io.EOF
	}
	n, err := c.file.ReadAt(b[:min(len(b), int(c.want.Bytes-c.got.Bytes))], int64(c.got.Bytes))
	got := File{Number: c.want.Number, Bytes: c.got.Bytes + uint32(n), CRC: crc32.Update(c.got.CRC, castagnoli, b[:n])}
	if err == io.EOF || got.Bytes == c.want.Bytes && got != c.want {
		err = c.folder.mismatch(c.want)
	}
	if err != nil {
		c.folder.Suspect()
		return 0, err
	}
	c.got = got
	return n, nil
}

// StateOf returns the first bytes of the state, given those of its stream, and whether files follow.
func StateOf(head []byte) (state []byte, packed bool) {
	if len(head) < packHeadBytes || !bytes.HasPrefix(head, []byte(packMagic)) {
		return head, false
	}
	return head[packHeadBytes:], true
}
