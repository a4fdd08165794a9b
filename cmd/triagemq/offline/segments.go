package offline

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/refound"
	"github.com/triagemq/triagemq/fsm/stream"
)

// segmentFiles stores the segments of a replica's streams. It implements stream.Sink.
//
// It never writes to the segments of the snapshot that the replica was loaded from. Before the
// first write to one of them, it makes a copy in a scratch directory.
type segmentFiles struct {
	loaded   datafile.Folder
	scratch  datafile.Folder // created with its first file
	own      map[uint64][]stream.SegmentID
	versions map[uint64]uint64 // the last stream.Compaction.Version of each stream
	open     map[stream.SegmentID]*openSegment
	err      error // the first failure, after which nothing is written
}

// openSegment is a file in the scratch directory that is being appended to.
type openSegment struct {
	*bufio.Writer
	file *os.File
}

const (
	openSegmentsMax    = 64 // All are closed when one more is needed.
	segmentBufferBytes = 64 << 10
)

func newSegmentFiles(dataDir string) *segmentFiles {
	scratch := filepath.Join(dataDir, refound.Scratch, datadir.Streams)
	return &segmentFiles{
		scratch: datafile.Folder{Path: scratch}, own: map[uint64][]stream.SegmentID{},
		versions: map[uint64]uint64{}, open: map[stream.SegmentID]*openSegment{},
	}
}

// isOwn reports whether a segment is in the scratch directory. own lists those, by stream.
func (f *segmentFiles) isOwn(id stream.SegmentID) bool { return slices.Contains(f.own[id.Stream], id) }

// path returns the path of a segment's current file.
func (f *segmentFiles) path(id stream.SegmentID) string {
	if f.isOwn(id) {
		return f.scratch.SegmentPath(id.Name())
	}
	return f.loaded.SegmentPath(id.Name())
}

// Write implements stream.Sink.
func (f *segmentFiles) Write(id stream.SegmentID, position uint32, data []byte) {
	if f.err == nil && f.open[id] == nil {
		f.err = f.openAt(id, position)
	}
	if f.err == nil {
		_, f.err = f.open[id].Write(data)
	}
}

func (f *segmentFiles) openAt(id stream.SegmentID, position uint32) error {
	if len(f.open) >= openSegmentsMax {
		if err := f.closeAll(); err != nil {
			return err
		}
	}
	if !f.isOwn(id) {
		if err := f.copyStart(id, position); err != nil {
			return err
		}
	}
	file, err := os.OpenFile(f.path(id), os.O_WRONLY|os.O_APPEND, 0)
	if err == nil {
		f.open[id] = &openSegment{bufio.NewWriterSize(file, segmentBufferBytes), file}
	}
	return err
}

// copyStart copies the start of a segment to the scratch directory. Zeros replace missing bytes,
// which a recovery finds when it verifies the segment.
func (f *segmentFiles) copyStart(id stream.SegmentID, sizeBytes uint32) error {
	return f.replace(id, func(to *os.File) error {
		if sizeBytes == 0 {
			return nil
		}
		from, err := os.Open(f.path(id))
		if err == nil {
			defer from.Close()
			_, err = io.Copy(to, io.LimitReader(from, int64(sizeBytes)))
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return to.Truncate(int64(sizeBytes))
	})
}

// replace gives a segment that is not open a new file in the scratch directory, which write fills.
func (f *segmentFiles) replace(id stream.SegmentID, write func(to *os.File) error) error {
	if err := os.MkdirAll(f.scratch.Path, 0o700); err != nil {
		return err
	}
	to, err := os.CreateTemp(f.scratch.Path, "")
	if err != nil {
		return err
	}
	if err := errors.Join(write(to), to.Close()); err != nil {
		return err
	}
	if !f.isOwn(id) {
		f.own[id.Stream] = append(f.own[id.Stream], id)
	}
	return os.Rename(to.Name(), f.path(id))
}

// Publish implements stream.Sink.
func (f *segmentFiles) Publish(v stream.View) {
	// This runs after most entries, so it looks beyond the oldest file only after compaction.
	own, version := f.own[v.Serial], v.Progress().Version
	if version != f.versions[v.Serial] || len(own) > 0 && !v.HasFile(own[0]) {
		f.versions[v.Serial] = version
		f.dropAllBut(&v)
	}
}

// Remove implements stream.Sink.
func (f *segmentFiles) Remove(serial uint64) { f.dropAllBut(&stream.View{Serial: serial}) }

// dropAllBut deletes the files of a stream that a view no longer has.
func (f *segmentFiles) dropAllBut(v *stream.View) {
	var kept []stream.SegmentID
	for _, id := range f.own[v.Serial] {
		if v.HasFile(id) {
			kept = append(kept, id)
		} else {
			f.err = cmp.Or(f.err, f.close(id), os.Remove(f.path(id)))
		}
	}
	f.own[v.Serial] = kept
}

func (f *segmentFiles) close(id stream.SegmentID) error {
	s := f.open[id]
	if s == nil {
		return nil
	}
	delete(f.open, id)
	return errors.Join(s.Flush(), s.file.Close())
}

// closeAll completes all writes, and returns the first failure of any write.
func (f *segmentFiles) closeAll() error {
	for id := range f.open {
		f.err = cmp.Or(f.err, f.close(id))
	}
	return f.err
}

// save links the segments of all streams into a snapshot. closeAll must have succeeded.
func (f *segmentFiles) save(views []stream.View, to *datafile.Writer) error {
	for _, v := range views {
		for s := range v.Files() {
			if f.isOwn(s.SegmentID) {
				file, err := os.OpenFile(f.path(s.SegmentID), os.O_WRONLY, 0)
				if err != nil {
					return err
				}
				if err := (syncedFile{file}).Close(); err != nil {
					return err
				}
			}
			if err := to.LinkSegment(f.path(s.SegmentID), fileOf(s)); err != nil {
				return err
			}
		}
	}
	return nil
}

// fileOf returns a segment as a snapshot lists it.
func fileOf(s stream.Segment) datafile.Segment {
	return datafile.Segment{Name: s.Name(), Bytes: s.Bytes, CRC: s.CRC}
}

// checkListed returns an error unless a snapshot lists every segment that its streams need.
func checkListed(views []stream.View, folder datafile.Folder) error {
	listed := make(map[datafile.Segment]bool, len(folder.Segments))
	for _, s := range folder.Segments {
		listed[s] = true
	}
	for _, v := range views {
		for s := range v.Files() {
			if !listed[fileOf(s)] {
				return fmt.Errorf("%w: the segment %s is missing or does not belong to the state", datafile.ErrDamaged, s.Name())
			}
		}
	}
	return nil
}

// listedSegments is a datafile.Receiver that lists the segments of a backup without storing them.
type listedSegments struct{ *datafile.Writer }

func (listedSegments) BeginSegment(held datafile.Segment) (io.WriteCloser, error) {
	if held.Bytes > 0 {
		return nil, fmt.Errorf("%w: the backup omits the start of %s", datafile.ErrDamaged, held.Name)
	}
	return os.OpenFile(os.DevNull, os.O_WRONLY, 0)
}
