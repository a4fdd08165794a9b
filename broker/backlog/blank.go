package backlog

import (
	"cmp"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"iter"
	"slices"

	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/crc32c"
	"github.com/triagemq/triagemq/fsm/store"
)

// BlankRemnants returns a reader of a packed snapshot in whose data files the bytes of removed
// messages are blank. state is a second reader of the snapshot's state, and folder has its files.
//
// Blank bytes are zeros, except that four of them in each block are chosen so that the block keeps
// its CRC-32C. All lengths and checksums in the snapshot therefore stay valid, and the result needs
// neither disk space nor a second pass over the files.
func BlankRemnants(packed, state io.Reader, folder datafile.Folder) (io.Reader, error) {
	var f Files
	if err := f.Follow(folder, func(store.Files) {}); err != nil {
		return nil, err
	}
	defer f.Close()
	var layout *store.Layout
	err := Reading(func() (err error) {
		layout, err = fsm.ReadLayout(f.mapped, state)
		return err
	})
	if errors.Is(err, datafile.ErrDamaged) {
		folder.Suspect()
	}
	if err != nil {
		return nil, err
	}
	byFile := layout.Blocks()
	return folder.FilterPacked(packed, func(file datafile.File, data io.Reader) io.Reader {
		blocks := byFile[file.Number]
		slices.SortFunc(blocks, func(a, b store.UsedBlock) int { return cmp.Compare(a.Offset, b.Offset) })
		return &blanker{in: data, sizeBytes: file.Bytes, blocks: blocks}
	})
}

// blanker reads one data file, and blanks its remnants.
type blanker struct {
	in        io.Reader
	sizeBytes uint32
	offset    uint32            // how much of the file has been read into buffer
	blocks    []store.UsedBlock // those from offset on
	buffer    []byte
	unread    []byte // the end of buffer
}

func (b *blanker) Read(p []byte) (int, error) {
	if len(b.unread) == 0 {
		if err := b.fill(); err != nil {
			return 0, err
		}
	}
	n := copy(p, b.unread)
	b.unread = b.unread[n:]
	return n, nil
}

// fill reads the next block, or a part of the unused space before it.
func (b *blanker) fill() error {
	if b.offset >= b.sizeBytes {
		b.buffer = nil
		return io.EOF
	}
	next := b.nextBlock()
	b.buffer = slices.Grow(b.buffer[:0], int(next.Bytes))[:next.Bytes]
	_, err := io.ReadFull(b.in, b.buffer)
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return err
	}
	if next.Remnants != nil {
		blank(b.buffer, next.Remnants(b.buffer))
	}
	b.offset, b.unread = b.offset+next.Bytes, b.buffer
	return nil
}

// nextBlock describes the bytes at the current offset. Unused space counts as one remnant.
func (b *blanker) nextBlock() store.UsedBlock {
	unusedBytes := b.sizeBytes - b.offset
	if len(b.blocks) > 0 {
		next := b.blocks[0]
		if next.Offset == b.offset {
			b.blocks = b.blocks[1:]
			return next
		}
		unusedBytes = next.Offset - b.offset
	}
	// A piece that is shorter than a checksum could not be blanked, so none is left over.
	if unusedBytes >= 2*store.ChunkBytes {
		unusedBytes = store.ChunkBytes
	}
	return store.UsedBlock{Block: store.Block{Bytes: unusedBytes}, Remnants: everything}
}

func everything(data []byte) iter.Seq2[int, int] {
	return func(yield func(start, end int) bool) { yield(0, len(data)) }
}

// blank overwrites ascending ranges of data, and keeps its CRC-32C. It skips a range that is
// shorter than a checksum, which is too short for a message with a body.
func blank(data []byte, ranges iter.Seq2[int, int]) {
	var sum uint32 // of the original data[:lastEnd]
	lastEnd := 0
	for start, end := range ranges {
		if end-start >= crc32.Size {
			sum, lastEnd = crc32c.Update(sum, data[lastEnd:end]), end
			clear(data[start:end])
		}
	}
	if lastEnd > 0 {
		forceChecksum(data[:lastEnd], sum)
	}
}

// forceChecksum sets the last four bytes of data so that its CRC-32C is want. It runs the CRC
// backward over 32 bits, as correctByte does.
func forceChecksum(data []byte, want uint32) {
	register := ^want
	for range 32 {
		carry := register >> 31
		register = (register^carry*crc32.Castagnoli)<<1 | carry
	}
	before := len(data) - crc32.Size
	binary.LittleEndian.PutUint32(data[before:], register^^crc32c.Sum(data[:before]))
}
