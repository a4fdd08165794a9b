package refound

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/storage"
)

// stagingDir is the subdirectory in which the new data is built.
//
// Restore and Recover work in the same way. The old cluster's state becomes the first snapshot of a
// new cluster, whose only member is this node. The cluster and the server get new IDs, so that no
// node of the old cluster can ever merge with the new one.
//
// The old data stays untouched until the new data is complete and durable. A plan file records the
// progress:
//
//  1. Write the plan, and build the new data in stagingDir. After an interruption, stagingDir is
//     deleted and this step starts over.
//  2. Mark the plan as built, and swap the new data with the old. After an interruption, the swap
//     continues where it stopped.
//  3. Remove the plan.
//
// datadir.Open rejects a directory that has a plan. A restore writes a plan before it reads the
// backup and keeps it after a failure, or else a node would start there as a new, empty cluster. A
// recovery writes its plan only after it has read the old data. Until then the directory is that of
// an ordinary stopped node, which must still be able to start if the recovery is refused.
const stagingDir = "refounding"

// Scratch is a name in the data directory under which the caller may keep temporary files while the
// state is loaded. It is deleted before and after loading, so the name is one that an operator
// would not choose.
const Scratch = ".triagemq-unpacking"

// ErrNotEmpty is wrapped by Restore's error if the data directory already contains files.
var ErrNotEmpty = errors.New("the directory is not empty")

// WrongRequestError is an error from Restore's load function that means that the backup is intact,
// but lacks what was asked for. Restore then removes everything that it has created.
type WrongRequestError struct{ Err error }

// Error implements error.
func (e *WrongRequestError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *WrongRequestError) Unwrap() error { return e.Err }

// ErrNothingToRecover is wrapped by Recover's error if the data directory has no state to recover,
// or does not need a recovery.
var ErrNothingToRecover = errors.New("nothing to recover")

// Replica is a state machine outside a running node. Restore and Recover call it from one
// goroutine.
type Replica interface {
	// Restore replaces the state with a snapshot. Recover may pass data files and segments that are
	// corrupt or missing.
	Restore(r io.Reader, files datafile.Folder) error
	// Apply applies a log entry. After an error, the state is unusable.
	Apply(index, term uint64, entry []byte) error
	// Refound turns the state into the initial state of a new cluster, as if an entry at index had
	// done so. See also indexSkipper.
	Refound(index uint64) error
	// Saver writes a snapshot of the state.
	storage.Saver
}

// indexSkipper is a Replica whose Refound may choose a higher index than it was given. The new
// cluster's log then starts there.
type indexSkipper interface {
	// Applied returns the index of the state.
	Applied() uint64
}

// Config describes the node that becomes the first member of the new cluster.
type Config struct {
	DataDir string
	// NodeID is the node's name. For Recover, it defaults to the name in the data directory.
	NodeID string
	// PeerAddr is the address that other nodes dial. For Recover, it defaults to the node's address
	// in the old cluster.
	PeerAddr string
	// LogStore is the kind of the new log. If it is empty, the default is used.
	LogStore storage.Kind
	Logger   hclog.Logger

	// Part describes the part of the backup that a Restore keeps, or is empty for all of it. An
	// interrupted Restore that has built its data can be finished only for the same part.
	Part string

	// EvenAlone lets Recover accept the only voter of a cluster, for when that node cannot start
	// for another reason.
	EvenAlone bool

	// AfterStep is set only in tests. If it returns an error, the operation stops there as if the
	// process had crashed.
	AfterStep func(step string) error
}

// Result describes the new node, which is ready to be started.
type Result struct {
	Name    string // --node-id
	Server  string // new server ID
	Cluster string // new cluster ID
	Index   uint64 // index of the new cluster's first snapshot
	Term    uint64
	Aside   string // directory that now holds the old data, if there was any
}

// plan is the content of the file datadir.RefoundingPlan.
type plan struct {
	Kind    string `json:"kind"` // "restore" or "recover"
	Name    string `json:"name"`
	Server  string `json:"server"`
	Cluster string `json:"cluster"`
	Index   uint64 `json:"index"`
	Term    uint64 `json:"term"`
	Part    string `json:"part,omitempty"`  // see Config.Part
	Aside   string `json:"aside,omitempty"` // subdirectory for the old data
	Built   bool   `json:"built"`           // the new data is durable, so the swap must finish
}

// wholeBackup describes an empty Config.Part.
const wholeBackup = "the whole backup"

// position is the index and term at which the old cluster's state ends.
type position struct{ index, term uint64 }

// Restore turns an empty data directory into the first node of a new cluster. load must load the
// old cluster's state into m, and return the index and term of its last entry. It is not called if
// an interrupted Restore has already built the new data.
func Restore(cfg Config, m Replica, load func() (index, term uint64, err error)) (Result, error) {
	if !datadir.ValidName(cfg.NodeID) {
		return Result{}, fmt.Errorf("invalid --node-id %q: use 1 to 40 characters from a-z A-Z 0-9 . _ -", cfg.NodeID)
	}
	created := missingPaths(cfg.DataDir)
	if err := os.MkdirAll(cfg.DataDir, 0o700); err != nil {
		return Result{}, err
	}
	// Check before locking, which creates a file, so that a rejected directory stays unchanged.
	if err := checkEmpty(cfg.DataDir); err != nil {
		return Result{}, err
	}
	return refound(&cfg, "restore", m, func() (position, error) {
		index, term, err := load()
		if errors.As(err, new(*WrongRequestError)) {
			err = errors.Join(err, withdraw(cfg.DataDir, created))
		}
		return position{index, term}, err
	})
}

// missingPaths lists the files and directories that a Restore is about to create before it loads
// the state, innermost first. The plan of an earlier attempt is not among them.
func missingPaths(dir string) (paths []string) {
	for _, name := range []string{datadir.RefoundingPlan, "LOCK"} {
		if path := filepath.Join(dir, name); !datadir.Exists(path) {
			paths = append(paths, path)
		}
	}
	for dir = filepath.Clean(dir); !datadir.Exists(dir) && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		paths = append(paths, dir)
	}
	return paths
}

// withdraw removes what a Restore has created. The plan must outlast the unpacked backup, or else
// a node could start next to it.
func withdraw(dir string, created []string) error {
	if err := removeScratch(dir); err != nil {
		return err
	}
	for _, path := range created {
		if err := os.Remove(path); err != nil {
			return err
		}
	}
	return nil
}

func removeScratch(dir string) error {
	return errors.Join(os.RemoveAll(filepath.Join(dir, Scratch)), datadir.SyncFolder(dir))
}

// checkEmpty returns ErrNotEmpty unless dir is empty or holds an interrupted restore.
func checkEmpty(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	var names []string
	for _, e := range entries {
		switch e.Name() {
		case datadir.RefoundingPlan:
			return nil
		case "LOCK", Scratch, "lost+found", datadir.RefoundingPlan + ".tmp":
		default:
			names = append(names, e.Name())
		}
	}
	if len(names) > 0 {
		return fmt.Errorf("%w: %s contains %s; restore into an empty directory", ErrNotEmpty, dir, names[0])
	}
	return nil
}

// refound locks the data directory, and runs or resumes a restore or a recovery.
func refound(cfg *Config, kind string, m Replica, load func() (position, error)) (Result, error) {
	lock, err := datadir.Lock(cfg.DataDir)
	if err != nil {
		return Result{}, err
	}
	defer lock.Close()
	op := &operation{Config: cfg, replica: m}
	if err := op.resume(kind); err != nil {
		return Result{}, err
	}
	defer os.RemoveAll(op.file(Scratch))
	if !op.plan.Built {
		if err := op.prepare(kind, load); err != nil {
			return Result{}, err
		}
	}
	// Scratch may hold parts of the backup that the new cluster must not have, so it has to be gone
	// before a node can start.
	if err := removeScratch(op.DataDir); err != nil {
		return Result{}, err
	}
	if err := op.swapParts(); err != nil {
		return Result{}, err
	}
	result := Result{Name: op.plan.Name, Server: op.plan.Server, Cluster: op.plan.Cluster, Index: op.plan.Index, Term: op.plan.Term}
	if op.plan.Aside != "" {
		result.Aside = op.file(op.plan.Aside)
	}
	return result, nil
}

// operation is one restore or recovery of a data directory.
type operation struct {
	*Config
	replica Replica
	plan    plan
}

func (op *operation) file(parts ...string) string {
	return filepath.Join(append([]string{op.DataDir}, parts...)...)
}

func (op *operation) step(name string) error {
	if op.AfterStep == nil {
		return nil
	}
	return op.AfterStep(name)
}

// resume reads the plan of an interrupted attempt. It adopts the plan if the new data was complete,
// and deletes that data otherwise.
func (op *operation) resume(kind string) error {
	raw, err := os.ReadFile(op.file(datadir.RefoundingPlan))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var plan plan
	if err := json.Unmarshal(raw, &plan); err != nil {
		return fmt.Errorf("%s is corrupt: %w", op.file(datadir.RefoundingPlan), err)
	}
	if plan.Kind != kind {
		return fmt.Errorf("%w: the interrupted operation was a %s, not a %s", datadir.ErrRefounding, plan.Kind, kind)
	}
	if plan.Built && op.NodeID != "" && plan.Name != op.NodeID {
		return fmt.Errorf("%w: the interrupted operation was for node %q, not for %q", datadir.ErrRefounding, plan.Name, op.NodeID)
	}
	if plan.Built && plan.Part != op.Part {
		return fmt.Errorf("%w: the interrupted restore was of %s, not of %s; repeat it, or empty the directory",
			datadir.ErrRefounding, cmp.Or(plan.Part, wholeBackup), cmp.Or(op.Part, wholeBackup))
	}
	if plan.Built {
		op.plan = plan
		return nil
	}
	return os.RemoveAll(op.file(stagingDir))
}

// prepare loads the old state and builds the new data from it.
func (op *operation) prepare(kind string, load func() (position, error)) error {
	if err := os.RemoveAll(op.file(Scratch)); err != nil {
		return err
	}
	if kind == "restore" {
		if err := op.claim(); err != nil {
			return err
		}
	}
	// Read the whole source before writing anything else, because a backup may be corrupt at its
	// end.
	last, err := load()
	if err != nil {
		return err
	}
	op.plan = plan{
		Kind: kind, Name: op.NodeID, Server: datadir.NewIdentity(op.NodeID).Server, Cluster: datadir.NewClusterID(), Index: last.index + 1, Term: max(last.term, 1),
		Part: op.Part,
	}
	if kind == "recover" {
		op.plan.Aside = "before-recovery-" + time.Now().UTC().Format("20060102T150405Z")
	}
	if err := op.replica.Refound(op.plan.Index); err != nil {
		return err
	}
	if skipper, ok := op.replica.(indexSkipper); ok {
		op.plan.Index = skipper.Applied()
	}
	if err := op.savePlan(); err != nil {
		return err
	}
	if err := errors.Join(op.step("planned"), op.build()); err != nil {
		return err
	}
	op.plan.Built = true
	return errors.Join(op.savePlan(), op.step("built"))
}

// claim keeps a node from starting in the directory until a restore has succeeded.
func (op *operation) claim() error {
	// A node may have used the directory before this process got the lock.
	if err := checkEmpty(op.DataDir); err != nil {
		return err
	}
	op.plan = plan{Kind: "restore", Name: op.NodeID}
	return op.savePlan()
}

func (op *operation) savePlan() error {
	return datadir.WriteJSON(op.file(datadir.RefoundingPlan), op.plan)
}

// build writes the new data to stagingDir, through the same stores that a node uses.
func (op *operation) build() error {
	dir := op.file(stagingDir)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	d := datadir.NewParts(dir, datadir.Identity{Name: op.plan.Name, Server: op.plan.Server, Cluster: op.plan.Cluster, Drawn: true})
	if err := datadir.ReplaceFile(d.File("boot"), []byte("0\n")); err != nil {
		return err
	}
	err := op.withStores(d, func(s *storage.Stores) error {
		if err := s.Stable.SetUint64([]byte(storage.KeyTerm), op.plan.Term); err != nil {
			return err
		}
		return op.writeSnapshot(s.Snapshots)
	})
	return errors.Join(err, datadir.SyncFolder(dir), datadir.SyncFolder(op.DataDir))
}

func (op *operation) writeSnapshot(to raft.SnapshotStore) error {
	// Create takes a transport to encode addresses.
	_, transport := raft.NewInmemTransport(raft.ServerAddress(op.PeerAddr))
	defer transport.Close()
	conf := raft.Configuration{Servers: []raft.Server{{Suffrage: raft.Voter, ID: raft.ServerID(op.plan.Server), Address: raft.ServerAddress(op.PeerAddr)}}}
	sink, err := to.Create(raft.SnapshotVersionMax, op.plan.Index, op.plan.Term, conf, op.plan.Index, transport)
	if err != nil {
		return err
	}
	if _, err := storage.WriteState(context.Background(), sink, op.plan.Index, op.replica); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return nil
}

const (
	refoundWriteBound   = 5 * time.Second
	refoundSegmentBytes = 64 << 20
)

// withStores opens the stores in d, calls use, and closes them. No other process may be using d.
func (op *operation) withStores(d *datadir.Dir, use func(*storage.Stores) error) error {
	s, err := storage.Open(storage.Config{
		Dir: d, Kind: cmp.Or(op.LogStore, storage.WAL), WriteBound: refoundWriteBound, SegmentBytes: refoundSegmentBytes, Usage: storage.NewUsage(0, 0, 0), Free: datadir.Free, Logger: op.Logger,
		Fatal: func(error) {}, // the store also returns the error, now and on every later write
	})
	if err != nil {
		return err
	}
	return errors.Join(use(s), s.Close())
}

// swapParts moves the old data to its subdirectory and the new data into place. It can be resumed,
// because a part that is still in stagingDir has not yet replaced the old one.
func (op *operation) swapParts() error {
	if op.plan.Aside != "" {
		if err := os.MkdirAll(op.file(op.plan.Aside), 0o700); err != nil {
			return err
		}
	}
	// Move identity.json first, so that no program treats a half-swapped directory as valid.
	for _, part := range slices.Backward(datadir.Parts) {
		if !datadir.Exists(op.file(stagingDir, part)) || !datadir.Exists(op.file(part)) {
			continue
		}
		if op.plan.Aside == "" {
			return fmt.Errorf("%w: %s was created while the command was running", ErrNotEmpty, op.file(part))
		}
		if err := errors.Join(os.Rename(op.file(part), op.file(op.plan.Aside, part)), op.step("aside "+part)); err != nil {
			return err
		}
	}
	if op.plan.Aside != "" {
		if err := op.moveSegmentsAside(); err != nil {
			return err
		}
		if err := errors.Join(datadir.SyncFolder(op.file(op.plan.Aside)), datadir.SyncFolder(op.DataDir)); err != nil {
			return err
		}
	}
	for _, part := range datadir.Parts {
		if !datadir.Exists(op.file(stagingDir, part)) {
			continue
		}
		if err := errors.Join(os.Rename(op.file(stagingDir, part), op.file(part)), op.step("new "+part)); err != nil {
			return err
		}
	}
	if err := errors.Join(os.RemoveAll(op.file(stagingDir)), datadir.SyncFolder(op.DataDir), op.step("in place")); err != nil {
		return err
	}
	return errors.Join(os.Remove(op.file(datadir.RefoundingPlan)), datadir.SyncFolder(op.DataDir))
}

// moveSegmentsAside moves the old segments of streams. Nothing replaces them, because the new node
// links those of its snapshot when it starts.
func (op *operation) moveSegmentsAside() error {
	for _, part := range []string{datadir.Streams, datadir.Incoming} {
		if !datadir.Exists(op.file(part)) {
			continue
		}
		if err := errors.Join(os.Rename(op.file(part), op.file(op.plan.Aside, part)), op.step("aside "+part)); err != nil {
			return err
		}
	}
	return nil
}
