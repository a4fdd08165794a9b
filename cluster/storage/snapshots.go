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
	"github.com/triagemq/triagemq/cluster/guard"
)

// Snapshots is raft's FileSnapshotStore with what that lacks:
//
//   - Its sink fsyncs the files of a snapshot and the folder that it is renamed into, but not the folder that holds the files: after a power loss the snapshot
//     may be there, and empty, with the log behind it already compacted. And it leaves what it could not finish; sink takes its place.
//   - It offers a snapshot that cannot be read again and again, to raft at a start and to every follower that needs one. Here a snapshot that failed its
//     checksum once is not listed any more; the older one takes its place.
//   - The description of a snapshot (meta.json: index, term, members) has no checksum. Here one lies beside it, in the file described; a snapshot of a release
//     that wrote none is taken as it is.
//   - Raft is content with any older snapshot, whether the log still reaches back to it or not, and panics at the first entry that is missing. Here such a
//     snapshot does not open.
type Snapshots struct {
	*raft.FileSnapshotStore
	Path    string
	reach   func() (uint64, error) // the log's first index, 0 when it is empty
	log     hclog.Logger
	atRead  func() // a snapshot turned out to be damaged
	NewFile func(path string) (File, error)
	room    func() error // ENOSPC where a snapshot that is being written would take what the log needs

	Full atomic.Bool // a snapshot found no space

	mu  sync.Mutex       // guards bad
	bad map[string]error // by id, of snapshots that could not be read
}

var _ raft.SnapshotStore = (*Snapshots)(nil)

func openSnapshots(dir string, log hclog.Logger) (*Snapshots, error) {
	path := filepath.Join(dir, "snapshots")
	if err := removeUnfinished(path); err != nil {
		return nil, err
	}
	inner, err := raft.NewFileSnapshotStoreWithLogger(dir, snapshotKeep, guard.Logger(log))
	return &Snapshots{
		FileSnapshotStore: inner, Path: path, log: log, bad: map[string]error{},
		reach: func() (uint64, error) { return 0, nil }, atRead: func() {}, NewFile: NewFile, room: func() error { return nil },
	}, err
}

// Files of a snapshot's folder, as raft names them.
const (
	StateFile       = "state.bin"
	descriptionFile = "meta.json"
)

// unfinished ends the name of a snapshot's folder until the snapshot is complete.
const unfinished = ".tmp"

// removeUnfinished deletes what a process that died while it wrote a snapshot has left.
func removeUnfinished(path string) error {
	entries, err := os.ReadDir(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), unfinished) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(path, e.Name())))
		}
	}
	return err
}

// List is raft.SnapshotStore.
func (s *Snapshots) List() ([]*raft.SnapshotMeta, error) {
	list, err := s.FileSnapshotStore.List()
	kept := list[:0]
	for _, meta := range list {
		if s.checkDescription(meta.ID) == nil {
			kept = append(kept, meta)
		}
	}
	return kept, err
}

// newestIndex is the last entry of the newest snapshot, 0 where none is known.
func (s *Snapshots) newestIndex() uint64 {
	if list, _ := s.List(); len(list) > 0 {
		return list[0].Index
	}
	return 0
}

// checkDescription returns what is known to be wrong with a snapshot, its description checked anew.
func (s *Snapshots) checkDescription(id string) error {
	s.mu.Lock()
	bad := s.bad[id]
	s.mu.Unlock()
	if bad != nil {
		return bad
	}
	sum, err := os.ReadFile(filepath.Join(s.Path, id, descriptionSum))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	want, sumErr := s.sumDescription(id)
	if err = errors.Join(err, sumErr); err == nil && string(sum) != want {
		err = fmt.Errorf("%w: its description does not match its checksum", guard.ErrCorrupt)
	}
	if err != nil {
		s.condemn(id, err)
	}
	return err
}

// descriptionSum is the file with the CRC32C of meta.json, 8 hexadecimal digits.
const descriptionSum = "described"

func (s *Snapshots) sumDescription(id string) (string, error) {
	raw, err := os.ReadFile(filepath.Join(s.Path, id, descriptionFile))
	return hexSum(crc32.Checksum(raw, castagnoli)), err
}

// condemn keeps a snapshot from being listed in this process.
func (s *Snapshots) condemn(id string, cause error) {
	s.mu.Lock()
	s.bad[id] = judgeDamage(fmt.Errorf("snapshot %s: %w", id, cause))
	s.mu.Unlock()
	s.log.Error("a snapshot cannot be read: an older one serves where the log reaches back to it", "snapshot", id, "error", cause)
	s.atRead()
}

// Open is raft.SnapshotStore. It reads the state once for its checksum and returns a *Source.
func (s *Snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, source, err := s.source(id)
	if _, gone := os.Stat(filepath.Join(s.Path, id)); err != nil && errors.Is(gone, os.ErrNotExist) {
		return nil, nil, err // reaped since it was listed
	}
	if err != nil {
		if !errors.As(err, new(syscall.Errno)) { // raft has read all of it, and gives what it found wrong no kind
			err = fmt.Errorf("%w: %w", guard.ErrCorrupt, err)
		}
		s.condemn(id, err)
		return nil, nil, err
	}
	first, err := s.reach()
	if err == nil && meta.Index+1 < first {
		err = fmt.Errorf("the log begins at %d and does not reach back to snapshot %s", first, id)
	}
	if err != nil {
		return nil, nil, errors.Join(err, source.Close())
	}
	return meta, source, nil
}

// source opens state and data files. The size is that of the stream of both.
func (s *Snapshots) source(id string) (*raft.SnapshotMeta, *Source, error) {
	dir := filepath.Join(s.Path, id)
	meta, err := ReadDescription(dir)
	if err != nil {
		return nil, nil, err
	}
	state, err := s.verified(id, meta.Size)
	if err != nil {
		return nil, nil, err
	}
	files, err := datafile.Folder{Path: dir, Files: meta.Files}.Open()
	if err != nil {
		return nil, nil, errors.Join(err, state.Close())
	}
	source := &Source{Files: files, store: s, id: id, state: state, stateBytes: meta.Size}
	source.Reader, meta.Size = files.Pack(state, meta.Size)
	return &meta.SnapshotMeta, source, nil
}

// stateSum is the file with the CRC32C of state.bin, 8 hexadecimal digits.
const stateSum = "summed"

// verified opens a snapshot whose state matches its checksum: the one that processors compute, where it is there. Raft's own, a CRC-64, takes five times as long and more, and
// a node that is sent a snapshot would wait for it twice more: at the sender, and again before it restores what it has just summed up.
func (s *Snapshots) verified(id string, sizeBytes int64) (io.ReadCloser, error) {
	dir := filepath.Join(s.Path, id)
	want, err := os.ReadFile(filepath.Join(dir, stateSum))
	if errors.Is(err, os.ErrNotExist) {
		_, state, err := s.FileSnapshotStore.Open(id) // of a release that wrote none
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
	if err == nil && (n != sizeBytes || hexSum(sum.Sum32()) != string(want)) {
		err = fmt.Errorf("the state does not match its checksum (%d bytes, %d were written)", n, sizeBytes)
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

func hexSum(sum uint32) string { return fmt.Sprintf("%08x", sum) }

// Damage is what kept snapshots from being read.
func (s *Snapshots) Damage() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	var errs []error
	for _, err := range s.bad {
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// RemoveUndescribed deletes snapshots without a description that decodes, which raft neither lists nor reaps; for when the node has started without them. Raft
// runs by then: what is unfinished now may be a snapshot that a leader has begun to send.
func (s *Snapshots) RemoveUndescribed() {
	entries, err := os.ReadDir(s.Path)
	if err != nil {
		return
	}
	for _, e := range entries {
		var meta raft.SnapshotMeta
		raw, err := os.ReadFile(filepath.Join(s.Path, e.Name(), descriptionFile))
		if err == nil {
			err = json.Unmarshal(raw, &meta)
		}
		if err != nil && e.IsDir() && !strings.HasSuffix(e.Name(), unfinished) {
			s.log.Error("removing a snapshot that cannot be read; an older one served", "snapshot", e.Name(), "damage", err, "error", os.RemoveAll(filepath.Join(s.Path, e.Name())))
		}
	}
}

// remove deletes a snapshot; one that is being read stays readable.
func (s *Snapshots) remove(id string) {
	if err := os.RemoveAll(filepath.Join(s.Path, id)); err != nil {
		s.log.Warn("cannot remove a snapshot", "snapshot", id, "error", err)
	}
}

// Description is what raft's file store writes beside a state, and the data files. Size and CRC are those of the state alone.
type Description struct {
	raft.SnapshotMeta
	CRC   []byte
	Files []datafile.File `json:",omitempty"`
}

// ReadDescription reads that of the snapshot in a folder.
func ReadDescription(dir string) (meta Description, err error) {
	raw, err := os.ReadFile(filepath.Join(dir, descriptionFile))
	if err != nil {
		return meta, err
	}
	if err := json.Unmarshal(raw, &meta); err != nil {
		return meta, fmt.Errorf("meta.json: %w", err)
	}
	return meta, nil
}

// DropOlder removes all snapshots but the newest that can be read: the older one is there for damage, and a full disk is the nearer danger.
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
		s.remove(meta.ID)
	}
}
