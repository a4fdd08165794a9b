package nemesis

import (
	"context"
	"os"
	"regexp"
	"sync"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/history"
	"github.com/triagemq/triagemq/testing/harness"
)

// snapshotFaults returns faults that make nodes take and install snapshots, which a light load
// rarely does by itself. A node keeps the last minute of its log after a snapshot, so a wiped node
// may catch up from the log instead in the first minute of a run.
func snapshotFaults() []Fault {
	return []Fault{
		{Name: "snapshot", About: "make all nodes take a snapshot, from which they recover after later faults", Weight: 2, Scope: AllNodes, Brief: true, Available: requireManaged, Strike: snapshotAll},
		{Name: "install", About: "like snapshot followed by forget-disk, so that the node has to install a snapshot", Weight: 2, Scope: Alone, Available: requireManagedNodes(3), Strike: snapshotAndWipe},
	}
}

// snapshotAll starts a backup on every node, which begins with a fresh snapshot.
func snapshotAll(ctx context.Context, a *Arena, _ *harness.Node) (healFunc, error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	var all sync.WaitGroup
	for _, n := range a.Cluster.Nodes {
		all.Go(func() { _ = n.TakeSnapshot(ctx) }) // An earlier version may have no backups.
	}
	all.Wait()
	return nil, nil
}

func snapshotAndWipe(ctx context.Context, a *Arena, n *harness.Node) (healFunc, error) {
	_, _ = snapshotAll(ctx, a, n) // It never fails.
	return wipeNode(ctx, a, n)
}

// installedMessage is what a node logs when it has installed a snapshot from the leader. At a
// restart, it logs the same with live=false.
var installedMessage = regexp.MustCompile(`state restored from a snapshot: index=\d+ live=true`)

// RecordInstalls records how many snapshots each node has installed, according to its log file.
func RecordInstalls(a *Arena, r *history.Recorder) {
	if a.external {
		return
	}
	for _, n := range a.Cluster.Nodes {
		text, _ := os.ReadFile(n.LogFile()) // A missing file shows no installs.
		if count := len(installedMessage.FindAll(text, -1)); count > 0 {
			r.Record(history.Event{Type: history.OK, F: "installs", Node: n.Name, Value: history.Value{Count: int64(count)}})
		}
	}
}
