package refound

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/guard"
	"github.com/triagemq/triagemq/cluster/storage"
)

// Recover makes the folder of a survivor of a cluster that has lost its quorum the first node of a new cluster, with everything that this folder has:
// its snapshot and every entry of its log, whether it was committed or not. What was confirmed and is only in the logs of others is lost; so the survivor with the
// greatest term, then index, of its last entry is the one to recover. The old parts are set aside within the folder. Interrupted at any point, it is called
// again with the same folder.
//
// The node must be stopped. Errors wrap ErrFolderInUse, ErrNothingToRecover, ErrDamaged.
func Recover(cfg Config, m Replica) (Result, error) {
	if !datadir.Exists(cfg.DataDir) {
		return Result{}, fmt.Errorf("%w: there is no folder %s", ErrNothingToRecover, cfg.DataDir)
	}
	return refound(&cfg, "recover", m, func() (end, error) { return loadFolder(&cfg, m) })
}

// loadFolder replays a folder as a node does at its start.
func loadFolder(cfg *Config, m Replica) (end end, err error) {
	// Nothing is written to it: opening the stores would note in a folder of the first release that its boot number is on disk, and write the one that this d does not know. A
	// folder that then turns out to have nothing to recover is started again, with boot numbers that were used before.
	if datadir.IsBeingSetAside(cfg.DataDir) {
		return end, fmt.Errorf("%w: %s is damaged and on its way to a folder %s… within it: starting the node finishes that, and lets it join anew", ErrNothingToRecover, cfg.DataDir, datadir.SetAsidePrefix)
	}
	id, err := datadir.ReadIdentity(cfg.DataDir)
	if err != nil {
		return end, fmt.Errorf("%w: %s is not the data folder of a node: %w", ErrNothingToRecover, cfg.DataDir, err)
	}
	d := datadir.StandIn(cfg.DataDir, id)
	cfg.NodeID = cmp.Or(cfg.NodeID, id.Name)
	if !id.Opened {
		return end, fmt.Errorf("%w: the node of %s never was in a cluster", ErrNothingToRecover, cfg.DataDir)
	}
	if datadir.Exists(d.File("log/log.bolt")) {
		cfg.LogStore = cmp.Or(cfg.LogStore, storage.Bolt)
	}
	f := &work{Config: cfg, m: m}
	err = f.withStores(d, func(s *storage.Stores) error {
		r := replay{Stores: s, m: m}
		if err := r.run(); err != nil {
			return err
		}
		end = r.end
		return r.address(cfg, id.Server)
	})
	return end, err
}

// replay brings what a folder has into a Replica.
type replay struct {
	*storage.Stores
	m       Replica
	end     end
	applied uint64             // last command in the state
	conf    raft.Configuration // the latest, committed or not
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
	for i := r.end.index + 1; i <= last; i++ {
		if err := r.entry(i); err != nil {
			return err
		}
	}
	if r.end.index == 0 {
		return fmt.Errorf("%w: it has neither a snapshot nor a log", ErrNothingToRecover)
	}
	term, err := r.Stable.GetUint64([]byte(storage.KeyTerm))
	if err != nil {
		return fmt.Errorf("reading raft's term: %w", err)
	}
	r.end.term = max(r.end.term, term)
	return nil
}

// restore loads the best snapshot that the log continues, or none if the log has everything.
func (r *replay) restore(first, last uint64) error {
	list, err := r.Snapshots.List()
	if err != nil {
		return err
	}
	if list, err = r.leastDamagedFirst(list, first, last); err != nil {
		return err
	}
	faults := []error{r.Snapshots.Damage()}
	for _, meta := range list {
		if err := r.restoreOne(meta); err != nil {
			faults = append(faults, fmt.Errorf("snapshot %s: %w", meta.ID, err))
			continue
		}
		r.end, r.conf = end{meta.Index, meta.Term}, meta.Configuration
		return nil
	}
	if fault := errors.Join(faults...); first > 1 || first == 0 && fault != nil {
		return errors.Join(fmt.Errorf("%w: the log begins at %d, and no readable snapshot reaches up to it", datadir.ErrDamaged, first), fault)
	}
	return nil
}

// leastDamagedFirst chooses among the snapshots, which come newest first. If the newest has damaged
// data files, an older one with the log behind it may have the same messages intact, and so may
// the log alone.
func (r *replay) leastDamagedFirst(list []*raft.SnapshotMeta, first, last uint64) ([]*raft.SnapshotMeta, error) {
	list = slices.DeleteFunc(list, func(meta *raft.SnapshotMeta) bool { return meta.Index+1 < first })
	if len(list) == 0 || last < list[0].Index {
		return list, nil
	}
	damaged := map[string]int{}
	for i, meta := range list {
		files, err := r.Snapshots.DamagedFiles(meta.ID)
		if err != nil || i == 0 && len(files) == 0 {
			return list, err
		}
		if first == 1 {
			return nil, nil
		}
		damaged[meta.ID] = len(files)
	}
	slices.SortStableFunc(list, func(a, b *raft.SnapshotMeta) int { return cmp.Compare(damaged[a.ID], damaged[b.ID]) })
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
	if err := r.m.Restore(state, source.Files.Folder); err != nil {
		return err
	}
	r.applied = index
	return nil
}

func (r *replay) entry(i uint64) error {
	var l raft.Log
	if err := r.Logs.GetLog(i, &l); err != nil {
		return fmt.Errorf("entry %d: %w", i, err)
	}
	if err := guard.VerifyEntry(&l); err != nil {
		return err
	}
	r.end = end{l.Index, l.Term}
	switch {
	case l.Type == raft.LogConfiguration:
		r.conf = raft.DecodeConfiguration(l.Data)
	case l.Type == raft.LogCommand && l.Index > r.applied:
		return r.m.Apply(l.Index, l.Term, l.Data)
	}
	return nil
}

// address fills in where others dial this node, and refuses a node that has no quorum to lose.
func (r *replay) address(cfg *Config, server string) error {
	voters := 0
	for _, s := range r.conf.Servers {
		if s.Suffrage == raft.Voter {
			voters++
		}
		if string(s.ID) == server && cfg.PeerAddr == "" {
			cfg.PeerAddr = string(s.Address)
		}
	}
	if !cfg.EvenAlone && voters == 1 && r.conf.Servers[0].ID == raft.ServerID(server) {
		return fmt.Errorf("%w: %s is the only voter of its cluster: start it", ErrNothingToRecover, server)
	}
	if cfg.PeerAddr == "" {
		return fmt.Errorf("the old cluster did not know %s: tell its peer address", server)
	}
	return nil
}
