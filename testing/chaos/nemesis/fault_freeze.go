package nemesis

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/chaos/disk"
	"github.com/triagemq/triagemq/testing/chaos/history"
	"github.com/triagemq/triagemq/testing/harness"
)

// freezeFaults returns faults that block one kind of file, while the rest of the disk works. Each
// makes the node use such a file. The node must then stop reporting that it is ready, and must give
// up its leadership. Clients of the other nodes must stay connected.
func freezeFaults() []Fault {
	var faults []Fault
	for _, kind := range []fileKind{
		{name: "log", about: "the Raft log", pattern: "log", use: appendToStream},
		{name: "streams", about: "the segments of streams", pattern: "streams", use: appendToStream},
		{name: "snapshots", about: "snapshots", pattern: "snapshots", use: takeSnapshot},
		{name: "data", about: "the mapped data files of a backlog", pattern: "snapshots/*/data-*", prepare: offloadBacklog, use: getFromBacklog},
	} {
		faults = append(faults, Fault{
			Name: "freeze-" + kind.name, About: "block all access to " + kind.about + "; the node must stop leading and stop being ready",
			Needs: "root", Part: "disks", Weight: 1, Scope: Alone, Available: requireFreezable, Strike: kind.freeze,
		})
	}
	return faults
}

func requireFreezable(a *Arena) error {
	if a.upgradeBinary != "" {
		return errors.New("an earlier version may not notice frozen files")
	}
	return errors.Join(requireManagedNodes(3)(a), requireStrictDisks(a))
}

// fileKind is a kind of file in a data directory.
type fileKind struct {
	name, about string
	pattern     string // for Disk.FreezeFiles
	// prepare, which may be nil, creates such files. use makes the target node access one, and may
	// block. other is a node that the fault does not target.
	prepare, use func(ctx context.Context, target, other *harness.Node) error
}

const (
	// freezeObject is the name of the stream or the queue that a fault uses.
	freezeObject = "chaos-freeze"
	// freezeMessages is how many messages of 1 MiB a fault publishes. They are more than a node
	// buffers for its streams, and enough to count as a backlog.
	freezeMessages = 10
	// noticeTimeout is how long a node may take to respond to a blocked call. It needs up to 5 s.
	noticeTimeout = 15 * time.Second
)

func (k fileKind) freeze(ctx context.Context, a *Arena, n *harness.Node) (healFunc, error) {
	if err := a.awaitFollowing(ctx); err != nil {
		return nil, err
	}
	others := a.otherActiveNodes(n)
	clients, err := connectBystanders(ctx, others)
	if err != nil {
		return nil, err
	}
	other, d := others[0], a.Disks[n.Name]
	var user sync.WaitGroup
	using, stopUsing := context.WithCancel(ctx)
	heal := func(ctx context.Context) error {
		defer clients.recordAndClose(a.recorder)
		defer stopUsing()
		context.AfterFunc(ctx, stopUsing)
		err := d.Resume()
		awaitExit(ctx, n, exitTimeout)
		user.Wait()
		return errors.Join(err, a.restartAfterFailure(n), harness.DeleteQueueContext(ctx, other, freezeObject))
	}
	if k.prepare != nil {
		if err := k.prepare(ctx, n, other); err != nil {
			return heal, err
		}
	}
	files, err := d.FreezeFiles(k.pattern)
	if err != nil {
		return heal, err
	}
	user.Go(func() { _ = k.use(using, n, other) }) // It fails if the node exits.
	return heal, a.recordResponse(ctx, files, n, other)
}

// awaitFollowing waits until every active node has applied a command of its own. After the previous
// fault, a node can be ready although it needs a snapshot. It does not use its log until that has
// arrived, and then it disconnects its clients.
func (a *Arena) awaitFollowing(ctx context.Context) error {
	for _, n := range a.activeNodes() {
		// Deleting a missing queue succeeds, and takes a log entry.
		err := pollFor(ctx, readyTimeout, func(ctx context.Context) error { return harness.DeleteQueueContext(ctx, n, freezeObject) })
		if err != nil {
			return fmt.Errorf("%s does not apply the log: %w", n.Name, err)
		}
	}
	return nil
}

// recordResponse waits until a call on the files has blocked, and records how the node responds.
func (a *Arena) recordResponse(ctx context.Context, files *disk.FrozenFiles, n, other *harness.Node) error {
	err := pollFor(ctx, noticeTimeout, func(context.Context) error {
		if files.Blocked() == 0 {
			return fmt.Errorf("%s has not used the frozen files", n.Name)
		}
		return nil
	})
	if err != nil {
		return err
	}
	e := history.Event{Type: history.OK, F: "frozen", Node: n.Name}
	if err := pollFor(ctx, noticeTimeout, func(ctx context.Context) error { return checkStoodDown(ctx, n, other) }); err != nil {
		e.Type, e.Error = history.Fail, err.Error()
	}
	if ctx.Err() == nil {
		a.recorder.Record(e)
	}
	return ctx.Err()
}

func pollFor(ctx context.Context, timeout time.Duration, check func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var last error
	return harness.Poll(ctx, func() error {
		// The attempt that the timeout interrupts would hide why the earlier ones failed.
		if err := check(ctx); err == nil || last == nil || ctx.Err() == nil {
			last = err
		}
		return last
	})
}

// checkStoodDown returns nil if another node leads, and n does not report that it is ready.
func checkStoodDown(ctx context.Context, n, other *harness.Node) error {
	status, err := other.Status(ctx)
	if err != nil {
		return err
	}
	if status.Leader == n.Name || status.Leader == "" {
		return errors.New("no other node has become the leader")
	}
	// A page fault can stop the whole process, which then does not answer.
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	if n.Ready(ctx) == nil {
		return errors.New("it still reports that it is ready")
	}
	return nil
}

func appendToStream(ctx context.Context, _, other *harness.Node) error {
	return fillFreezeObject(ctx, other, amqp.Table{"x-queue-type": "stream"})
}

func takeSnapshot(ctx context.Context, target, other *harness.Node) error {
	// The declaration makes the last snapshot out of date, also in an idle cluster.
	return errors.Join(harness.DeclareContext(ctx, other, freezeObject, nil), target.TakeSnapshot(ctx))
}

func offloadBacklog(ctx context.Context, target, other *harness.Node) error {
	return errors.Join(fillFreezeObject(ctx, other, nil), target.TakeSnapshot(ctx))
}

// getFromBacklog gets all messages, because the newest ones may still be in memory.
func getFromBacklog(ctx context.Context, target, _ *harness.Node) error {
	return harness.OnChannelContext(ctx, target, func(ch *amqp.Channel) error {
		for {
			if _, found, err := ch.Get(freezeObject, true); !found {
				return err
			}
		}
	})
}

func fillFreezeObject(ctx context.Context, n *harness.Node, args amqp.Table) error {
	if err := harness.DeclareContext(ctx, n, freezeObject, args); err != nil {
		return err
	}
	return harness.OnChannelContext(ctx, n, func(ch *amqp.Channel) error {
		if err := ch.Confirm(false); err != nil {
			return err
		}
		for range freezeMessages {
			confirm, err := ch.PublishWithDeferredConfirmWithContext(ctx, "", freezeObject, false, false, amqp.Publishing{Body: make([]byte, 1<<20)})
			if err != nil {
				return err
			}
			if _, err := confirm.WaitContext(ctx); err != nil {
				return err
			}
		}
		return nil
	})
}
