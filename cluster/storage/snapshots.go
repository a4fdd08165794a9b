package storage

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/broker/stall"
	"github.com/triagemq/triagemq/cluster/guard"
	"github.com/triagemq/triagemq/cluster/logstore"
)

// Snapshots wraps raft's FileSnapshotStore and fixes these problems:
//
//   - Raft's sink fsyncs a snapshot's files and the parent directory, but not the snapshot's own
//     directory. After a power loss, the snapshot could be empty although the log was already
//     compacted. That sink also leaves unfinished snapshots behind. Snapshots uses its own sink.
//   - Raft's store keeps offering an unreadable snapshot, at startup and to every follower that
//     needs one. Snapshots stops listing a snapshot that has failed its checksum, so the older one
//     is used.
//   - Raft's metadata file (meta.json, with the index, term and members) has no checksum. Snapshots
//     stores one in a separate file. A snapshot from a release that wrote none is accepted
//     unverified.
//   - Raft falls back to an older snapshot even if the log no longer continues from it, and then
//     panics at the first missing entry. Snapshots does not open such a snapshot.
//   - Raft's store deletes an old snapshot while it is being read. Snapshots waits until it is
//     closed, because its segments are opened only one at a time.
type Snapshots struct {
	*raft.FileSnapshotStore
	Path          string
	firstLogIndex func() (uint64, error) // returns 0 if the log is empty
	log           hclog.Logger
	// onUnreadable is called when a snapshot turns out to be unreadable.
	onUnreadable func()
	NewFile      func(path string) (File, error)
	// checkSpace returns ENOSPC if the snapshot being written would take the space that the log
	// needs.
	checkSpace func() error

	// Writing is the work on a snapshot that this node takes. A snapshot that it receives also
	// waits for the network, and has its own timeouts.
	Writing stall.Task

	Full atomic.Bool // set when a snapshot fails for lack of space

	// Incoming collects the segments of the next snapshot that this node receives.
	Incoming *Incoming

	mu         sync.Mutex       // guards the following fields
	unreadable map[string]error // the cause, by snapshot ID
	readers    map[string]int   // the number of open Sources, by snapshot ID
	obsolete   map[string]bool  // snapshots that are being deleted, or will be once they are closed
}

var _ raft.SnapshotStore = (*Snapshots)(nil)

func openSnapshots(dir string, log hclog.Logger) (*Snapshots, error) {
	path := filepath.Join(dir, "snapshots")
	if err := removeUnfinished(path); err != nil {
		return nil, err
	}
	inner, err := raft.NewFileSnapshotStoreWithLogger(dir, retainedSnapshots, guard.Logger(log))
	s := &Snapshots{
		FileSnapshotStore: inner, Path: path, log: log, unreadable: map[string]error{}, readers: map[string]int{}, obsolete: map[string]bool{},
		firstLogIndex: func() (uint64, error) { return 0, nil }, onUnreadable: func() {}, NewFile: NewFile, checkSpace: func() error { return nil },
	}
	s.Writing.Name = "writing a snapshot"
	s.Incoming = newIncoming(s, dir)
	return s, err
}

// These are raft's names for the files in a snapshot's directory.
const (
	StateFile = "state.bin"
	metaFile  = "meta.json"
)

// tmpSuffix ends the name of a snapshot's directory until the snapshot is complete.
const tmpSuffix = ".tmp"

// removeUnfinished deletes the incomplete snapshots that a crashed process left behind.
func removeUnfinished(path string) error {
	entries, err := os.ReadDir(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), tmpSuffix) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(path, e.Name())))
		}
	}
	return err
}

// List implements raft.SnapshotStore. It omits snapshots that are known to be unreadable.
func (s *Snapshots) List() ([]*raft.SnapshotMeta, error) {
	list, err := s.FileSnapshotStore.List()
	kept := list[:0]
	for _, meta := range list {
		if s.verifyMeta(meta.ID) == nil {
			kept = append(kept, meta)
		}
	}
	return kept, err
}

// Newest describes the newest snapshot. The result is zero if there is none.
func (s *Snapshots) Newest() raft.SnapshotMeta {
	if list, _ := s.List(); len(list) > 0 {
		return *list[0]
	}
	return raft.SnapshotMeta{}
}

// verifyMeta returns an error if a snapshot is already known to be unreadable, or if its metadata
// does not match its checksum.
func (s *Snapshots) verifyMeta(id string) error {
	s.mu.Lock()
	known := s.unreadable[id]
	s.mu.Unlock()
	if known != nil {
		return known
	}
	sum, err := os.ReadFile(filepath.Join(s.Path, id, metaChecksumFile))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	want, sumErr := s.metaChecksum(id)
	if err = errors.Join(err, sumErr); err == nil && string(sum) != want {
		err = fmt.Errorf("%w: the snapshot's metadata does not match its checksum", logstore.ErrCorrupt)
	}
	if err != nil {
		s.markUnreadable(id, err)
	}
	return err
}

// metaChecksumFile holds the CRC-32C of meta.json as 8 hexadecimal digits.
const metaChecksumFile = "described"

func (s *Snapshots) metaChecksum(id string) (string, error) {
	raw, err := os.ReadFile(filepath.Join(s.Path, id, metaFile))
	return formatChecksum(crc32.Checksum(raw, castagnoli)), err
}

// markUnreadable hides a snapshot from List until the process exits.
func (s *Snapshots) markUnreadable(id string, cause error) {
	s.mu.Lock()
	s.unreadable[id] = markCorruption(fmt.Errorf("snapshot %s: %w", id, cause))
	s.mu.Unlock()
	s.log.Error("cannot read a snapshot; the node will use an older one if the log still has the entries after it", "snapshot", id, "error", cause)
	s.onUnreadable()
}

// Open implements raft.SnapshotStore. It reads the state once to verify its checksum, and returns a
// *Source.
func (s *Snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	release, err := s.hold(id)
	if err != nil {
		return nil, nil, err
	}
	meta, source, err := s.openSource(id)
	if err != nil {
		defer release()
	}
	if _, statErr := os.Stat(filepath.Join(s.Path, id)); err != nil && errors.Is(statErr, os.ErrNotExist) {
		return nil, nil, err // deleted since it was listed
	}
	if err != nil {
		// Raft's checksum errors have no type, so treat all but system errors as corruption.
		if !errors.As(err, new(syscall.Errno)) {
			err = fmt.Errorf("%w: %w", logstore.ErrCorrupt, err)
		}
		s.markUnreadable(id, err)
		return nil, nil, err
	}
	source.release = release
	first, err := s.firstLogIndex()
	if err == nil && meta.Index+1 < first {
		err = fmt.Errorf("the log starts at entry %d and no longer has the entries that follow snapshot %s", first, id)
	}
	if err != nil {
		return nil, nil, errors.Join(err, source.Close())
	}
	return meta, source, nil
}

// openSource opens a snapshot's state file and the data files that the state machine stores next to
// it. The Size in the result is that of the stream that combines them.
func (s *Snapshots) openSource(id string) (*raft.SnapshotMeta, *Source, error) {
	dir := filepath.Join(s.Path, id)
	meta, err := ReadDescription(dir)
	if err != nil {
		return nil, nil, err
	}
	state, err := s.openVerifiedState(id, meta.Size)
	if err != nil {
		return nil, nil, err
	}
	files, err := meta.Folder(dir).Open()
	if err != nil {
		return nil, nil, errors.Join(err, state.Close())
	}
	source := &Source{Files: files, store: s, id: id, state: state, stateBytes: meta.Size}
	source.Reader, meta.Size = files.Pack(state, meta.Size)
	return &meta.SnapshotMeta, source, nil
}

// stateChecksumFile holds the CRC-32C of state.bin as 8 hexadecimal digits.
const stateChecksumFile = "summed"

// openVerifiedState verifies a snapshot's state and opens it.
//
// It uses the hardware-accelerated CRC-32C if the snapshot has one. Raft's CRC-64 takes at least
// five times as long, and a follower that receives a snapshot would wait for it twice: once on the
// sender, and once before it restores the snapshot.
func (s *Snapshots) openVerifiedState(id string, sizeBytes int64) (io.ReadCloser, error) {
	dir := filepath.Join(s.Path, id)
	want, err := os.ReadFile(filepath.Join(dir, stateChecksumFile))
	if errors.Is(err, os.ErrNotExist) {
		_, state, err := s.FileSnapshotStore.Open(id) // an older snapshot with only a CRC-64
		return state, err
	}
	if err != nil {
		return nil, err
	}
	state, err := os.Open(filepath.Join(dir, StateFile))
	if err != nil {
		return nil, err
	}
	sum := crc32.New(castagnoli)
	n, err := io.CopyBuffer(struct{ io.Writer }{sum}, struct{ io.Reader }{state}, make([]byte, 256<<10))
	if err == nil && (n != sizeBytes || formatChecksum(sum.Sum32()) != string(want)) {
		err = fmt.Errorf("the state does not match its checksum (read %d bytes, expected %d)", n, sizeBytes)
	}
	if err == nil {
		_, err = state.Seek(0, io.SeekStart)
	}
	if err != nil {
		return nil, errors.Join(err, state.Close())
	}
	return state, nil
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func formatChecksum(sum uint32) string { return fmt.Sprintf("%08x", sum) }

// Damage returns the errors of all snapshots that were found to be unreadable, or nil.
func (s *Snapshots) Damage() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	var errs []error
	for _, err := range s.unreadable {
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// RemoveUndescribed deletes snapshots whose metadata cannot be decoded, which raft neither lists
// nor deletes. Call it after the node has started without them. It keeps unfinished snapshots,
// because raft is running and may be receiving one.
func (s *Snapshots) RemoveUndescribed() {
	entries, err := os.ReadDir(s.Path)
	if err != nil {
		return
	}
	for _, e := range entries {
		var meta raft.SnapshotMeta
		raw, err := os.ReadFile(filepath.Join(s.Path, e.Name(), metaFile))
		if err == nil {
			err = json.Unmarshal(raw, &meta)
		}
		if err != nil && e.IsDir() && !strings.HasSuffix(e.Name(), tmpSuffix) {
			s.log.Error("deleting an unreadable snapshot; the node used an older one instead", "snapshot", e.Name(), "damage", err, "error", os.RemoveAll(filepath.Join(s.Path, e.Name())))
		}
	}
}

// Description is the content of a snapshot's meta.json: raft's metadata and the lists of data files
// and segments. Size and CRC cover only the state.
type Description struct {
	raft.SnapshotMeta
	CRC      []byte
	Files    []datafile.File    `json:",omitempty"`
	Segments []datafile.Segment `json:",omitempty"`
}

// Folder returns the files of the snapshot, given its directory.
func (d *Description) Folder(dir string) datafile.Folder {
	return datafile.Folder{Path: dir, Files: d.Files, Segments: d.Segments}
}

// ReadDescription reads the metadata of the snapshot in dir.
func ReadDescription(dir string) (meta Description, err error) {
	raw, err := os.ReadFile(filepath.Join(dir, metaFile))
	if err != nil {
		return meta, err
	}
	if err := json.Unmarshal(raw, &meta); err != nil {
		return meta, fmt.Errorf("meta.json: %w", err)
	}
	return meta, nil
}

// DropOlder frees disk space by deleting all snapshots but the newest, provided that the newest is
// readable. The older snapshot is only a fallback in case of corruption, and a full disk is the
// more urgent danger.
func (s *Snapshots) DropOlder() {
	list, err := s.List()
	if err != nil || len(list) < 2 {
		return
	}
	if _, source, err := s.Open(list[0].ID); err != nil {
		return
	} else if source.Close() != nil {
		return
	}
	for _, meta := range list[1:] {
		s.warnUnlessRemoved(meta.ID, s.remove(meta.ID))
	}
}
