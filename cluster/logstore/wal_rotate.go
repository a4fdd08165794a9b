package logstore

import "math"

// Rotate makes the next batch the last one of its segment. raft-wal deletes only whole segments,
// and a quiet cluster can take months to fill one.
func (w *WAL) Rotate() error {
	w.filer.sealNext.Store(true)
	return nil
}

// OldestOnDisk returns an index before which no segment file has an entry, deleted or not.
func (w *WAL) OldestOnDisk() (uint64, error) {
	segments, err := w.filer.List()
	oldest := uint64(math.MaxUint64)
	for _, baseIndex := range segments {
		oldest = min(oldest, baseIndex)
	}
	return oldest, err
}
