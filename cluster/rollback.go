package cluster

import (
	"cmp"
	"encoding/json"
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/guard"
)

// A cluster loses committed entries if a node that was rolled back to an older state forms a
// majority with nodes that missed them (see guard.ErrRolledBack). A node that still has such
// entries never lets a leader replace them. It refuses the request, writes rollbackFile and exits.
// Its next start moves the data aside for a salvage, in the way that quarantine.go describes.

const (
	rollbackFile = "rollback.json"
	rollbackDocs = "docs/operations/nodes.md#salvage-messages-after-a-rollback"
)

// rollbackRecord is the content of rollbackFile. It is void for any other server that takes over
// the directory.
type rollbackRecord struct {
	Server   string `json:"server"`
	Evidence string `json:"evidence"`
}

// Error implements error.
func (r rollbackRecord) Error() string {
	return r.Evidence + ". Another node was probably restored from a snapshot of its machine or volume. " +
		"This node keeps its data for a salvage; see " + rollbackDocs
}

// Unwrap makes the record match guard.ErrRolledBack.
func (rollbackRecord) Unwrap() error { return guard.ErrRolledBack }

// rollbackState is what a Group knows about rollbacks of its cluster.
type rollbackState struct {
	stop        sync.Once
	salvageDirs atomic.Pointer[[]string]
}

// checkAppend returns an error, and stops the node, if req contradicts the committed entries.
func (g *Group) checkAppend(r *raft.Raft, req *raft.AppendEntriesRequest) error {
	index := g.lastCommittedIndex(r)
	// The term is read second, so it is at least the term in which that index was committed.
	if req.PrevLogEntry >= index || req.Term < r.CurrentTerm() {
		return nil
	}
	return g.stopIfRolledBack(g.committedUpTo(index).CheckEntries(req.Entries))
}

// checkSnapshot is like checkAppend for a snapshot, and adopts the leader's termHistory. Both hold
// only committed entries, so they are evidence even if their sender has been deposed.
func (g *Group) checkSnapshot(r *raft.Raft, req *raft.InstallSnapshotRequest) error {
	history := historyIn(req)
	positions := append(history, guard.Position{Index: req.LastLogIndex, Term: req.LastLogTerm})
	err := g.committedUpTo(g.lastCommittedIndex(r)).CheckPositions(positions...)
	if err = cmp.Or(err, g.terms.check(positions)); err != nil {
		return g.stopIfRolledBack(err)
	}
	g.terms.add(history...)
	return nil
}

// lastCommittedIndex returns the index of the last entry, of any type, that is known to be
// committed. Raft's own indexes start again at the snapshot whenever it is restarted.
func (g *Group) lastCommittedIndex(r *raft.Raft) uint64 {
	return max(r.CommitIndex(), r.AppliedIndex(), g.fsm.applied.Load(), g.commit.atStart.index)
}

// committedUpTo describes the entries up to a committed index. If the log lacks that entry, it
// describes those of the newest snapshot.
func (g *Group) committedUpTo(index uint64) guard.Committed {
	var l raft.Log
	if g.stores.Logs.GetLog(index, &l) == nil {
		return guard.Committed{Last: guard.Position{Index: index, Term: l.Term}, Log: g.stores.Logs}
	}
	newest := g.stores.Snapshots.Newest()
	return guard.Committed{Last: guard.Position{Index: newest.Index, Term: newest.Term}}
}

// stopIfRolledBack returns evidence. Unless that is nil, it first records it and ends the process.
// If the record cannot be written, the node finds the same evidence again after its next start.
func (g *Group) stopIfRolledBack(evidence error) error {
	if evidence == nil {
		return nil
	}
	g.rollback.stop.Do(func() {
		record := rollbackRecord{Server: g.self, Evidence: evidence.Error()}
		err := datadir.WriteJSON(g.dir.File(rollbackFile), record)
		g.cfg.Fatal(errors.Join(record, err))
	})
	return evidence
}

// checkRollbackRecord returns the record as an error if this server has written one.
func (g *Group) checkRollbackRecord() error {
	var record rollbackRecord
	raw, err := os.ReadFile(g.dir.File(rollbackFile))
	if err != nil || json.Unmarshal(raw, &record) != nil || record.Server != g.self {
		return nil
	}
	return record
}

// watchSalvageDirs reports the directories that wait for a salvage, until an operator has removed
// them. Only Open creates one.
func (g *Group) watchSalvageDirs() {
	tick := time.NewTicker(statusCheckInterval)
	defer tick.Stop()
	for {
		dirs := g.dir.SalvageDirs()
		g.rollback.salvageDirs.Store(&dirs)
		if len(dirs) == 0 {
			return
		}
		select {
		case <-g.ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// salvageDirs returns what watchSalvageDirs has found, without reading the disk.
func (g *Group) salvageDirs() []string {
	if dirs := g.rollback.salvageDirs.Load(); dirs != nil {
		return *dirs
	}
	return nil
}
