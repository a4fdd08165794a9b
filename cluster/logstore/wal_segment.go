package logstore

import (
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft-wal/types"
)

// segmentWriter wraps raft-wal's writer for one segment file, and releases the writer as soon as
// the segment is sealed, which means that it takes no more entries.
//
// raft-wal keeps the writer of a sealed segment to read from it. Each writer holds a buffer of up
// to twice the size of its largest batch, so a log of 16 MiB messages would keep 32 MiB in memory
// for every segment on disk.
//
// raft-wal calls Append, ForceSeal and Sealed one at a time, and the other methods at any time.
type segmentWriter struct {
	info  types.SegmentInfo
	filer types.SegmentFiler

	sealNext *atomic.Bool // see WAL.Rotate

	// mu is locked to replace inner, and read-locked by the methods that can run concurrently with
	// the replacement.
	mu    sync.RWMutex
	inner types.SegmentWriter
}

var _ types.SegmentWriter = (*segmentWriter)(nil)

func (w *segmentWriter) Append(entries []types.LogEntry) error {
	reserveBatch(w.inner, w.info.BaseIndex, entries)
	if err := w.inner.Append(entries); err != nil {
		return err
	}
	// raft-wal starts the next segment whenever it finds this one sealed after an append.
	if w.sealNext.Swap(false) {
		if _, err := w.inner.ForceSeal(); err != nil {
			return err
		}
	}
	w.releaseIfSealed()
	return nil
}

func (w *segmentWriter) ForceSeal() (indexStart uint64, err error) {
	if indexStart, err = w.inner.ForceSeal(); err == nil {
		w.releaseIfSealed()
	}
	return indexStart, err
}

// releaseIfSealed replaces the writer of a sealed segment with a reader. If the file cannot be
// opened again, it keeps the writer, which costs only memory.
func (w *segmentWriter) releaseIfSealed() {
	sealed, indexStart, err := w.inner.Sealed()
	if err != nil || !sealed {
		return
	}
	info := w.info
	info.IndexStart, info.MaxIndex = indexStart, w.inner.LastIndex()
	reader, err := w.filer.Open(info)
	if err != nil {
		return
	}
	w.mu.Lock()
	writer := w.inner
	w.inner = sealedSegment{reader, info}
	w.mu.Unlock()
	_ = writer.Close() // everything in it has been fsynced
}

func (w *segmentWriter) Sealed() (sealed bool, indexStart uint64, err error) { return w.inner.Sealed() }

func (w *segmentWriter) LastIndex() uint64 {
	w.mu.RLock()
	defer w.mu.RUnlock()
	return w.inner.LastIndex()
}

func (w *segmentWriter) GetLog(index uint64) (*types.PooledBuffer, error) {
	w.mu.RLock()
	defer w.mu.RUnlock()
	return w.inner.GetLog(index)
}

func (w *segmentWriter) Close() error {
	w.mu.RLock()
	defer w.mu.RUnlock()
	return w.inner.Close()
}

// sealedSegment is a reader that answers like the writer of a sealed segment.
type sealedSegment struct {
	types.SegmentReader
	info types.SegmentInfo
}

func (s sealedSegment) Append([]types.LogEntry) error { return types.ErrSealed }
func (s sealedSegment) ForceSeal() (uint64, error)    { return s.info.IndexStart, nil }
func (s sealedSegment) Sealed() (bool, uint64, error) { return true, s.info.IndexStart, nil }
func (s sealedSegment) LastIndex() uint64             { return s.info.MaxIndex }
