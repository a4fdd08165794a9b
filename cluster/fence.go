package cluster

import (
	"context"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/sites"
)

// A fenced node does not lead and reports no leader, so its broker admits no clients and runs no
// schedules or timers. Raft keeps running, so the node still applies what was committed, and its
// state can be read. The fence is a file and not a log entry, because a site that has been given up
// may have no quorum. Nodes pass it on to each other (fence_exchange.go).

// fenceFile is the name of the file that stores the node's sites.Record.
const fenceFile = "fence.json"

// fenceState is a Group's fence.
type fenceState struct {
	changed chan struct{} // wakes watchFence; capacity 1
	saving  chan struct{} // held while the record is replaced; capacity 1
	record  sites.Record  // guarded by Group.mu; only changed while saving is held
	unsaved bool          // the record could not be stored; guarded by saving
}

// readFence returns the record for a cluster in a data directory, or the zero record.
func readFence(dataDir, cluster string) (sites.Record, error) {
	record, err := datadir.ReadJSON[sites.Record](filepath.Join(dataDir, fenceFile))
	if err != nil {
		return record, fmt.Errorf("this node cannot tell whether it may serve: %w", err)
	}
	if record.Cluster != cluster {
		return sites.Record{}, nil
	}
	return record, nil
}

// loadFence runs before anything can lead.
func (g *Group) loadFence() (err error) {
	g.fence.record, err = readFence(g.cfg.DataDir, g.Cluster())
	g.logFence(g.fence.record)
	return err
}

func (g *Group) fenceRecord() sites.Record {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.fence.record
}

// changeFence replaces the record with the one that change returns. The new record takes effect
// even if it cannot be stored, because a node with a full disk must stop serving too. Every
// later call then tries to store it.
func (g *Group) changeFence(change func(sites.Record) (sites.Record, error)) error {
	g.fence.saving <- struct{}{}
	defer func() { <-g.fence.saving }()
	before := g.fenceRecord()
	record, err := change(before)
	if err != nil || record == before && !g.fence.unsaved {
		return err
	}
	record.Cluster = g.Cluster()
	g.mu.Lock()
	g.fence.record = record
	g.mu.Unlock()
	g.recheckLeadership()
	if record.Fence != before.Fence {
		signal(g.fence.changed)
		g.logFence(record)
	}
	err = datadir.WriteJSON(g.dir.File(fenceFile), record)
	g.fence.unsaved = err != nil
	if err != nil {
		return fmt.Errorf("cannot store the fence in the data directory: %w", err)
	}
	return nil
}

func (g *Group) logFence(record sites.Record) {
	switch successor := record.Successor(); {
	case successor != nil:
		g.log.Error("this node's cluster was superseded by a promotion, so it serves no clients and runs no schedules; "+
			"run triagemq standby status for instructions",
			"promoted_site", successor.Site, "new_cluster", successor.Cluster, "fork_index", successor.Index)
	case record.Fence != nil:
		g.log.Error("an operator has fenced this node's cluster, so it serves no clients and runs no schedules")
	case record.Serial > 0:
		g.log.Info("the fence on this node's cluster has been lifted")
	}
}

// SetFence implements replicated.Sites.
func (g *Group) SetFence(ctx context.Context, fenced bool) (replicated.Reach, error) {
	// A member that this node can reach may know of a promotion or of a later change.
	g.exchangeWithMembers(ctx)
	err := g.changeFence(func(record sites.Record) (sites.Record, error) {
		return record.WithFence(fenced, g.machine.Layout(), time.Now().UnixMilli())
	})
	if err != nil {
		return replicated.Reach{}, err
	}
	return g.exchangeWithMembers(ctx), nil
}

// forEachMember calls f for the members in parallel, and reports for which of them it succeeded.
func forEachMember(members []replicated.Member, f func(replicated.Member) error) replicated.Reach {
	errs := make([]error, len(members))
	var calls sync.WaitGroup
	for i, m := range members {
		calls.Go(func() { errs[i] = f(m) })
	}
	calls.Wait()
	reach := replicated.Reach{Reached: []string{}, Missed: []string{}}
	for i, m := range members {
		if errs[i] == nil {
			reach.Reached = append(reach.Reached, m.Name)
		} else {
			reach.Missed = append(reach.Missed, m.Name)
		}
	}
	return reach
}
