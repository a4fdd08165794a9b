package cluster

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/refound"
)

// testReplica adapts a testMachine for use without a Group.
type testReplica struct{ *testMachine }

func newTestReplica() testReplica { return testReplica{newTestMachine()} }

func (r testReplica) Restore(from io.Reader, files datafile.Folder) error {
	return r.testMachine.Restore(from, files, false)
}

func (r testReplica) Apply(index, term uint64, entry []byte) error {
	r.testMachine.Apply(index, term, entry)
	return nil
}

func (r testReplica) Refound(index uint64) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.state.Index, r.state.Last = index, map[string]uint64{} // a new cluster has no origins
	return nil
}

func (r testReplica) Save(w io.Writer, files *datafile.Writer) error {
	frozen, err := r.Freeze()
	if err != nil {
		return err
	}
	return frozen.Save(w, files)
}

var errInterrupted = errors.New("the plug was pulled")

// interruptAfter returns a hook that simulates a crash after the nth step. seen counts the steps.
func interruptAfter(n int) (interrupt func(string) error, seen *int) {
	seen = new(int)
	return func(string) error {
		if *seen++; *seen == n {
			return errInterrupted
		}
		return nil
	}, seen
}

// stoppedCluster returns a stopped cluster of three nodes and the payloads that it has applied.
func stoppedCluster(t *testing.T, snapshot bool) (c *testCluster, items []string) {
	c = newCluster(t, 3, nil).start()
	leader := c.leader()
	s := leader.openStream()
	items = leader.send(s, 1, 20)
	for _, x := range c.nodes {
		x.awaitApplied(items...)
	}
	if snapshot {
		if err := c.nodes[1].group.takeSnapshot(); err != nil {
			t.Fatal(err)
		}
	}
	items = append(items, leader.send(s, 21, 30)...)
	for _, x := range c.nodes {
		x.awaitApplied(items...)
	}
	items = slices.Clone(leader.machine.copyState().Payloads)
	c.stop()
	return c, items
}

// TestRecoverDataDir interrupts a recovery after each of its steps and runs it again. It then
// starts the node, both alone and next to the old cluster.
func TestRecoverDataDir(t *testing.T) {
	t.Parallel()
	for _, snapshot := range []bool{false, true} {
		c, items := stoppedCluster(t, snapshot)
		x := c.nodes[1]
		old := t.TempDir()
		if err := os.CopyFS(old, os.DirFS(x.cfg.DataDir)); err != nil {
			t.Fatal(err)
		}
		first := 1
		if !snapshot {
			first = 1000 // skips the interruptions, which the case with a snapshot covers
		}
		for step, more := first, true; more; step++ {
			if err := errors.Join(os.RemoveAll(x.cfg.DataDir), os.CopyFS(x.cfg.DataDir, os.DirFS(old))); err != nil {
				t.Fatal(err)
			}
			more = recoverInterrupted(t, x, step)
		}
		checkRecovered(t, c, items)
	}
}

// recoverInterrupted interrupts a recovery after the given step and then completes it. It returns
// false if the recovery has fewer steps.
func recoverInterrupted(t *testing.T, x *testNode, step int) bool {
	t.Helper()
	cfg := refound.Config{DataDir: x.cfg.DataDir, Logger: x.cfg.Logger}
	interrupt, seen := interruptAfter(step)
	cfg.AfterStep = interrupt
	_, err := refound.Recover(cfg, newTestReplica())
	if *seen < step {
		if err != nil {
			t.Fatal(err)
		}
		return false
	}
	if !errors.Is(err, errInterrupted) {
		t.Fatalf("interrupting at step %d returned %v, want errInterrupted", step, err)
	}
	if _, err := Open(x.cfg, newTestMachine()); !errors.Is(err, datadir.ErrRefounding) {
		t.Fatalf("step %d: Open() of a half-recovered data directory = %v, want ErrRefounding", step, err)
	}
	cfg.AfterStep = nil
	done, err := refound.Recover(cfg, newTestReplica())
	if err != nil {
		t.Fatalf("step %d: resuming the recovery failed: %v", step, err)
	}
	for _, part := range []string{"identity.json", "log", "stable.bolt"} {
		if !datadir.Exists(filepath.Join(done.Aside, part)) {
			t.Fatalf("step %d: the recovery did not keep the old %s", step, part)
		}
	}
	if datadir.Exists(filepath.Join(x.cfg.DataDir, "refounding")) || datadir.Exists(filepath.Join(x.cfg.DataDir, datadir.RefoundingPlan)) {
		t.Fatalf("step %d: the recovery left its working directory or plan file behind", step)
	}
	if step%8 == 4 {
		checkOpens(t, x)
	}
	return true
}

// checkOpens checks that a recovered node starts and leads by itself.
func checkOpens(t *testing.T, x *testNode) {
	t.Helper()
	x.start()
	awaitLeadership(t, x.group, func(l replicated.Leadership) bool { return l.Self })
	x.stop()
}

// checkRecovered checks that the second node, which has been recovered, forms a new cluster with
// the payloads in items, and stays separate from the old cluster.
func checkRecovered(t *testing.T, c *testCluster, items []string) {
	t.Helper()
	x := c.nodes[1]
	old := c.nodes[0]
	id, err := datadir.ReadIdentity(old.cfg.DataDir)
	if err != nil {
		t.Fatal(err)
	}
	x.start()
	awaitLeadership(t, x.group, func(l replicated.Leadership) bool { return l.Self })
	if x.group.Cluster() == id.Cluster || len(x.group.Members()) != 1 || len(x.group.configuration()) != 1 {
		t.Fatalf("the recovered node is in cluster %s with members %v, want one member and an ID other than %s", x.group.Cluster(), x.group.Members(), id.Cluster)
	}
	if got := x.machine.copyState().Payloads; !slices.Equal(got, items) {
		t.Fatalf("%d payloads were recovered, want %d", len(got), len(items))
	}
	x.awaitApplied(x.send(x.openStream(), 1, 5)...)
	// The other two nodes return and still form the old cluster. The two clusters must stay
	// separate.
	old.start()
	c.nodes[2].start()
	awaitLeadership(t, old.group, func(l replicated.Leadership) bool { return l.Node != "" && l.Node != x.group.Self() })
	last := x.machine.copyState().Index
	if len(x.group.configuration()) != 1 || old.group.Cluster() != id.Cluster || slices.Equal(old.machine.copyState().Payloads, x.machine.copyState().Payloads) {
		t.Fatal("the old cluster and the recovered one did not stay separate")
	}
	x.awaitApplied(x.send(x.openStream(), 6, 10)...)
	if x.machine.copyState().Index <= last {
		t.Error("the new cluster makes no progress")
	}
	c.stop()
}

func TestRecoverRefuses(t *testing.T) {
	t.Parallel()
	cfg := refound.Config{DataDir: filepath.Join(t.TempDir(), "none"), Logger: testConfig(t, "n1").Logger}
	if _, err := refound.Recover(cfg, newTestReplica()); !errors.Is(err, refound.ErrNothingToRecover) || datadir.Exists(cfg.DataDir) {
		t.Errorf("Recover(missing directory) = %v, want ErrNothingToRecover and no directory created", err)
	}
	c := newCluster(t, 1, nil).start()
	x := c.leader()
	x.awaitApplied(x.send(x.openStream(), 1, 3)...)
	cfg.DataDir = x.cfg.DataDir
	if _, err := refound.Recover(cfg, newTestReplica()); !errors.Is(err, datadir.ErrFolderInUse) {
		t.Errorf("Recover(running node) = %v, want ErrFolderInUse", err)
	}
	x.stop()
	if _, err := refound.Recover(cfg, newTestReplica()); !errors.Is(err, refound.ErrNothingToRecover) || !strings.Contains(err.Error(), "start it") {
		t.Errorf("Recover(only voter) = %v, want ErrNothingToRecover with the advice to start the node", err)
	}
	x.start()
	c.leader()
}

// TestRestoreDataDir restores a snapshot of a running cluster as a new cluster, which continues
// from the same log index.
func TestRestoreDataDir(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, nil).start()
	x := c.leader()
	sent := x.send(x.openStream(), 1, 10)
	x.awaitApplied(sent...)
	backup := newTestReplica()
	load := func() (uint64, uint64, error) {
		s, err := x.group.FreshSnapshot(context.Background(), x.group.AppliedIndex())
		if err != nil {
			return 0, 0, err
		}
		defer s.Close()
		if s.Cluster != x.group.Cluster() || s.Index < x.group.AppliedIndex() {
			t.Errorf("FreshSnapshot() is of cluster %s at index %d, want this cluster and at least its applied index", s.Cluster, s.Index)
		}
		return s.Index, s.Term, backup.Restore(s, datafile.Folder{})
	}
	for step, more := 1, true; more; step++ {
		y := &testNode{t: t, name: "m1", cfg: testConfig(t, "m1")}
		cfg := refound.Config{DataDir: y.cfg.DataDir, NodeID: "m1", PeerAddr: "127.0.0.1:1", Logger: y.cfg.Logger}
		var seen *int
		cfg.AfterStep, seen = interruptAfter(step)
		done, err := refound.Restore(cfg, backup, load)
		if more = *seen >= step; more {
			if !errors.Is(err, errInterrupted) {
				t.Fatalf("interrupted Restore() = %v, want errInterrupted", err)
			}
			cfg.AfterStep = nil
			done, err = refound.Restore(cfg, backup, load)
		}
		if err != nil || done.Aside != "" || done.Cluster == x.group.Cluster() {
			t.Fatalf("step %d: Restore() = %+v, %v; want a new cluster ID and nothing set aside", step, done, err)
		}
		if more && step%3 != 1 {
			continue
		}
		y.start()
		awaitLeadership(t, y.group, func(l replicated.Leadership) bool { return l.Self })
		if got := y.machine.copyState().Payloads; !slices.Equal(got, sent) || y.group.Self() != done.Server {
			t.Fatalf("step %d: restored server %v has payloads %v, want server %v with %v", step, y.group.Self(), got, done.Server, sent)
		}
		y.awaitApplied(y.send(y.openStream(), 1, 3)...)
		y.stop()
		if _, err := refound.Restore(cfg, backup, load); !errors.Is(err, refound.ErrNotEmpty) {
			t.Fatalf("Restore() into a used data directory = %v, want ErrNotEmpty", err)
		}
	}
}

// TestRestoreAfterCorruptBackup checks that a restore from a corrupt backup leaves only its lock
// and its plan, and that another restore can use the data directory.
func TestRestoreAfterCorruptBackup(t *testing.T) {
	t.Parallel()
	cfg := refound.Config{DataDir: t.TempDir(), NodeID: "n1", PeerAddr: "127.0.0.1:1", Logger: testConfig(t, "n1").Logger}
	damaged := errors.New("damaged")
	if _, err := refound.Restore(cfg, newTestReplica(), func() (uint64, uint64, error) { return 0, 0, damaged }); !errors.Is(err, damaged) {
		t.Fatalf("Restore(corrupt backup) = %v, want %v", err, damaged)
	}
	if entries, err := os.ReadDir(cfg.DataDir); err != nil || len(entries) != 2 {
		t.Errorf("data directory after the failed restore = %v, %v; want the lock and the plan", entries, err)
	}
	if _, err := refound.Restore(cfg, newTestReplica(), func() (uint64, uint64, error) { return 5, 2, nil }); err != nil {
		t.Error(err)
	}
}

// TestRefusedRecoveryChangesNothing checks that a refused recovery keeps the boot number, which
// counts the starts of the node's process. It uses a data directory from the first release, whose
// identity file does not mention a boot number. The state machine would reject a reused one.
func TestRefusedRecoveryChangesNothing(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, nil).start()
	x := c.leader()
	for range 3 {
		if _, err := x.group.NextBoot(); err != nil {
			t.Fatal(err)
		}
	}
	c.stop()
	file := func(name string) string { return filepath.Join(x.cfg.DataDir, name) }
	id, err := datadir.ReadIdentity(x.cfg.DataDir)
	if err != nil {
		t.Fatal(err)
	}
	id.Booted = false
	if err := datadir.WriteJSON(file("identity.json"), id); err != nil {
		t.Fatal(err)
	}
	before, err := os.ReadFile(file("boot"))
	if err != nil {
		t.Fatal(err)
	}
	recover := func() {
		t.Helper()
		if _, err := refound.Recover(refound.Config{DataDir: x.cfg.DataDir, Logger: x.cfg.Logger}, newTestReplica()); !errors.Is(err, refound.ErrNothingToRecover) {
			t.Fatalf("Recover() = %v, want ErrNothingToRecover", err)
		}
	}
	recover()
	if after, err := os.ReadFile(file("boot")); err != nil || string(after) != string(before) {
		t.Errorf("the boot file changed from %q to %q (error: %v)", before, after, err)
	}
	// A directory that is being quarantined is not recovered either, because the next start would
	// quarantine the recovered files.
	if err := datadir.WriteJSON(file("set-aside"), struct{}{}); err != nil {
		t.Fatal(err)
	}
	recover()
}
