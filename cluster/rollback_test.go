package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/guard"
	"github.com/triagemq/triagemq/cluster/logstore"
	"github.com/triagemq/triagemq/cluster/storage"
)

// intactNode is e1 with 60 entries that the other nodes lack.
type intactNode struct {
	*pipeNode
	fatal chan error
}

// prepareIntact returns a node whose further entries have the term. It knows that the log is
// committed up to the index.
func (c *pipeCluster) prepareIntact(term, committed uint64) intactNode {
	x := intactNode{c.prepare("e1"), make(chan error, 1)}
	for range 60 {
		x.append(term, "confirmed")
	}
	x.cfg.Fatal = func(err error) { x.fatal <- err }
	mustSucceed(c.t, os.MkdirAll(x.cfg.DataDir, 0o700))
	record := commitRecord{path: x.file(committedFile), server: x.identity.Server}
	mustSucceed(c.t, record.write(logPosition{committed, x.entries[committed-1].Term}))
	return x
}

// continueWithoutIntact lets e2 and e3 commit further entries, and returns the payloads. If compact
// is set, they replace their logs with snapshots.
func (c *pipeCluster) continueWithoutIntact(entries int, compact bool) []string {
	others := []*pipeNode{c.prepare("e2").open(), c.prepare("e3").open()}
	c.eventually("a leader", func() bool { l, _ := others[0].group.Leadership(); return l.Node != "" })
	leader := others[0].testNode
	if l, _ := leader.group.Leadership(); l.Node != leader.group.Self() {
		leader = others[1].testNode
	}
	var payloads []string
	for s := leader.openStream(); len(payloads) < entries; {
		number := uint64(len(payloads) + 1)
		payloads = append(payloads, leader.send(s, number, number)...)
		leader.awaitApplied(payloads...)
	}
	for _, x := range others {
		x.awaitApplied(payloads...)
		if compact {
			x.compact()
		}
	}
	return payloads
}

// reopen starts a stopped node. Its vote is in memory, but a node that has run must have the file.
func (x *pipeNode) reopen() {
	mustSucceed(x.t, os.WriteFile(x.file("stable.bolt"), []byte("elsewhere"), 0o600))
	x.start()
}

func (x *pipeNode) compact() {
	x.group.fsm.usage.Tight.Store(true) // The node keeps only the minimum of the log.
	mustSucceed(x.t, x.group.takeSnapshot())
}

// awaitRefusal waits until the node reports the rollback, and checks that it has kept its entries.
func (x intactNode) awaitRefusal() {
	t := x.t
	t.Helper()
	select {
	case err := <-x.fatal:
		if !errors.Is(err, guard.ErrRolledBack) || !strings.Contains(err.Error(), rollbackDocs) {
			t.Fatalf("the fatal error is %q, want a rollback with advice", err)
		}
	case <-time.After(testTimeout):
		t.Fatal("the node did not notice the rollback")
	}
	<-time.After(5 * time.Second) // The leader keeps trying.
	last, want := new(raft.Log), x.entries[len(x.entries)-1]
	if err := x.group.stores.Logs.GetLog(want.Index, last); err != nil || !slices.Equal(last.Data, want.Data) {
		t.Errorf("the last committed entry is %+v (error: %v), want it unchanged", last, err)
	}
}

func TestCommittedEntriesAreNeverReplaced(t *testing.T) {
	for name, test := range map[string]struct {
		term                uint64 // of the lost entries; the others elect a leader for term 3
		entries             int    // that the others commit
		compact, ownCompact bool
	}{
		"by entries":                            {term: 2, entries: 1},
		"by entries of the same term":           {term: 3, entries: 1},
		"by the node's own election":            {term: 9, entries: 70},
		"by entries before the own snapshot":    {term: 2, entries: 1, ownCompact: true},
		"by a snapshot within the log":          {term: 2, entries: 50, compact: true},
		"by a snapshot beyond the log":          {term: 2, entries: 120, compact: true},
		"by a snapshot of an earlier term":      {term: 9, entries: 120, compact: true},
		"by a snapshot beyond the own snapshot": {term: 2, entries: 120, compact: true, ownCompact: true},
	} {
		t.Run(name, func(t *testing.T) {
			withPipeCluster(t, "E1 E2 E3", func(t *testing.T, c *pipeCluster) {
				x := c.prepareIntact(test.term, 62)
				if test.ownCompact {
					x.open()
					x.awaitApplied("confirmed")
					<-time.After(time.Second)
					x.compact()
					x.stop()
				}
				c.continueWithoutIntact(test.entries, test.compact)
				if test.ownCompact {
					x.reopen()
				} else {
					x.open()
				}
				x.awaitRefusal()
			})
		})
	}
}

func TestUncommittedEntriesAreReplaced(t *testing.T) {
	for name, entries := range map[string]int{"by entries": 1, "by a snapshot within the log": 50, "by a snapshot beyond the log": 120} {
		t.Run(name, func(t *testing.T) {
			withPipeCluster(t, "E1 E2 E3", func(t *testing.T, c *pipeCluster) {
				x := c.prepareIntact(2, 2)
				payloads := c.continueWithoutIntact(entries, entries > 1)
				x.open().awaitApplied(payloads...)
				if len(x.fatal) > 0 {
					t.Errorf("the node stopped: %v", <-x.fatal)
				}
				want := []guard.Position{{Index: 2, Term: 2}, {Index: 3, Term: 3}}
				if got := historyIn(x.group.terms.attachTo(new(raft.InstallSnapshotRequest))); !slices.Equal(got[len(got)-2:], want) {
					t.Errorf("the history of terms is %v, want it to end with %v", got, want)
				}
			})
		})
	}
}

func TestDeposedLeaderIsNoEvidenceOfARollback(t *testing.T) {
	withPipeCluster(t, "E1 E2 E3", func(t *testing.T, c *pipeCluster) {
		x := c.prepareIntact(4, 62)
		resp, err := x.open().group.instance().transport.Append(&raft.AppendEntriesRequest{
			RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("e2-id")},
			Term:      3, PrevLogEntry: 2, PrevLogTerm: 2, Entries: sealedEntries(t, &raft.Log{Index: 3, Term: 3}),
		})
		if err != nil || resp.Success || len(x.fatal) > 0 {
			t.Errorf("Append() = %+v, %v, with %d fatal errors; want an ordinary rejection", resp, err, len(x.fatal))
		}
	})
}

func sealedEntries(t *testing.T, entries ...*raft.Log) []*raft.Log {
	mustSucceed(t, logstore.AddChecksums(entries))
	return entries
}

func TestRolledBackNodeKeepsItsDataAndRejoins(t *testing.T) {
	withPipeCluster(t, "E1 E2 E3", func(t *testing.T, c *pipeCluster) {
		x := c.prepareIntact(2, 62)
		payloads := c.continueWithoutIntact(1, false)
		x.open()
		x.awaitRefusal()
		x.stop()
		x.cfg.Stores = &storage.Elsewhere{Log: raft.NewInmemStore(), Vote: raft.NewInmemStore()}
		x.cfg.Join, x.cfg.OnDamage = []string{pipeAddr("e2", 2)}, DamageRefuse
		if _, err := Open(x.cfg, newTestMachine()); !errors.Is(err, guard.ErrRolledBack) {
			t.Fatalf("with DamageRefuse, Open() = %v, want ErrRolledBack", err)
		}
		x.cfg.OnDamage = DamageRejoin
		x.start()
		x.awaitApplied(payloads...)
		<-time.After(statusCheckInterval)
		dirs := x.group.Trouble().SalvageDirs
		if len(dirs) != 1 {
			t.Fatalf("SalvageDirs = %v, want one directory", dirs)
		}
		x.stop()

		for i := range 3 {
			mustSucceed(t, os.Mkdir(x.file(fmt.Sprint(datadir.SetAsidePrefix, i)), 0o700))
		}
		_, err := datadir.SetAside(x.cfg.DataDir, x.name)
		mustSucceed(t, err)
		if id, err := datadir.ReadIdentity(dirs[0]); err != nil || id.Server != x.identity.Server {
			t.Errorf("after a quarantine, %s belongs to %q (error: %v), want the old server", filepath.Base(dirs[0]), id.Server, err)
		}

		x.cfg.Stores = &storage.Elsewhere{Log: raft.NewInmemStore(), Vote: raft.NewInmemStore()}
		x.start()
		c.eventually("a report of the directory", func() bool { return len(x.group.Trouble().SalvageDirs) == 1 })
		mustSucceed(t, os.RemoveAll(dirs[0]))
		c.eventually("the end of the report", func() bool { return len(x.group.Trouble().SalvageDirs) == 0 })
	})
}

func TestTermHistoryIsBoundedAndSurvivesARestart(t *testing.T) {
	dir := datadir.NewParts(t.TempDir(), datadir.Identity{})
	load := func(server string) *Group {
		g := &Group{dir: dir, self: server}
		g.loadTermHistory()
		return g
	}
	g := load("n1-a")
	for i := range uint64(termHistoryMax + 1) {
		g.terms.add(guard.Position{Index: i + 1, Term: i + 1}, guard.Position{Index: 1, Term: 1})
	}
	mustSucceed(t, g.saveTermHistory())
	if got := load("n1-a").terms.positions; len(got) != termHistoryMax || got[0].Index != 2 {
		t.Errorf("loaded %d positions, want the newest %d", len(got), termHistoryMax)
	}
	if got := load("n1-b").terms.positions; got != nil {
		t.Errorf("another server loaded %d positions, want none", len(got))
	}
}

func TestSnapshotRevealsATermWithTwoLeaders(t *testing.T) {
	withPipeCluster(t, "E1 E2 E3", func(t *testing.T, c *pipeCluster) {
		x := c.prepareIntact(2, 62)
		for range 60 {
			x.append(3, "later")
		}
		record := commitRecord{path: x.file(committedFile), server: x.identity.Server}
		mustSucceed(t, record.write(logPosition{122, 3}))
		x.open()
		c.eventually("the replay", func() bool { return x.group.AppliedIndex() == 122 })
		x.compact()
		// In the leader's log, term 3 begins at entry 3 instead of 63.
		theirs := termHistory{positions: []guard.Position{{Index: 2, Term: 2}, {Index: 3, Term: 3}}}
		req := theirs.attachTo(&raft.InstallSnapshotRequest{Term: 3, LastLogIndex: 500, LastLogTerm: 3})
		if err := x.group.beforeInstall(x.group.instance().raft, req); !errors.Is(err, guard.ErrRolledBack) {
			t.Errorf("beforeInstall() = %v, want ErrRolledBack", err)
		}
	})
}

func TestEntriesThatAreOnlyInASnapshotAreNeverReplaced(t *testing.T) {
	withPipeCluster(t, "E1 E2 E3", func(t *testing.T, c *pipeCluster) {
		x := c.prepareIntact(2, 2)
		payloads := c.continueWithoutIntact(120, true)
		x.open().awaitApplied(payloads...)
		if last, _ := x.group.stores.Logs.LastIndex(); last > 62 {
			t.Fatalf("the log ends at entry %d, want the newest entries to be only in the snapshot", last)
		}
		_, err := x.group.instance().transport.Append(&raft.AppendEntriesRequest{
			RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("e2-id")},
			Term:      9, PrevLogEntry: 99, PrevLogTerm: 3, Entries: sealedEntries(t, &raft.Log{Index: 100, Term: 9}),
		})
		if !errors.Is(err, guard.ErrRolledBack) || len(x.fatal) == 0 {
			t.Errorf("Append() = %v, with %d fatal errors; want the node to stop with ErrRolledBack", err, len(x.fatal))
		}
	})
}
