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

// Restoring a backup and recovering from a lost quorum are one thing: a state of an old cluster becomes the first snapshot of a new one, whose only member so
// far is this node. The new cluster has an id of its own, so that nothing of the old one can ever merge with it, and the node a server id of its own.
//
// The new parts are made in a folder beside the old ones, which stay as they are until the new are whole and durable; then they change places. A plan, written
// first, says how far that is:
//
//	(no plan) ──plan──▶ building: new parts in refounding/ ──all durable, plan says built──▶ changing places ──plan removed──▶ (no plan)
//	                        ▲     │ interrupted: refounding/ is removed                        ▲      │ interrupted: goes on where it was
//	                        └─────┘                                                            └──────┘
//
// Open refuses a folder with a plan.
const newFolder = "refounding"

// Scratch is a name within the data folder under which a Restore or a Recover may keep files while it loads the state. They are removed before and after, so it is no name that a person would choose.
const Scratch = ".triagemq-unpacking"

// ErrNotEmpty is wrapped by Restore's error.
var ErrNotEmpty = errors.New("cluster: the folder is not empty")

// ErrNothingToRecover is wrapped by Recover's error.
var ErrNothingToRecover = errors.New("cluster: nothing to recover")

// Replica is a state machine outside a running node, for Restore and Recover. One goroutine calls it.
type Replica interface {
	// Restore replaces the state by a Machine's snapshot. Recover passes files that may be damaged or missing.
	Restore(r io.Reader, files datafile.Folder) error
	// Apply applies an entry; an error leaves the state unusable.
	Apply(index, term uint64, entry []byte) error
	// Refound makes the state the first one of a new cluster, as if an entry at index had done it.
	Refound(index uint64) error
	// Saver writes a Machine's snapshot.
	storage.Saver
}

// Config says which folder becomes the first node of a new cluster.
type Config struct {
	DataDir  string
	NodeID   string       // name of the node; Recover takes the folder's where it is ""
	PeerAddr string       // as others dial it; Recover takes the one that the old cluster knew where it is ""
	LogStore storage.Kind // of the new folder; "" is the default
	Logger   hclog.Logger

	EvenAlone bool // Recover takes the only voter of a cluster too: it has another reason not to start

	AfterStep func(step string) error // nil, but in tests: an error ends the work there, as the end of the process would
}

// Result is a node that is ready to be started.
type Result struct {
	Name    string // --node-id
	Server  string // its new server id
	Cluster string // the new cluster's id
	Index   uint64 // of the new cluster's first snapshot
	Term    uint64
	Aside   string // where the old parts are now; "" where there were none
}

// plan is datadir.RefoundingPlan's content.
type plan struct {
	Kind    string `json:"kind"` // restore or recover
	Name    string `json:"name"`
	Server  string `json:"server"`
	Cluster string `json:"cluster"`
	Index   uint64 `json:"index"`
	Term    uint64 `json:"term"`
	Aside   string `json:"aside,omitempty"` // folder within the data folder
	Built   bool   `json:"built"`           // the new parts are durable: from here on there is no way back
}

// state is where the old cluster's state ends.
type end struct{ index, term uint64 }

// Restore makes an empty folder the first node of a new cluster. load brings the state of the old one into m and returns the index and term of its last
// entry; it is not called where an earlier Restore was interrupted after the new parts were whole.
func Restore(cfg Config, m Replica, load func() (index, term uint64, err error)) (Result, error) {
	if !datadir.ValidName(cfg.NodeID) {
		return Result{}, fmt.Errorf("node-id %q: 1 to 40 of a-z A-Z 0-9 . _ - are allowed", cfg.NodeID)
	}
	if err := os.MkdirAll(cfg.DataDir, 0o700); err != nil {
		return Result{}, err
	}
	// Before the lock, which makes a file: a folder that is refused stays as it is.
	if err := checkEmpty(cfg.DataDir); err != nil {
		return Result{}, err
	}
	return refound(&cfg, "restore", m, func() (end, error) {
		index, term, err := load()
		return end{index, term}, err
	})
}

// checkEmpty accepts an empty folder, and one in which a restore was interrupted.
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
		return fmt.Errorf("%w: %s has %s: restore into a folder of its own", ErrNotEmpty, dir, names[0])
	}
	return nil
}

// refound does it under the folder's lock, or goes on with what was interrupted.
func refound(cfg *Config, kind string, m Replica, load func() (end, error)) (Result, error) {
	lock, err := datadir.Lock(cfg.DataDir)
	if err != nil {
		return Result{}, err
	}
	defer lock.Close()
	f := &work{Config: cfg, m: m}
	if err := f.resume(kind); err != nil {
		return Result{}, err
	}
	defer os.RemoveAll(f.file(Scratch))
	if !f.plan.Built {
		if err := f.prepare(kind, load); err != nil {
			return Result{}, err
		}
	}
	if err := f.changePlaces(); err != nil {
		return Result{}, err
	}
	done := Result{Name: f.plan.Name, Server: f.plan.Server, Cluster: f.plan.Cluster, Index: f.plan.Index, Term: f.plan.Term}
	if f.plan.Aside != "" {
		done.Aside = f.file(f.plan.Aside)
	}
	return done, nil
}

// work is the work on one folder.
type work struct {
	*Config
	m    Replica
	plan plan
}

func (f *work) file(parts ...string) string {
	return filepath.Join(append([]string{f.DataDir}, parts...)...)
}

func (f *work) step(name string) error {
	if f.AfterStep == nil {
		return nil
	}
	return f.AfterStep(name)
}

// resume reads the plan of an earlier attempt and removes what is of no use any more.
func (f *work) resume(kind string) error {
	raw, err := os.ReadFile(f.file(datadir.RefoundingPlan))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var plan plan
	if err := json.Unmarshal(raw, &plan); err != nil {
		return fmt.Errorf("%s is damaged: %w", f.file(datadir.RefoundingPlan), err)
	}
	if plan.Kind != kind {
		return fmt.Errorf("%w: it was a %s, not a %s", datadir.ErrRefounding, plan.Kind, kind)
	}
	if plan.Built && f.NodeID != "" && plan.Name != f.NodeID {
		return fmt.Errorf("%w: it was for node %q, not for %q", datadir.ErrRefounding, plan.Name, f.NodeID)
	}
	if plan.Built {
		f.plan = plan
		return nil
	}
	return os.RemoveAll(f.file(newFolder))
}

// prepare loads the state, and makes the new parts from it.
func (f *work) prepare(kind string, load func() (end, error)) error {
	if err := os.RemoveAll(f.file(Scratch)); err != nil {
		return err
	}
	// Nothing else is written before the source has been read whole: a backup may be damaged at its end.
	state, err := load()
	if err != nil {
		return err
	}
	f.plan = plan{
		Kind: kind, Name: f.NodeID, Server: datadir.NewIdentity(f.NodeID).Server, Cluster: datadir.NewClusterID(), Index: state.index + 1, Term: max(state.term, 1),
	}
	if kind == "recover" {
		f.plan.Aside = "before-recovery-" + time.Now().UTC().Format("20060102T150405Z")
	}
	if err := f.m.Refound(f.plan.Index); err != nil {
		return err
	}
	if err := f.savePlan(); err != nil {
		return err
	}
	if err := errors.Join(f.step("planned"), f.build()); err != nil {
		return err
	}
	f.plan.Built = true
	return errors.Join(f.savePlan(), f.step("built"))
}

func (f *work) savePlan() error { return datadir.WriteJSON(f.file(datadir.RefoundingPlan), f.plan) }

// build makes the new parts, through the stores that a node opens them with.
func (f *work) build() error {
	dir := f.file(newFolder)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	d := datadir.NewParts(dir, datadir.Identity{Name: f.plan.Name, Server: f.plan.Server, Cluster: f.plan.Cluster, Drawn: true})
	if err := datadir.ReplaceFile(d.File("boot"), []byte("0\n")); err != nil {
		return err
	}
	err := f.withStores(d, func(s *storage.Stores) error {
		if err := s.Stable.SetUint64([]byte(storage.KeyTerm), f.plan.Term); err != nil {
			return err
		}
		return f.writeSnapshot(s.Snapshots)
	})
	return errors.Join(err, datadir.SyncFolder(dir), datadir.SyncFolder(f.DataDir))
}

func (f *work) writeSnapshot(to raft.SnapshotStore) error {
	_, transport := raft.NewInmemTransport(raft.ServerAddress(f.PeerAddr)) // Create asks one to encode addresses
	defer transport.Close()
	conf := raft.Configuration{Servers: []raft.Server{{Suffrage: raft.Voter, ID: raft.ServerID(f.plan.Server), Address: raft.ServerAddress(f.PeerAddr)}}}
	sink, err := to.Create(raft.SnapshotVersionMax, f.plan.Index, f.plan.Term, conf, f.plan.Index, transport)
	if err != nil {
		return err
	}
	if _, err := storage.WriteState(context.Background(), sink, f.plan.Index, f.m); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return nil
}

const (
	refoundWriteBound   = 5 * time.Second
	refoundSegmentBytes = 64 << 20
)

// withStores opens the stores of a folder that this process has for itself.
func (f *work) withStores(d *datadir.Dir, use func(*storage.Stores) error) error {
	s, err := storage.Open(storage.Config{
		Dir: d, Kind: cmp.Or(f.LogStore, storage.WAL), WriteBound: refoundWriteBound, SegmentBytes: refoundSegmentBytes, Usage: storage.NewUsage(0, 0, 0), Free: datadir.Free, Logger: f.Logger,
		Fatal: func(error) {}, // the store that calls it fails the call, and every later one
	})
	if err != nil {
		return err
	}
	return errors.Join(use(s), s.Close())
}

// changePlaces sets the old parts aside and puts the new ones in their places. A part whose new one is still in newFolder has not been replaced: what is in its
// place is the old one.
func (f *work) changePlaces() error {
	if f.plan.Aside != "" {
		if err := os.MkdirAll(f.file(f.plan.Aside), 0o700); err != nil {
			return err
		}
	}
	for _, part := range slices.Backward(datadir.Parts) { // identity.json goes first: without it no program takes this for a node's folder
		if !datadir.Exists(f.file(newFolder, part)) || !datadir.Exists(f.file(part)) {
			continue
		}
		if f.plan.Aside == "" {
			return fmt.Errorf("%w: %s was made meanwhile", ErrNotEmpty, f.file(part))
		}
		if err := errors.Join(os.Rename(f.file(part), f.file(f.plan.Aside, part)), f.step("aside "+part)); err != nil {
			return err
		}
	}
	if f.plan.Aside != "" {
		if err := errors.Join(datadir.SyncFolder(f.file(f.plan.Aside)), datadir.SyncFolder(f.DataDir)); err != nil {
			return err
		}
	}
	for _, part := range datadir.Parts {
		if !datadir.Exists(f.file(newFolder, part)) {
			continue
		}
		if err := errors.Join(os.Rename(f.file(newFolder, part), f.file(part)), f.step("new "+part)); err != nil {
			return err
		}
	}
	if err := errors.Join(os.RemoveAll(f.file(newFolder)), datadir.SyncFolder(f.DataDir), f.step("in place")); err != nil {
		return err
	}
	return errors.Join(os.Remove(f.file(datadir.RefoundingPlan)), datadir.SyncFolder(f.DataDir))
}
