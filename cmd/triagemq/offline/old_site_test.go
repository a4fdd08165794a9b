package offline

import (
	"testing"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/inspect"
)

func TestTheReplayPassesTheForkIfItCan(t *testing.T) {
	for _, c := range []struct{ firstEntry, shared, want uint64 }{
		{firstEntry: 50, shared: 250, want: 200},
		{firstEntry: 50, shared: 150, want: 100},
		{firstEntry: 120, shared: 150, want: 200}, // The log does not continue the older snapshot.
		{firstEntry: 50, shared: 80, want: 200},
		{firstEntry: 1, shared: 80, want: 0},
	} {
		folder := &inspect.Folder{Snapshots: []inspect.Snapshot{{Index: 200}, {Index: 100}}}
		folder.Log.First = c.firstEntry
		var got uint64
		if s := chooseSnapshot(folder, c.shared); s != nil {
			got = s.Index
		}
		if got != c.want {
			t.Errorf("%+v: chose the snapshot at %d", c, got)
		}
	}
}

func TestALaterTermIsNotShared(t *testing.T) {
	folder := &inspect.Folder{Path: t.TempDir(), Snapshots: []inspect.Snapshot{{Index: 90, Term: 3}}}
	if got := lastSharedIndex(folder, replicated.Fork{Index: 100, Term: 2}); got != 89 {
		t.Errorf("the last shared entry is %d, want 89", got)
	}
}

func TestTheForkIsDisputedWithoutAnEntryOfItsTerm(t *testing.T) {
	for _, c := range []struct {
		snapshot inspect.Snapshot
		lastTerm uint64
		want     bool
	}{
		{inspect.Snapshot{Index: 200, Term: 3}, 3, true},
		{inspect.Snapshot{Index: 99, Term: 2}, 3, true},
		{inspect.Snapshot{Index: 100, Term: 2}, 3, false},
		{inspect.Snapshot{Index: 99, Term: 2}, 2, false},
	} {
		folder := &inspect.Folder{Path: t.TempDir(), Snapshots: []inspect.Snapshot{c.snapshot}}
		folder.Last.Term = c.lastTerm
		if got := isDisputed(folder, replicated.Fork{Index: 100, Term: 2}, 100); got != c.want {
			t.Errorf("%+v: isDisputed() = %t", c, got)
		}
	}
}
