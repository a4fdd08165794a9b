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

// diskFaults are the disks', and harm to files at rest. What a node promises then:
//
//	power fails          what it confirmed, voted and answered rests on an fsync: it goes on as after a SIGKILL, and sets nothing aside
//	an fsync or a write  the process ends with code 3: after that nobody knows what is on the disk. The next one reads it
//	  fails
//	the disk hangs       where it led another node leads within a second; for 5 s the node waits; then its process ends with code 3, or rather would: the call that hangs keeps it
//	the disk is slow     nothing but that; where it is far slower than others a leader hands over
//	the disk is full     publishers are held on all nodes, all else goes on for as long as its reserve lasts; then the process ends with code 3
//	files are damaged    the node notices what it has fsynced once, moves its folder aside and joins the cluster as a new server under its old name
//
// Nothing that was confirmed is lost by any of them (docs/operations/storage.md).
func diskFaults() []Fault {
	const root, disks = "root", "disks"
	return []Fault{
		{Name: "power-loss", About: "SIGKILL, and the disk forgets what was not fsynced", Needs: root, Part: disks, Weight: 4, Available: onDisks, Strike: losePower(forgetsAll)},
		{Name: "power-torn", About: "SIGKILL, and of what was not fsynced the disk keeps some sectors", Needs: root, Part: disks, Weight: 4, Available: onStrictDisks, Strike: losePower(keepsSome)},
		{Name: "power-all", About: "power-loss, of all nodes at once", Needs: root, Part: disks, Weight: 4, Scope: AllNodes, Available: onDisks, Strike: loseAllPower(forgetsAll)},
		{Name: "power-torn-all", About: "power-torn, of all nodes at once", Needs: root, Part: disks, Weight: 4, Scope: AllNodes, Available: onStrictDisks, Strike: loseAllPower(keepsSome)},
		{Name: "fsync-error", About: "fsyncs fail with EIO: the process ends", Needs: root, Part: disks, Weight: 3, Available: onStrictDisks, Strike: failing((*disk.Disk).FailSyncs)},
		{Name: "write-error", About: "writes fail with EIO: the process ends", Needs: root, Part: disks, Weight: 2, Available: onStrictDisks, Strike: failing((*disk.Disk).FailWrites)},
		{Name: "disk-stall", About: "writes and fsyncs hang: after 5 s the process ends", Needs: root, Part: disks, Weight: 3, Available: onDisks, Strike: hang((*disk.Disk).Stall)},
		{Name: "disk-slow", About: "each fsync takes 50 ms longer", Needs: root, Part: disks, Weight: 2, Available: onStrictDisks, Strike: slow(slowness)},
		{Name: "disk-crawl", About: "each fsync takes 400 ms longer: who leads hands over", Needs: root, Part: disks, Weight: 2, Available: onStrictDisks, Strike: slow(crawl)},
		{Name: "disk-freeze", About: "the file system answers nothing, not even who reads: after 5 s the process ends", Needs: root, Part: disks, Weight: 2, Available: onStrictDisks, Strike: hang((*disk.Disk).Freeze)},
		{Name: "disk-fills", About: "somebody else takes nearly all the space, and gives it back: publishers are held, and the process goes on", Needs: root, Part: disks, Weight: 2, Holds: true, Available: onDisks, Strike: fillAndFree},
		{Name: "transfer-stall", About: "writes and fsyncs hang, and leadership is ordered to the node", Needs: root, Part: disks, Weight: 2, Scope: Alone, Available: onDisks, Strike: transferDuring(hang((*disk.Disk).Stall))},
		{Name: "disk-full", About: "somebody else takes all the space: publishers are held", Needs: root, Part: disks, Weight: 2, Holds: true, Available: onDisks, Strike: fill},
		{Name: "flip-log", About: "SIGKILL, and a bit of the log is flipped", Weight: 1, Scope: Alone, Available: oursAndMore(3), Strike: damage(flipLog)},
		{Name: "flip-snapshot", About: "SIGKILL, and a bit of the newest snapshot is flipped; of the log where there is none", Weight: 1, Scope: Alone, Available: oursAndMore(3), Strike: damage(flipSnapshot)},
		{Name: "flip-data", About: "a bit of a file of waiting messages is flipped, if there is one: the node repairs it, or ends", Weight: 1, Scope: Alone, Available: oursAndMore(3), Strike: flipData},
		{Name: "cut-log", About: "SIGKILL, and the newest part of the log is cut short", Weight: 1, Scope: Alone, Available: oursAndMore(3), Strike: damage(cutLog)},
	}
}

func onDisks(a *Arena) error {
	if a.Disks == nil {
		return errors.New("the nodes have no disks of their own")
	}
	return ours(a)
}

func onStrictDisks(a *Arena) error {
	for _, d := range a.Disks {
		if d.Kind() != disk.Strict {
			return fmt.Errorf("the nodes' disks are of the kind %s, which cannot do that", d.Kind())
		}
	}
	return onDisks(a)
}

// What survives on a disk whose power fails, beside what was fsynced. The moment is never the same twice, so that there is nothing to repeat by a seed.
func forgetsAll() *rand.Rand { return nil }
func keepsSome() *rand.Rand  { return rand.New(rand.NewPCG(rand.Uint64(), 0)) }

// striker is the type of Fault.Strike.
type striker = func(context.Context, *Arena, *harness.Node) (heal, error)

func losePower(survivors func() *rand.Rand) striker {
	return func(_ context.Context, a *Arena, n *harness.Node) (heal, error) {
		n.Kill()
		return starts(n), a.Disks[n.Name].LosePower(survivors())
	}
}

func loseAllPower(survivors func() *rand.Rand) striker {
	return func(ctx context.Context, a *Arena, n *harness.Node) (heal, error) {
		start, err := killAll(ctx, a, n)
		errs := []error{err}
		for _, n := range a.Cluster.Nodes {
			errs = append(errs, a.Disks[n.Name].LosePower(survivors()))
		}
		return start, errors.Join(errs...)
	}
}

func failing(fail func(*disk.Disk, syscall.Errno) error) striker {
	return func(_ context.Context, a *Arena, n *harness.Node) (heal, error) {
		d := a.Disks[n.Name]
		return func(ctx context.Context) error {
			exited(ctx, n, noticeBound) // else nothing was written all the time
			return errors.Join(fail(d, 0), starts(n)(ctx))
		}, fail(d, syscall.EIO)
	}
}

const (
	noticeBound = 10 * time.Second // until a node under load writes something
	exitBound   = 2 * time.Second  // until a process that a disk has kept from ending has ended
)

// exited waits for a process to end, but no longer than a bound.
func exited(ctx context.Context, n *harness.Node, bound time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, bound)
	defer cancel()
	_, _ = n.AwaitExit(ctx) // whether it has ended is for the caller to see
}

func hang(begin func(*disk.Disk) error) striker {
	return func(_ context.Context, a *Arena, n *harness.Node) (heal, error) {
		d := a.Disks[n.Name]
		return func(ctx context.Context) error {
			err := d.Resume()
			exited(ctx, n, exitBound)
			return errors.Join(err, starts(n)(ctx))
		}, begin(d)
	}
}

const (
	slowness = 50 * time.Millisecond
	crawl    = 400 * time.Millisecond
)

func slow(by time.Duration) striker {
	return func(_ context.Context, a *Arena, n *harness.Node) (heal, error) {
		d := a.Disks[n.Name]
		return func(context.Context) error { return d.Slow(0) }, d.Slow(by)
	}
}

// nearlyFull is less than a node wants to have free, and more than it keeps in reserve (docs/operations/storage.md).
const nearlyFull = 300 << 20

// fillAndFree expects of the node that it needs nobody but who frees the space.
func fillAndFree(_ context.Context, a *Arena, n *harness.Node) (heal, error) {
	d := a.Disks[n.Name]
	return func(ctx context.Context) error {
		err := d.Empty()
		if !n.Running() {
			err = errors.Join(err, fmt.Errorf("%s has ended with %d MiB free", n.Name, nearlyFull>>20))
		}
		return errors.Join(err, starts(n)(ctx))
	}, d.Fill(nearlyFull)
}

func fill(_ context.Context, a *Arena, n *harness.Node) (heal, error) {
	d := a.Disks[n.Name]
	return func(ctx context.Context) error {
		err := d.Empty()
		exited(ctx, n, exitBound)
		return errors.Join(err, starts(n)(ctx))
	}, d.Fill(0)
}
