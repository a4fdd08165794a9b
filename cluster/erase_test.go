package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/broker/replicated"
)

// eraseUntil runs an erasure on a leader, and gives up as soon as it reports an activity that
// contains obstacle. It returns the index that was to be erased.
func (x *testNode) eraseUntil(obstacle string, lastProposal *uint64) (index uint64, err error) {
	ctx, cancel := context.WithTimeout(x.t.Context(), testTimeout)
	defer cancel()
	index = x.group.AppliedIndex()
	return index, x.group.EraseHistory(ctx, replicated.Erasure{
		Index: index,
		AddEntry: func(context.Context) error {
			*lastProposal++
			payload := fmt.Sprint("duty-", *lastProposal)
			err := x.group.Propose(ctx, testProposal("duty", *lastProposal, payload))
			if err == nil {
				x.awaitApplied(payload)
			}
			return err
		},
		Report: func(activity string) {
			if strings.Contains(activity, obstacle) {
				cancel()
			}
		},
	})
}

func TestErasureKeepsTheLogForARunningFollower(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, nil).start()
	leader, follower := c.leader(), c.follower()
	leader.propose(1) // Any snapshot deletes the log up to the first command.
	leader.propose(2)
	lastProposal := uint64(2)
	follower.awaitApplied("duty-2")
	follower.openStream() // Its keep-alives show that the follower is running.
	c.eventually("the leader to hear the follower", func() bool { return !leader.group.LastHeard(follower.group.self).IsZero() })
	defer follower.blockRaft(t)()
	index, err := leader.eraseUntil("waiting for "+follower.name, &lastProposal)
	if !errors.Is(err, context.Canceled) {
		t.Fatalf("EraseHistory() = %v, want it to wait for the follower", err)
	}
	if first, _ := leader.group.stores.Logs.FirstIndex(); first > index {
		t.Errorf("the log starts at %d, but the follower needs entry %d", first, index)
	}
}

func TestErasureWaitsForAnOpenSnapshot(t *testing.T) {
	t.Parallel()
	x := newCluster(t, 1, nil).start().leader()
	lastProposal := uint64(1)
	x.propose(lastProposal)
	snapshot, err := x.group.FreshSnapshot(t.Context(), x.group.AppliedIndex())
	mustSucceed(t, err)
	if _, err := x.eraseUntil("waiting for a backup", &lastProposal); !errors.Is(err, context.Canceled) {
		t.Errorf("EraseHistory() = %v, want it to wait for the reader", err)
	}
	mustSucceed(t, snapshot.Close())

	before, err := x.group.stores.Snapshots.OnDisk()
	mustSucceed(t, err)
	index, err := x.eraseUntil("no obstacle", &lastProposal)
	mustSucceed(t, err)
	if oldest, _ := x.group.stores.LogFiles.OldestOnDisk(); oldest <= index {
		t.Errorf("the log files start at entry %d, want a start after %d", oldest, index)
	}
	after, err := x.group.stores.Snapshots.OnDisk()
	mustSucceed(t, err)
	if slices.ContainsFunc(after, func(id string) bool { return slices.Contains(before, id) }) {
		t.Errorf("the snapshots are %v, and were %v before", after, before)
	}
}
