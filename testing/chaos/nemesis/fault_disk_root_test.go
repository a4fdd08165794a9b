//go:build root && linux

package nemesis

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/disk"
	"github.com/triagemq/triagemq/testing/harness"
)

// TestRootDiskFaults injects the faults of a Strict disk into the leader.
func TestRootDiskFaults(t *testing.T) {
	a := openArena(t, ArenaConfig{Nodes: 3, Disks: disk.Strict})
	injectEach(t, a, time.Second, "power-loss", "power-torn", "power-all", "power-torn-all", "fsync-error", "write-error", "disk-slow", "disk-crawl", "disk-fills", "disk-full", "flip-log", "flip-snapshot", "flip-segment", "cut-log")
	injectEach(t, a, 8*time.Second, "disk-stall", "disk-freeze", "transfer-stall")
}

// TestRootExt4Faults injects the faults that a real file system supports. With its own network
// namespace, each node has copies of all mounts, which must not prevent remounting a disk.
func TestRootExt4Faults(t *testing.T) {
	a := openArena(t, ArenaConfig{Nodes: 3, Disks: disk.Ext4, Network: true})
	injectEach(t, a, time.Second, "power-loss", "power-all", "disk-full")
	injectEach(t, a, 8*time.Second, "disk-stall")
}

// TestRootDiskErrorsEndTheProcess checks that a node whose writes or fsyncs fail exits with code 3,
// and that the other nodes keep running.
func TestRootDiskErrorsEndTheProcess(t *testing.T) {
	a := openArena(t, ArenaConfig{Nodes: 3, Disks: disk.Strict})
	load, err := harness.StartLoad(t.Context(), harness.LoadConfig{Queue: "work", Publishers: a.Cluster.Nodes, Consumers: a.Cluster.Nodes, Pause: 2 * time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	for _, name := range []string{"fsync-error", "write-error"} {
		f := diskFaults()[slices.IndexFunc(diskFaults(), func(f Fault) bool { return f.Name == name })]
		for _, n := range a.Cluster.Nodes {
			heal, err := f.Strike(ctx, a, n)
			if err != nil {
				t.Fatal(err)
			}
			if code, err := n.AwaitExit(ctx); err != nil || code != 3 {
				t.Errorf("fault %s on %s: AwaitExit() = %d, %v; want 3, nil", name, n.Name, code, err)
			}
			for _, other := range a.Cluster.Others(n) {
				if !other.Running() {
					t.Errorf("fault %s on %s also stopped %s", name, n.Name, other.Name)
				}
			}
			if err := heal(ctx); err != nil {
				t.Fatal(err)
			}
			if err := a.Cluster.AwaitReady(ctx); err != nil {
				t.Fatal(err)
			}
		}
	}
	load.StopPublishing()
	if err := load.Drain(ctx); err != nil {
		t.Error(err)
	}
}
