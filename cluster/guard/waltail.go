package guard

import (
	"encoding/binary"
	"fmt"
	"sync"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/types"
)

// raft-wal would copy an entry twice, once into a fresh buffer, and a write past the page cache needs a third copy. A codec of our own is no way out: it must have another id, and
// segments are made with the library's all the same. So the library is given entries without their data, and tailWriter encodes the real ones, with the library's codec, straight
// into the blocks that go to the disk. The files are the library's byte for byte (TestTailWritesAsTheLibrary); it recovers them, and reads them when they were sealed before a start.

// tailWriter is the segment that is appended to. raft-wal calls Append and ForceSeal one at a time, and the rest whenever it likes.
type tailWriter struct {
	info  types.SegmentInfo
	file  types.WritableFile
	filer *segmentFiler

	partial []byte // what the block in which the segment ends has so far

	mu         sync.Mutex // guards what follows against readers
	offsets    []uint32   // of the durable entries' frames
	end        int64      // behind the last commit frame; 0 before the first
	indexStart uint64     // 0 until it is sealed
}

var _ types.SegmentWriter = (*tailWriter)(nil)

// resume goes on behind what raft-wal has recovered of the segment.
func (w *tailWriter) resume(recovered types.SegmentWriter) error {
	frames, ok := recovered.(interface{ OffsetForFrame(uint64) (uint32, error) })
	if !ok {
		return fmt.Errorf("guard: raft-wal's %T does not tell where entries are", recovered)
	}
	for index := w.info.BaseIndex; index <= recovered.LastIndex(); index++ {
		offset, err := frames.OffsetForFrame(index)
		if err != nil {
			return err
		}
		w.offsets = append(w.offsets, offset)
	}
	if len(w.offsets) == 0 {
		return nil
	}
	last := int64(w.offsets[len(w.offsets)-1])
	_, size, err := frameAt(w.file, last)
	if err != nil {
		return err
	}
	commit := last + walFrameHeader + padded(int64(size))
	kind, _, err := frameAt(w.file, commit)
	if err != nil {
		return err
	}
	if kind != walCommit {
		return fmt.Errorf("%w: a frame of type %d follows entry %d", types.ErrCorrupt, kind, recovered.LastIndex())
	}
	w.end = commit + walFrameHeader
	w.partial = make([]byte, w.end%blockBytes)
	_, err = w.file.ReadAt(w.partial, w.end-int64(len(w.partial)))
	return err
}

// Append stores the batch that the entries stand for, and seals the segment with it if that is full.
func (w *tailWriter) Append(standIns []types.LogEntry) error {
	logs := w.filer.batch
	switch next := w.info.BaseIndex + uint64(len(w.offsets)); {
	case w.indexStart > 0:
		return types.ErrSealed
	case len(standIns) != len(logs):
		return fmt.Errorf("guard: raft-wal appends %d entries of a batch of %d", len(standIns), len(logs))
	case len(logs) == 0:
		return nil
	case logs[0].Index != next: // raft-wal has checked that they follow each other
		return fmt.Errorf("guard: entry %d is appended in the place of %d", logs[0].Index, next)
	}
	out, offsets := w.begin(), w.offsets
	for _, l := range logs {
		offsets = append(offsets, uint32(out.offset()))
		if err := writeEntry(out, l); err != nil {
			return err
		}
	}
	var indexStart uint64
	if out.offset()+padded(walFrameHeader+4*int64(len(offsets))) > int64(w.info.SizeLimit) {
		indexStart = writeIndex(out, offsets)
	}
	return w.commit(out, offsets, indexStart)
}

// ForceSeal seals the segment where it is.
func (w *tailWriter) ForceSeal() (indexStart uint64, err error) {
	if w.indexStart == 0 {
		out := w.begin()
		err = w.commit(out, w.offsets, writeIndex(out, w.offsets))
	}
	return w.indexStart, err
}

// begin starts a batch. Until its commit has succeeded the segment ends where it did.
func (w *tailWriter) begin() *blockWriter {
	out := newBlockWriter(w.file, w.filer.blocks, w.end, w.partial)
	if w.end == 0 {
		for _, word := range []uint64{walMagic, w.info.BaseIndex, w.info.ID, w.info.Codec} {
			out.word(word)
		}
	}
	return out
}

func writeEntry(out *blockWriter, l *raft.Log) error {
	var codec wal.BinaryCodec
	var size byteCount
	if err := codec.Encode(l, &size); err != nil {
		return err
	}
	out.word(walEntry | uint64(size)<<32)
	defer out.pad()
	return codec.Encode(l, out)
}

type byteCount int

func (c *byteCount) Write(p []byte) (int, error) {
	*c += byteCount(len(p))
	return len(p), nil
}

// writeIndex returns where the offsets begin.
func writeIndex(out *blockWriter, offsets []uint32) (indexStart uint64) {
	index := make([]byte, 0, 4*len(offsets))
	for _, offset := range offsets {
		index = binary.LittleEndian.AppendUint32(index, offset)
	}
	out.word(walIndex | uint64(len(index))<<32)
	indexStart = uint64(out.offset())
	_, _ = out.Write(index) // it keeps its error for the flush
	out.pad()
	return indexStart
}

// commit ends a batch, and shows it to readers when it is durable.
func (w *tailWriter) commit(out *blockWriter, offsets []uint32, indexStart uint64) error {
	out.word(walCommit | uint64(out.sum)<<32)
	partial, err := out.flush()
	if err == nil {
		err = w.file.Sync()
	}
	if err != nil {
		return err
	}
	w.partial = append(w.partial[:0], partial...)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.offsets, w.end, w.indexStart = offsets, out.offset(), indexStart
	return nil
}

// Sealed tells whether the segment has its index, and where.
func (w *tailWriter) Sealed() (sealed bool, indexStart uint64, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.indexStart > 0, w.indexStart, nil
}

// LastIndex is that of the last durable entry, 0 without one.
func (w *tailWriter) LastIndex() uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.offsets) == 0 {
		return 0
	}
	return w.info.BaseIndex + uint64(len(w.offsets)) - 1
}

// GetLog reads what the codec has made of an entry.
func (w *tailWriter) GetLog(index uint64) (*types.PooledBuffer, error) {
	from, to, ok := w.find(index)
	if !ok {
		return nil, types.ErrNotFound
	}
	frame, release, err := w.filer.reader.read(w.file, from, to)
	if err == nil && (len(frame) < walFrameHeader || frame[0] != walEntry || frameSize(frame) > int64(len(frame))) {
		err = fmt.Errorf("%w: the frame of entry %d", types.ErrCorrupt, index)
	}
	if err != nil {
		release()
		return nil, err
	}
	return &types.PooledBuffer{Bs: frame[walFrameHeader:frameSize(frame)], CloseFn: release}, nil
}

// find tells where the frame of an entry begins, and where the next entry would.
func (w *tailWriter) find(index uint64) (from, to int64, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	i := index - w.info.BaseIndex
	switch {
	case index < max(w.info.BaseIndex, w.info.MinIndex) || i >= uint64(len(w.offsets)):
		return 0, 0, false
	case i+1 == uint64(len(w.offsets)):
		return int64(w.offsets[i]), w.end, true
	}
	return int64(w.offsets[i]), int64(w.offsets[i+1]), true
}

// Close closes the file.
func (w *tailWriter) Close() error { return w.file.Close() }
