package guard

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// OpenWAL opens raft-wal in a folder that exists, with segments of about segmentBytes. Errors wrap ErrDamaged where files that were durable are.
//
// raft-wal seals a segment with the batch that fills it: an index of the entries is written between them and the commit frame, in one write. The segment is
// noted as sealed in the metadata afterwards, by a goroutine. When the process ends in between, be it by Close, the next open finds a tail that it
// believes unsealed but that has an index, and refuses every append with "segment is sealed", at every start. The same happens when that last batch was
// torn by a power failure, although raft-wal then drops it. So before raft-wal looks at the tail, the index is taken out of it, see unseal; the
// segment is sealed again with the next batch.
func OpenWAL(dir string, segmentBytes int, log hclog.Logger) (*WAL, error) {
	return openWAL(dir, segmentBytes, withDirectWrites(fs.New(), log), log)
}

func openWAL(dir string, segmentBytes int, disk types.VFS, log hclog.Logger) (*WAL, error) {
	return Open(func() (*WAL, error) {
		filer := &segmentFiler{dir: dir, inner: segment.NewFiler(dir, shortReads{fs.New()}), disk: disk, blocks: newBlocks()}
		w, err := wal.Open(dir, wal.WithSegmentFiler(filer), wal.WithSegmentSize(segmentBytes), wal.WithLogger(log))
		if errors.Is(err, wal.ErrCorrupt) {
			err = errors.Join(ErrCorrupt, err)
		}
		if err != nil {
			return nil, err
		}
		return &WAL{w, filer}, nil
	})
}

// WAL is a wal.WAL that says why it takes nothing more. raft-wal makes the next segment when one is full, on a goroutine that can tell nobody but the log when that
// fails, and refuses the next append with "segment is sealed".
type WAL struct {
	*wal.WAL
	filer *segmentFiler
}

// StoreLogs is raft.LogStore, for one goroutine at a time.
func (w *WAL) StoreLogs(logs []*raft.Log) error {
	standIns := make([]*raft.Log, len(logs))
	for i, l := range logs {
		standIns[i] = &raft.Log{Index: l.Index}
	}
	w.filer.batch = logs
	err := w.WAL.StoreLogs(standIns)
	w.filer.batch = nil
	if cause := w.filer.failed.Load(); errors.Is(err, types.ErrSealed) && cause != nil {
		return fmt.Errorf("making the next segment: %w", *cause)
	}
	return err
}

// Close waits for segments that are being freed.
func (w *WAL) Close() error {
	defer w.filer.deleting.Wait()
	return w.WAL.Close()
}

// StoreLog is raft.LogStore.
func (w *WAL) StoreLog(l *raft.Log) error { return w.StoreLogs([]*raft.Log{l}) }

// segmentFiler is raft-wal's own filer but for RecoverTail, Delete, and its writers (waltail.go).
type segmentFiler struct {
	dir   string
	inner types.SegmentFiler
	disk  types.VFS // for the writers

	batch    []*raft.Log // that is being stored
	blocks   *blocks     // for writing it
	reader   blockReader
	deleting sync.WaitGroup
	failed   atomic.Pointer[error] // why the last segment could not be made
}

var _ types.SegmentFiler = (*segmentFiler)(nil)

func (f *segmentFiler) RecoverTail(info types.SegmentInfo) (types.SegmentWriter, error) {
	if err := unseal(filepath.Join(f.dir, segment.FileName(info))); err != nil {
		return nil, err // os.ErrNotExist too: raft-wal handles it
	}
	whole := info
	whole.MinIndex = info.BaseIndex // the index will have the entries that are deleted, too
	recovered, err := f.inner.RecoverTail(whole)
	if err != nil {
		return nil, err
	}
	defer recovered.Close()
	file, err := f.disk.OpenWriter(f.dir, segment.FileName(info))
	if err != nil {
		return nil, err
	}
	w := &tailWriter{info: info, file: file, filer: f}
	if err := w.resume(recovered); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return w, nil
}

func (f *segmentFiler) Create(info types.SegmentInfo) (types.SegmentWriter, error) {
	file, err := f.disk.Create(f.dir, segment.FileName(info), uint64(info.SizeLimit))
	if err != nil {
		f.failed.Store(&err)
		return nil, err
	}
	return &tailWriter{info: info, file: file, filer: f}, nil
}

func (f *segmentFiler) Open(info types.SegmentInfo) (types.SegmentReader, error) {
	return f.inner.Open(info)
}
func (f *segmentFiler) List() (map[uint64]uint64, error) { return f.inner.List() }

// Delete takes the name away, and has the blocks freed beside the log: raft-wal calls it with appends held up, and 64 MiB take a file system 20 to 60 ms.
func (f *segmentFiler) Delete(baseIndex, id uint64) error {
	if held, err := os.Open(filepath.Join(f.dir, segment.FileName(types.SegmentInfo{BaseIndex: baseIndex, ID: id}))); err == nil {
		defer f.deleting.Go(func() { held.Close() })
	}
	return f.inner.Delete(baseIndex, id)
}

// Format of a segment file: a header of four words (walMagic, first index, id, codec), then frames with a header of 8 bytes, padded to 8 bytes:
//
//	byte 0 type; bytes 4-7, little endian, the length of the payload; in a commit frame, which has none, the CRC32C of all since the previous one
const (
	walMagic       = 0x58eb6b0d
	walFileHeader  = 32
	walFrameHeader = 8

	walEntry  = 1
	walIndex  = 2
	walCommit = 3
)

// unseal takes the index out of a tail segment by replacing its frame header: with a commit frame for what precedes it if the batch that sealed the segment is
// whole, otherwise with zeros, which end the segment there. It is one aligned write of 8 bytes, so that a crash leaves either the old or the new state. What
// remains of the index behind it is no valid frame, wherever reading enters it: frame types are 1 to 3, offsets of frames multiples of 8.
func unseal(path string) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	batch, index, whole, err := findIndex(&headers{inner: f})
	if err != nil || index == 0 {
		return err
	}
	var header [walFrameHeader]byte
	if whole {
		sum, err := sumOf(f, batch, index)
		if err != nil {
			return err
		}
		header[0] = walCommit
		binary.LittleEndian.PutUint32(header[4:], sum)
	}
	if _, err := f.WriteAt(header[:], index); err != nil {
		return err
	}
	return f.Sync()
}

// findIndex finds the frame of the index, 0 if there is none, the start of the batch that it ends, and whether that batch is whole.
func findIndex(f io.ReaderAt) (batch, index int64, whole bool, err error) {
	for at := int64(walFileHeader); ; {
		kind, value, err := frameAt(f, at)
		switch kind {
		case walEntry, walIndex:
			if kind == walIndex {
				index = at
			}
			at += walFrameHeader + padded(int64(value))
		case walCommit:
			if index != 0 {
				sum, err := sumOf(f, batch, at)
				return batch, index, sum == value, err
			}
			at += walFrameHeader
			batch = at
		default:
			return batch, index, false, err
		}
	}
}
