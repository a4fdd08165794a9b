package logstore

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

// OpenWAL opens a raft-wal log in an existing directory, with segments of about segmentBytes. The
// error wraps ErrDataLoss if durable files are corrupt.
//
// It works around a bug in raft-wal's recovery. raft-wal seals a segment with the batch that fills
// it, by writing an index frame between the entries and the commit frame in a single write. A
// background goroutine then marks the segment as sealed in the metadata. If the process exits or
// calls Close between these steps, the tail segment has an index although the metadata says that it
// is open. Every append then fails with "segment is sealed", even after a restart. The same happens
// if a power failure tears that last batch, although raft-wal drops the batch.
//
// OpenWAL therefore removes the index from the tail before raft-wal reads it (see unseal). The next
// batch seals the segment again.
func OpenWAL(dir string, segmentBytes int, log hclog.Logger) (*WAL, error) {
	return openWAL(dir, segmentBytes, withDirectWrites(fs.New(), log), log)
}

func openWAL(dir string, segmentBytes int, disk types.VFS, log hclog.Logger) (*WAL, error) {
	return SafeOpen(func() (*WAL, error) {
		filer := &segmentFiler{dir: dir, inner: segment.NewFiler(dir, shortReadFS{disk})}
		w, err := wal.Open(dir, wal.WithSegmentFiler(filer), wal.WithSegmentSize(segmentBytes), wal.WithLogger(log))
		if errors.Is(err, wal.ErrCorrupt) {
			err = errors.Join(ErrCorrupt, err)
		}
		if err != nil {
			return nil, err
		}
		// Open would reject a codec that has the ID of the built-in format.
		codec := new(piecewiseCodec)
		wal.WithCodec(codec)(w)
		return &WAL{w, filer, codec}, nil
	})
}

// WAL is a wal.WAL that reports why a new segment could not be created. raft-wal creates segments
// on a background goroutine that only logs a failure, and then rejects the next append with
// "segment is sealed".
type WAL struct {
	*wal.WAL
	filer *segmentFiler
	codec *piecewiseCodec
}

// StoreLogs implements raft.LogStore. It must not be called concurrently.
func (w *WAL) StoreLogs(logs []*raft.Log) error {
	err := w.WAL.StoreLogs(logs)
	w.codec.reclaim()
	if cause := w.filer.createErr.Load(); errors.Is(err, types.ErrSealed) && cause != nil {
		return fmt.Errorf("cannot create the next log segment: %w", *cause)
	}
	return err
}

// Close closes the log, and waits until the space of deleted segments has been freed.
func (w *WAL) Close() error {
	defer w.filer.deleting.Wait()
	return w.WAL.Close()
}

// StoreLog implements raft.LogStore.
func (w *WAL) StoreLog(l *raft.Log) error { return w.StoreLogs([]*raft.Log{l}) }

// segmentFiler wraps raft-wal's filer. It repairs a sealed tail, remembers why a segment could not
// be created, and frees the space of deleted segments in the background.
type segmentFiler struct {
	dir   string
	inner types.SegmentFiler

	deleting  sync.WaitGroup
	createErr atomic.Pointer[error] // why the last Create failed
	sealNext  atomic.Bool           // see WAL.Rotate
}

var _ types.SegmentFiler = (*segmentFiler)(nil)

func (f *segmentFiler) RecoverTail(info types.SegmentInfo) (types.SegmentWriter, error) {
	if err := unseal(filepath.Join(f.dir, segment.FileName(info))); err != nil {
		return nil, err // raft-wal handles os.ErrNotExist
	}
	w, err := f.inner.RecoverTail(info)
	if err != nil {
		return nil, err
	}
	return &segmentWriter{info: info, filer: f.inner, sealNext: &f.sealNext, inner: w}, nil
}

func (f *segmentFiler) Create(info types.SegmentInfo) (types.SegmentWriter, error) {
	w, err := f.inner.Create(info)
	if err != nil {
		f.createErr.Store(&err)
		return nil, err
	}
	return &segmentWriter{info: info, filer: f.inner, sealNext: &f.sealNext, inner: w}, nil
}

func (f *segmentFiler) Open(info types.SegmentInfo) (types.SegmentReader, error) {
	return f.inner.Open(info)
}
func (f *segmentFiler) List() (map[uint64]uint64, error) { return f.inner.List() }

// Delete unlinks a segment, but keeps the file open so that its blocks are freed by a Close in the
// background. raft-wal blocks appends during Delete, and freeing 64 MiB takes a file system 20 to
// 60 ms.
func (f *segmentFiler) Delete(baseIndex, id uint64) error {
	if file, err := os.Open(filepath.Join(f.dir, segment.FileName(types.SegmentInfo{BaseIndex: baseIndex, ID: id}))); err == nil {
		defer f.deleting.Go(func() { file.Close() })
	}
	return f.inner.Delete(baseIndex, id)
}

// A segment file has a 32-byte header, followed by frames that are padded to multiples of 8 bytes.
// Each frame starts with an 8-byte header:
//
//	byte 0     frame type
//	bytes 4-7  length of the payload, little endian
//
// A commit frame has no payload. In place of the length, it has the CRC-32C of everything since the
// previous commit frame.
const (
	walFileHeaderSize  = 32
	walFrameHeaderSize = 8

	walEntryFrame  = 1
	walIndexFrame  = 2
	walCommitFrame = 3
)

// unseal removes the index from a tail segment by overwriting the header of the index frame. If the
// batch that sealed the segment is intact, the header becomes a commit frame for that batch.
// Otherwise it becomes zeros, which mark the end of the segment.
//
// This is a single aligned write of 8 bytes, so a crash leaves either the old or the new state. The
// rest of the index cannot be mistaken for a frame at any position, because frame types are 1 to 3
// and the offsets in the index are multiples of 8.
func unseal(path string) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	batch, index, intact, err := findIndexFrame(&headerReader{inner: f})
	if err != nil || index == 0 {
		return err
	}
	var header [walFrameHeaderSize]byte
	if intact {
		sum, err := batchChecksum(f, batch, index)
		if err != nil {
			return err
		}
		header[0] = walCommitFrame
		binary.LittleEndian.PutUint32(header[4:], sum)
	}
	if _, err := f.WriteAt(header[:], index); err != nil {
		return err
	}
	return f.Sync()
}

// findIndexFrame returns the offset of the batch that ends with the index frame, the offset of that
// frame, and whether the batch is intact. index is 0 if the segment has no index frame.
func findIndexFrame(f io.ReaderAt) (batch, index int64, intact bool, err error) {
	for offset := int64(walFileHeaderSize); ; {
		kind, value, err := readFrameHeader(f, offset)
		switch kind {
		case walEntryFrame, walIndexFrame:
			if kind == walIndexFrame {
				index = offset
			}
			offset += walFrameHeaderSize + paddedSize(int64(value))
		case walCommitFrame:
			if index != 0 {
				sum, err := batchChecksum(f, batch, offset)
				return batch, index, sum == value, err
			}
			offset += walFrameHeaderSize
			batch = offset
		default:
			return batch, index, false, err
		}
	}
}
