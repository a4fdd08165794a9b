package segment

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/broker/stall"
	"github.com/triagemq/triagemq/fsm/stream"
)

// directory is the working directory. Its entries are never synced, because every start rebuilds
// them from a snapshot. All methods except pathOf, open, readAt and remove need Store.filesMu.
type directory struct {
	path      atomic.Pointer[string] // to "" until a temporary directory has been created
	temporary bool
	reading   stall.Task
	remove    func(path string) error // is removeIfExists, except in tests
	// claimed means that the files which an earlier process left behind have been dealt with.
	claimed bool
	closed  bool
	// offlinePath is nil unless the files are elsewhere and must not change. See Offline.
	offlinePath func(stream.SegmentID) string
}

func (d *directory) init(path string) {
	d.path.Store(&path)
	d.temporary = path == ""
	d.remove = removeIfExists
	d.reading.Name = "reading a stream"
}

func (d *directory) pathOf(id stream.SegmentID) string {
	if d.offlinePath != nil {
		return d.offlinePath(id)
	}
	return filepath.Join(*d.path.Load(), id.Name())
}

// claim empties the directory if no snapshot has been restored. The log then has all messages.
func (d *directory) claim() error {
	if d.claimed {
		return nil
	}
	err := d.removeAllBut(nil)
	d.claimed = err == nil
	return err
}

// removeAllBut removes the segment files whose names are not in kept.
func (d *directory) removeAllBut(kept map[string]bool) error {
	path := *d.path.Load()
	entries, err := os.ReadDir(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		if name := e.Name(); !kept[name] && (datafile.IsSegmentName(name) || name == incomingName) {
			err = errors.Join(err, os.Remove(filepath.Join(path, name)))
		}
	}
	return err
}

// make creates the directory unless it exists.
func (d *directory) make() error {
	if d.closed {
		return errClosed
	}
	if path := *d.path.Load(); path != "" {
		return os.MkdirAll(path, 0o700)
	}
	path, err := os.MkdirTemp("", "triagemq-streams-")
	d.path.Store(&path)
	return err
}

func (d *directory) close() {
	if d.closed = true; d.temporary {
		_ = os.RemoveAll(*d.path.Load()) // the system cleans up what is left
	}
}

// create creates a segment's file. It replaces a file of that name instead of writing to it,
// because that file may be linked into a snapshot.
func (d *directory) create(id stream.SegmentID) (*os.File, error) {
	if err := d.make(); err != nil {
		return nil, err
	}
	const flags = os.O_WRONLY | os.O_CREATE | os.O_EXCL
	f, err := d.open(id, flags)
	if !errors.Is(err, fs.ErrExist) {
		return f, err
	}
	if err := d.remove(d.pathOf(id)); err != nil {
		return nil, err
	}
	return d.open(id, flags)
}

// Clients can use up the process's file descriptors for a moment, which is no reason to exit.
const (
	openAttempts = 100
	openPause    = 100 * time.Millisecond
)

func (d *directory) open(id stream.SegmentID, flags int) (*os.File, error) {
	for attempt := 1; ; attempt++ {
		// O_NONBLOCK means nothing for a file, and saves the os package four system calls.
		f, err := os.OpenFile(d.pathOf(id), flags|syscall.O_NONBLOCK, 0o600)
		if !outOfDescriptors(err) || attempt == openAttempts {
			return f, err
		}
		if flags == os.O_RDONLY {
			d.reading.Step() // The disk does not hang, and only this read will fail.
		}
		time.Sleep(openPause)
	}
}

func outOfDescriptors(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

// readAt reads from a segment's file until b is full or the file ends.
func (d *directory) readAt(id stream.SegmentID, b []byte, position uint32) (int, error) {
	d.reading.Begin()
	defer d.reading.End()
	f, err := d.open(id, os.O_RDONLY)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	n, err := f.ReadAt(b, int64(position))
	if err == io.EOF {
		err = nil
	}
	return n, err
}

// incomingName is the name that adopt uses before it renames a file.
const incomingName = "incoming"

// adopt makes a snapshot's file the segment's file. A reader finds either the old file or the new.
func (d *directory) adopt(id stream.SegmentID, from string) error {
	theirs, err := os.Stat(from)
	if err != nil {
		return err
	}
	if ours, err := os.Stat(d.pathOf(id)); err == nil && os.SameFile(ours, theirs) {
		return nil
	}
	if err := d.make(); err != nil {
		return err
	}
	if os.Link(from, d.pathOf(id)) == nil { // There was no old file.
		return nil
	}
	incoming := filepath.Join(*d.path.Load(), incomingName)
	if err := removeIfExists(incoming); err != nil {
		return err
	}
	if os.Link(from, incoming) != nil {
		if err := copyFile(from, incoming); err != nil {
			return err
		}
	}
	return os.Rename(incoming, d.pathOf(id))
}

// copyFile stands in for a hard link on a file system that has none.
func copyFile(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Sync(), out.Close())
}

func removeIfExists(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// openOrReplace opens the file of an existing segment for writing. If the file has disappeared, it
// is taken from the last snapshot or else created empty, and is left for the scrubber to repair.
// The caller holds filesMu.
func (s *Store) openOrReplace(id stream.SegmentID) (*os.File, error) {
	f, err := s.dir.open(id, os.O_WRONLY)
	if !errors.Is(err, fs.ErrNotExist) {
		return f, err
	}
	if s.isDiscarded(id.Stream) {
		return s.dir.create(id)
	}
	s.cfg.Logger.Error("the file of a stream segment has disappeared and is being replaced; check the disk, and do not delete files in the data directory", "error", err)
	s.suspect(id)
	if folder := s.Folder(); folder.Path != "" && s.dir.adopt(id, folder.SegmentPath(id.Name())) == nil {
		return s.dir.open(id, os.O_WRONLY)
	}
	return s.dir.create(id)
}
