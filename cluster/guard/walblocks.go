package guard

import (
	"encoding/binary"
	"errors"
	"io"
	"sync"

	"github.com/triagemq/triagemq/fsm/crc32c"
)

// Segments are written in whole blocks, as a write past the page cache must be:
//
//	|  what the block had  |  new bytes  …  |  …  |  zeros  |
//
// The disk gets what it would get from the page cache, which writes whole pages too. Zeros are where a segment ends, to raft-wal.
const (
	blockBytes  = 4 << 10
	blocksBytes = 2 << 20 // in one write: a huge page, which a disk takes sooner than hundreds of small ones
)

// blocks is memory for one write or read at a time. Its bytes may be mapped, and are there for as long as it is reachable.
type blocks struct{ bytes []byte }

// blockWriter writes one batch. It keeps its first error, and writes nothing after that.
type blockWriter struct {
	file   io.WriterAt
	blocks *blocks
	at     int64 // of the blocks in the file
	used   int
	sum    uint32 // of the new bytes
	err    error
}

// newBlockWriter goes on at end, before which the block has partial.
func newBlockWriter(file io.WriterAt, b *blocks, end int64, partial []byte) *blockWriter {
	return &blockWriter{file: file, blocks: b, at: end - int64(len(partial)), used: copy(b.bytes, partial)}
}

// offset is where in the file the next byte goes.
func (w *blockWriter) offset() int64 { return w.at + int64(w.used) }

func (w *blockWriter) Write(p []byte) (written int, err error) {
	w.sum = crc32c.Update(w.sum, p)
	for written < len(p) && w.err == nil {
		n := copy(w.blocks.bytes[w.used:], p[written:])
		w.used, written = w.used+n, written+n
		if w.used == len(w.blocks.bytes) {
			_, w.err = w.file.WriteAt(w.blocks.bytes, w.at)
			w.at, w.used = w.offset(), 0
		}
	}
	return written, w.err
}

// word writes eight bytes, little endian.
func (w *blockWriter) word(value uint64) {
	_, _ = w.Write(binary.LittleEndian.AppendUint64(nil, value))
}

// pad writes zeros up to where the next frame may begin.
func (w *blockWriter) pad() { _, _ = w.Write(make([]byte, padded(w.offset())-w.offset())) }

// flush writes the rest, and returns what the last block has before its zeros. That is valid until the blocks are used again.
func (w *blockWriter) flush() (partial []byte, err error) {
	whole := w.blocks.bytes[:wholeBlocks(w.used)]
	clear(whole[w.used:])
	if w.err == nil {
		_, w.err = w.file.WriteAt(whole, w.at)
	}
	return whole[w.used-w.used%blockBytes : w.used], w.err
}

// wholeBlocksLeast is the least that is read in whole blocks. Smaller entries gain by what the kernel reads ahead.
const wholeBlocksLeast = 128 << 10

// blockReader reads large entries so that they may come past the page cache too. A follower that is behind gets each once, and filling fresh pages with them can cost more than all else
// that is done for it. Any goroutine; the zero value is ready.
type blockReader struct{ spare sync.Pool } // of *blocks

// read returns what the file has of a range. That is valid until release, which must be called in any case.
func (r *blockReader) read(file io.ReaderAt, from, to int64) (data []byte, release func(), err error) {
	at, size := from-from%blockBytes, wholeBlocks(int(from%blockBytes+to-from))
	if to-from < wholeBlocksLeast || size > blocksBytes {
		at, data, release = from, make([]byte, to-from), func() {}
	} else {
		b, ok := r.spare.Get().(*blocks)
		if !ok {
			b = newBlocks()
		}
		data, release = b.bytes[:size], func() { r.spare.Put(b) }
	}
	n, err := file.ReadAt(data, at)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return data[min(n, int(from-at)):min(n, int(to-at))], release, err
}

func wholeBlocks(bytes int) int { return (bytes + blockBytes - 1) / blockBytes * blockBytes }
