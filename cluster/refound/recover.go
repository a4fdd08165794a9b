package refound

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/logstore"
	"github.com/triagemq/triagemq/cluster/storage"
)

// Recover turns a surviving node of a cluster that has lost its quorum into the first node of a new
// cluster. It keeps the node's snapshot and every entry in its log, committed or not. Confirmed
// entries that exist only on other nodes are lost, so the best node to recover is the one whose
// last entry has the highest term, and then the highest index. The old data is moved to a
// subdirectory. If Recover is interrupted, call it again with the same directory.
//
// The node must be stopped. The error may wrap ErrNothingToRecover, datadir.ErrFolderInUse or
// datadir.ErrDamaged.
func Recover(cfg Config, m Replica) (Result, error) {
	if !datadir.Exists(cfg.DataDir) {
		return Result{}, fmt.Errorf("%w: the directory %s does not exist", ErrNothingToRecover, cfg.DataDir)
	}
	return refound(&cfg, "recover", m, func() (position, error) { return loadDataDir(&cfg, m) })
}

// loadDataDir loads the directory's snapshot and replays its log into m, as a starting node does.
// It returns the position of the last entry.
func loadDataDir(cfg *Config, m Replica) (last position, err error) {
	// The Dir d below must be read-only. Otherwise, opening the stores in a directory from the
	// first release would overwrite its boot number (the incarnation number of the node's process)
	// with 0, because d has not loaded that number. If there were then nothing to recover, the node
	// would restart and reuse old boot numbers.
	if datadir.IsBeingSetAside(cfg.DataDir) {
		return last, fmt.Errorf("%w: %s is corrupt and has been partly moved to its subdirectory %s…; start the node to finish the move and rejoin the cluster", ErrNothingToRecover, cfg.DataDir, datadir.SetAsidePrefix)
	}
	id, err := datadir.ReadIdentity(cfg.DataDir)
	if err != nil {
		return last, fmt.Errorf("%w: %s is not the data directory of a node: %w", ErrNothingToRecover, cfg.DataDir, err)
	}
	d := datadir.StandIn(cfg.DataDir, id)
	cfg.NodeID = cmp.Or(cfg.NodeID, id.Name)
	if !id.Opened {
		return last, fmt.Errorf("%w: the node in %s has never been a member of a cluster", ErrNothingToRecover, cfg.DataDir)
	}
	if datadir.Exists(d.File("log/log.bolt")) {
		cfg.LogStore = cmp.Or(cfg.LogStore, storage.Bolt)
	}
	op := &operation{Config: cfg, replica: m}
	err = op.withStores(d, func(s *storage.Stores) error {
		r := replay{Stores: s, replica: m}
		if err := r.run(); err != nil {
			return err
		}
		last = r.last
		return r.resolvePeerAddr(cfg, id.Server)
	})
	return last, err
}

// replay loads the snapshot and the log of a data directory into a Replica.
type replay struct {
	*storage.Stores
	replica Replica
	last    position
	applied uint64             // index of the last command in the snapshot
	conf    raft.Configuration // latest configuration, committed or not
}

func (r *replay) run() error {
	first, err := r.Logs.FirstIndex()
	if err != nil {
		return err
	}
	last, err := r.Logs.LastIndex()
	if err != nil {
		return err
	}
	if err := r.restore(first, last); err != nil {
		return err
	}
	for i := r.last.index + 1; i <= last; i++ {
		if err := r.applyEntry(i); err != nil {
			return err
		}
	}
	if r.last.index == 0 {
		return fmt.Errorf("%w: the data directory has neither a snapshot nor a log", ErrNothingToRecover)
	}
	term, err := r.Stable.GetUint64([]byte(storage.KeyTerm))
	if err != nil {
		return fmt.Errorf("reading the raft term: %w", err)
	}
	r.last.term = max(r.last.term, term)
	return nil
}

// restore loads the best snapshot that the log continues from. It may load none if the log starts
// at the first entry.
func (r *replay) restore(first, last uint64) error {
	list, err := r.Snapshots.List()
	if err != nil {
		return err
	}
	if list, err = r.leastCorruptFirst(list, first, last); err != nil {
		return err
	}
	faults := []error{r.Snapshots.Damage()}
	for _, meta := range list {
		if err := r.restoreOne(meta); err != nil {
			faults = append(faults, fmt.Errorf("snapshot %s: %w", meta.ID, err))
			continue
		}
		r.last, r.conf = position{meta.Index, meta.Term}, meta.Configuration
		return nil
	}
	if fault := errors.Join(faults...); first > 1 || first == 0 && fault != nil {
		return errors.Join(fmt.Errorf("%w: the log starts at entry %d, and no readable snapshot covers the entries before it", datadir.ErrDamaged, first), fault)
	}
	return nil
}

// leastCorruptFirst returns the usable snapshots in order of preference. list must be sorted newest
// first. If the newest snapshot has corrupt data files or segments (the files that hold messages),
// an older snapshot and the log after it may have intact copies of the same messages. If in that
// case the log starts at entry 1, no snapshot is needed and the result is empty.
func (r *replay) leastCorruptFirst(list []*raft.SnapshotMeta, first, last uint64) ([]*raft.SnapshotMeta, error) {
	list = slices.DeleteFunc(list, func(meta *raft.SnapshotMeta) bool { return meta.Index+1 < first })
	if len(list) == 0 || last < list[0].Index {
		return list, nil
	}
	corrupt := map[string]datafile.Folder{}
	for i, meta := range list {
		damaged, err := r.Snapshots.DamagedFiles(meta.ID)
		if err != nil || i == 0 && len(damaged.Files)+len(damaged.Segments) == 0 {
			return list, err
		}
		if first == 1 {
			return nil, nil
		}
		corrupt[meta.ID] = damaged
	}
	slices.SortStableFunc(list, func(a, b *raft.SnapshotMeta) int {
		x, y := corrupt[a.ID], corrupt[b.ID]
		return cmp.Or(cmp.Compare(len(x.Files), len(y.Files)), cmp.Compare(x.SegmentBytes(), y.SegmentBytes()))
	})
	return list, nil
}

func (r *replay) restoreOne(meta *raft.SnapshotMeta) error {
	source, err := r.Snapshots.OpenState(meta.ID)
	if err != nil {
		return err
	}
	defer source.Close()
	state, index, err := source.State()
	if err != nil {
		return err
	}
	if err := r.replica.Restore(state, source.Files.Folder); err != nil {
		return err
	}
	r.applied = index
	return nil
}

func (r *replay) applyEntry(i uint64) error {
	var l raft.Log
	if err := r.Logs.GetLog(i, &l); err != nil {
		return fmt.Errorf("entry %d: %w", i, err)
	}
	if err := logstore.VerifyEntry(&l); err != nil {
		return err
	}
	r.last = position{l.Index, l.Term}
	switch {
	case l.Type == raft.LogConfiguration:
		r.conf = raft.DecodeConfiguration(l.Data)
	case l.Type == raft.LogCommand && l.Index > r.applied:
		return r.replica.Apply(l.Index, l.Term, l.Data)
	}
	return nil
}

// resolvePeerAddr defaults cfg.PeerAddr to this node's address in the old configuration. It fails
// if the node is the only voter, which cannot have lost a quorum.
func (r *replay) resolvePeerAddr(cfg *Config, server string) error {
	var voters []raft.ServerID
	for _, s := range r.conf.Servers {
		if s.Suffrage == raft.Voter {
			voters = append(voters, s.ID)
		}
		if string(s.ID) == server && cfg.PeerAddr == "" {
			cfg.PeerAddr = string(s.Address)
		}
	}
	if !cfg.EvenAlone && len(voters) == 1 && voters[0] == raft.ServerID(server) {
		return fmt.Errorf("%w: %s is the only voter of its cluster, so you can start it normally", ErrNothingToRecover, server)
	}
	if cfg.PeerAddr == "" {
		return fmt.Errorf("the old cluster has no address for %s; pass --peer-addr", server)
	}
	return nil
}
