package nemesis

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"syscall"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/disk"
	"github.com/triagemq/triagemq/testing/harness"
)

// diskFaults returns faults of disks and of files at rest. None of them may lose a confirmed
// message (see docs/operations/repair.md). A node must react as follows:
//   - After a power loss, it continues as after a SIGKILL and quarantines nothing, because all its
//     confirms, votes and responses were preceded by an fsync.
//   - If an fsync or a write fails, the process exits with code 3, because the content of the disk
//     is unknown. The next process reads what is there.
//   - If the disk hangs on the leader, another node takes over within a second. After 5 s, the
//     process tries to exit with code 3, but the blocked call keeps it alive.
//   - If the disk is slow, the node is only slower. A leader whose disk is far slower than the
//     others transfers leadership.
//   - If the disk is full, publishers are blocked on all nodes. Everything else continues until the
//     node's reserve is used up, and the process then exits with code 3.
//   - If fsynced files are corrupt, the node detects that, quarantines its data directory, and
//     rejoins as a new server with its old name.
func diskFaults() []Fault {
	const root, disks = "root", "disks"
	return []Fault{
		{Name: "power-loss", About: "kill the node with SIGKILL and discard all writes that were not fsynced", Needs: root, Part: disks, Weight: 4, Available: requireDisks, Strike: losePower(discardUnsynced)},
		{Name: "power-torn", About: "kill the node with SIGKILL and keep only some sectors of the writes that were not fsynced", Needs: root, Part: disks, Weight: 4, Available: requireStrictDisks, Strike: losePower(keepRandomSectors)},
		{Name: "power-all", About: "like power-loss, on all nodes at once", Needs: root, Part: disks, Weight: 4, Scope: AllNodes, Available: requireDisks, Strike: loseAllPower(discardUnsynced)},
		{Name: "power-torn-all", About: "like power-torn, on all nodes at once", Needs: root, Part: disks, Weight: 4, Scope: AllNodes, Available: requireStrictDisks, Strike: loseAllPower(keepRandomSectors)},
		{Name: "fsync-error", About: "fail fsyncs with EIO, which makes the node exit", Needs: root, Part: disks, Weight: 3, Available: requireStrictDisks, Strike: failDisk((*disk.Disk).FailSyncs)},
		{Name: "write-error", About: "fail writes with EIO, which makes the node exit", Needs: root, Part: disks, Weight: 2, Available: requireStrictDisks, Strike: failDisk((*disk.Disk).FailWrites)},
		{Name: "disk-stall", About: "block writes and fsyncs, which makes the node exit after 5 s", Needs: root, Part: disks, Weight: 3, Available: requireDisks, Strike: hangDisk((*disk.Disk).Stall)},
		{Name: "disk-slow", About: "delay each fsync by 50 ms", Needs: root, Part: disks, Weight: 2, Available: requireStrictDisks, Strike: slowDisk(slowSyncDelay)},
		{Name: "disk-crawl", About: "delay each fsync by 400 ms, which makes a leader transfer leadership", Needs: root, Part: disks, Weight: 2, Available: requireStrictDisks, Strike: slowDisk(crawlSyncDelay)},
		{Name: "disk-freeze", About: "block all file system calls, including reads, which makes the node exit after 5 s", Needs: root, Part: disks, Weight: 2, Available: requireStrictDisks, Strike: hangDisk((*disk.Disk).Freeze)},
		{Name: "disk-fills", About: "fill the disk almost completely, then free it; the node must block publishers and keep running", Needs: root, Part: disks, Weight: 2, Holds: true, Available: requireDisks, Strike: nearlyFillDisk},
		{Name: "transfer-stall", About: "block writes and fsyncs, then request a leadership transfer to the node", Needs: root, Part: disks, Weight: 2, Scope: Alone, Available: requireDisks, Strike: transferDuring(hangDisk((*disk.Disk).Stall))},
		{Name: "disk-full", About: "fill the disk completely, which blocks publishers", Needs: root, Part: disks, Weight: 2, Holds: true, Available: requireDisks, Strike: fillDisk},
		{Name: "flip-log", About: "kill the node with SIGKILL and flip a bit in its log", Weight: 1, Scope: Alone, Available: requireManagedNodes(3), Strike: corruptFiles(flipLog)},
		{Name: "flip-snapshot", About: "kill the node with SIGKILL and flip a bit in its newest snapshot, or in its log if it has no snapshot", Weight: 1, Scope: Alone, Available: requireManagedNodes(3), Strike: corruptFiles(flipSnapshot)},
		{Name: "flip-data", About: "flip a bit in a message data file, if there is one; the node must repair the file or exit", Weight: 1, Scope: Alone, Available: requireManagedNodes(3), Strike: flipData},
		{Name: "flip-segment", About: "flip a bit in a segment file of a stream, if there is one; the node must repair the file", Weight: 1, Scope: Alone, Brief: true, Available: requireManagedNodes(3), Strike: flipSegment},
		{Name: "cut-log", About: "kill the node with SIGKILL and truncate the end of its log", Weight: 1, Scope: Alone, Available: requireManagedNodes(3), Strike: corruptFiles(truncateLog)},
	}
}

func requireDisks(a *Arena) error {
	if a.Disks == nil {
		return errors.New("the nodes do not have their own disks (use --disks)")
	}
	return requireManaged(a)
}

func requireStrictDisks(a *Arena) error {
	for _, d := range a.Disks {
		if d.Kind() != disk.Strict {
			return fmt.Errorf("disks of type %s do not support this fault", d.Kind())
		}
	}
	return requireDisks(a)
}

// discardUnsynced and keepRandomSectors return the argument for Disk.LosePower. The source is not
// seeded from the schedule, because the timing of a power loss is not reproducible anyway.
func discardUnsynced() *rand.Rand   { return nil }
func keepRandomSectors() *rand.Rand { return rand.New(rand.NewPCG(rand.Uint64(), 0)) }

func losePower(survivors func() *rand.Rand) injector {
	return func(_ context.Context, a *Arena, n *harness.Node) (healFunc, error) {
		n.Kill()
		return restart(n), a.Disks[n.Name].LosePower(survivors())
	}
}

func loseAllPower(survivors func() *rand.Rand) injector {
	return func(ctx context.Context, a *Arena, n *harness.Node) (healFunc, error) {
		start, err := killAll(ctx, a, n)
		errs := []error{err}
		for _, n := range a.Cluster.Nodes {
			errs = append(errs, a.Disks[n.Name].LosePower(survivors()))
		}
		return start, errors.Join(errs...)
	}
}

func failDisk(fail func(*disk.Disk, syscall.Errno) error) injector {
	return func(_ context.Context, a *Arena, n *harness.Node) (healFunc, error) {
		d := a.Disks[n.Name]
		return func(ctx context.Context) error {
			// The node keeps running only if it wrote nothing during the fault.
			awaitExit(ctx, n, firstWriteTimeout)
			return errors.Join(fail(d, 0), a.restartAfterFailure(n))
		}, fail(d, syscall.EIO)
	}
}

const (
	firstWriteTimeout = 10 * time.Second // for a node under load to write something
	exitTimeout       = 2 * time.Second  // for a process to exit once its disk is unblocked
)

// awaitExit waits for a node's process to exit, for at most timeout.
func awaitExit(ctx context.Context, n *harness.Node, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	_, _ = n.AwaitExit(ctx) // The caller checks whether the process is still running.
}

func hangDisk(begin func(*disk.Disk) error) injector {
	return func(_ context.Context, a *Arena, n *harness.Node) (healFunc, error) {
		d := a.Disks[n.Name]
		return func(ctx context.Context) error {
			err := d.Resume()
			awaitExit(ctx, n, exitTimeout)
			return errors.Join(err, a.restartAfterFailure(n))
		}, begin(d)
	}
}

const (
	slowSyncDelay  = 50 * time.Millisecond
	crawlSyncDelay = 400 * time.Millisecond
)

func slowDisk(latency time.Duration) injector {
	return func(_ context.Context, a *Arena, n *harness.Node) (healFunc, error) {
		d := a.Disks[n.Name]
		return func(context.Context) error { return d.Slow(0) }, d.Slow(latency)
	}
}

// nearlyFullFreeBytes is below a node's disk alarm threshold, but above the size of its reserve, a
// file that the node releases when the disk is nearly full (see docs/operations/sizing.md).
const nearlyFullFreeBytes = 300 << 20

// nearlyFillDisk fills the disk almost completely. The node must keep running, so that freeing the
// space is enough to recover.
func nearlyFillDisk(_ context.Context, a *Arena, n *harness.Node) (healFunc, error) {
	d := a.Disks[n.Name]
	return func(ctx context.Context) error {
		err := d.Empty()
		if !n.Running() {
			err = errors.Join(err, fmt.Errorf("%s exited although %d MiB were free", n.Name, nearlyFullFreeBytes>>20))
		}
		return errors.Join(err, restart(n)(ctx))
	}, d.Fill(nearlyFullFreeBytes)
}

func fillDisk(_ context.Context, a *Arena, n *harness.Node) (healFunc, error) {
	d := a.Disks[n.Name]
	return func(ctx context.Context) error {
		err := d.Empty()
		awaitExit(ctx, n, exitTimeout)
		return errors.Join(err, a.restartAfterFailure(n))
	}, d.Fill(0)
}
