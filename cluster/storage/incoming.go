package storage

import (
	"context"
	"errors"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/cluster/datadir"
)

// Incoming is the directory in which a node collects the segments of a snapshot from its leader.
//
// Before the transfer, Gather puts verified copies of the node's own segments there. The transfer
// adds the others, and the new snapshot links all of them. The directory outlasts a transfer that
// fails and a restart, so the next attempt continues where the last one ended. It is deleted once
// the node has a snapshot that is at least as recent. Nothing relies on it being durable or intact,
// because a file is verified before it is used.
type Incoming struct {
	store   *Snapshots
	dataDir string
	folder  datafile.Folder

	// turn is a lock for the directory and the following fields. It is a channel, because a
	// transfer holds it for a long time, and other goroutines must be able to give up.
	turn    chan struct{}
	index   uint64              // of the snapshot that was offered last
	offered map[string]bool     // the names of its segments so far
	held    map[string]heldFile // what is known about the files
}

// heldFile describes a file of Incoming.
type heldFile struct {
	datafile.Segment
	// partial means that the file is a private copy of the start of a segment, which may be
	// appended to. Otherwise it is verified and durable, and may be linked elsewhere.
	partial bool
}

func newIncoming(store *Snapshots, dataDir string) *Incoming {
	return &Incoming{
		store: store, dataDir: dataDir, folder: datafile.Folder{Path: filepath.Join(dataDir, datadir.Incoming)},
		turn: make(chan struct{}, 1), offered: map[string]bool{}, held: map[string]heldFile{},
	}
}

func (in *Incoming) lock(ctx context.Context) error {
	select {
	case in.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (in *Incoming) unlock() { <-in.turn }

// gatherTime is how long one call of Gather starts on further segments.
const gatherTime = 2 * time.Second

// Gather looks for this node's copies of some segments of the snapshot that ends at index. first
// marks the first call for a transfer. It handles at least one segment, and possibly not all.
//
// For each segment that it has handled, the result describes what the node holds. That is the
// segment itself, a shorter start that only the sender can verify, or 0 bytes.
func (in *Incoming) Gather(ctx context.Context, index uint64, first bool, segments []datafile.Segment) (held []datafile.Segment, err error) {
	if err := in.lock(ctx); err != nil {
		return nil, err
	}
	defer in.unlock()
	if in.index = index; first {
		clear(in.offered)
	}
	if err := os.MkdirAll(in.folder.Path, 0o700); err != nil {
		return nil, err
	}
	dirs, began := datadir.SegmentDirs(in.dataDir), time.Now()
	for _, s := range segments {
		if err := s.Check(); err != nil {
			return nil, err
		}
		in.offered[s.Name] = true
		if held = append(held, in.gather(s, dirs)); time.Since(began) >= gatherTime {
			break
		}
	}
	return held, nil
}

// gather puts the best copy of a segment into the directory. It ignores a copy that causes an
// error, because the leader can send the segment instead.
func (in *Incoming) gather(s datafile.Segment, dirs []string) datafile.Segment {
	if h, ok := in.held[s.Name]; ok && (h == heldFile{Segment: s} || h.partial && h.Bytes < s.Bytes) {
		return h.Segment
	}
	delete(in.held, s.Name)
	longest, longestBytes := "", int64(0)
	for _, path := range datafile.Copies(s.Name, dirs) {
		switch info, err := os.Stat(path); {
		case err != nil:
		case info.Size() >= int64(s.Bytes):
			if in.link(path, s) == nil {
				return s
			}
		case info.Size() > longestBytes:
			longest, longestBytes = path, info.Size()
		}
	}
	if longest != "" {
		if start, err := in.copyStart(longest, s.Name, longestBytes); err == nil {
			return start
		}
	}
	return datafile.Segment{Name: s.Name}
}

// link links a whole segment. It verifies the link and not the original, which the node may replace
// or delete at any time.
func (in *Incoming) link(path string, s datafile.Segment) error {
	return in.put(&heldFile{Segment: s}, func(temporary string) error {
		if err := os.Link(path, temporary); err != nil {
			return err
		}
		f, err := os.OpenFile(temporary, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		if err := errors.Join(f.Sync(), f.Close()); err != nil {
			return err
		}
		return s.VerifyAt(temporary)
	})
}

// copyStart copies the start of a segment. A link would not do, because the transfer appends bytes
// that are verified only at the end, and the node may still be writing the original.
func (in *Incoming) copyStart(path, name string, sizeBytes int64) (datafile.Segment, error) {
	h := &heldFile{Segment: datafile.Segment{Name: name, Bytes: uint32(sizeBytes)}, partial: true}
	err := in.put(h, func(temporary string) error {
		from, err := os.Open(path)
		if err != nil {
			return err
		}
		defer from.Close()
		to, err := in.store.NewFile(temporary)
		if err != nil {
			return err
		}
		sum := crc32.New(castagnoli)
		out := &syncingWriter{w: to, syncBytes: receivedSyncBytes, sync: func() error { return errors.Join(to.Sync(), in.store.checkSpace()) }}
		_, err = io.CopyN(io.MultiWriter(out, sum), from, sizeBytes)
		h.CRC = sum.Sum32()
		return errors.Join(err, to.Close(), in.store.checkSpace())
	})
	return h.Segment, err
}

// put lets create make a file under a temporary name, and moves the file into place.
func (in *Incoming) put(h *heldFile, create func(temporary string) error) error {
	temporary := filepath.Join(in.folder.Path, "new")
	// Errors do not matter, because create fails if the name is taken. The name is left over after
	// a crash, and after a rename to another link of the same file.
	_ = os.Remove(temporary)
	defer os.Remove(temporary)
	if err := create(temporary); err != nil {
		return err
	}
	if err := os.Rename(temporary, in.folder.SegmentPath(h.Name)); err != nil {
		return err
	}
	in.held[h.Name] = *h
	return nil
}

// Prune deletes the files that the transfer cannot use, such as those of an earlier snapshot. Call
// it after the last Gather.
func (in *Incoming) Prune(ctx context.Context) error {
	if err := in.lock(ctx); err != nil {
		return err
	}
	defer in.unlock()
	entries, err := os.ReadDir(in.folder.Path)
	for _, e := range entries {
		if _, held := in.held[e.Name()]; !held || !in.offered[e.Name()] {
			delete(in.held, e.Name())
			err = errors.Join(err, os.RemoveAll(in.folder.SegmentPath(e.Name())))
		}
	}
	return err
}

// Discard deletes the directory. It fails while the directory is in use. A transfer that has been
// offered and has not begun then fails, and the leader repeats it.
func (in *Incoming) Discard() error {
	select {
	case in.turn <- struct{}{}:
		defer in.unlock()
	default:
		return errors.New("a snapshot is being received")
	}
	return in.clear()
}

func (in *Incoming) clear() error {
	in.offered, in.held = map[string]bool{}, map[string]heldFile{}
	return os.RemoveAll(in.folder.Path)
}

// clearUpTo deletes the directory, unless it is in use or for a snapshot that ends after index.
func (in *Incoming) clearUpTo(index uint64) {
	select {
	case in.turn <- struct{}{}:
		defer in.unlock()
	default:
		return
	}
	if in.index <= index {
		_ = in.clear() // The next snapshot tries again.
	}
}
