package nemesis

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

// processFaults returns the faults that kill, pause or restart the nodes' processes.
func processFaults() []Fault {
	return []Fault{
		{Name: "kill", About: "kill the node with SIGKILL, then restart it", Weight: 8, Available: requireManaged, Strike: kill},
		{Name: "terminate", About: "shut the node down with SIGTERM, then restart it", Weight: 4, Available: requireManaged, Strike: terminate},
		{Name: "pause", About: "pause the node with SIGSTOP; its connections stay open", Weight: 8, Available: requireManaged, Strike: pause},
		{Name: "stutter", About: "pause the node for 80% of every 250 ms, so that it is slow but alive", Weight: 3, Available: requireManaged, Strike: stutter},
		{Name: "kill-all", About: "kill all nodes at once with SIGKILL, then restart them", Weight: 2, Scope: AllNodes, Available: requireManaged, Strike: killAll},
		{Name: "restart-all", About: "do a rolling restart with SIGTERM, waiting for all nodes to be ready after each one", Weight: 2, Scope: AllNodes, Brief: true, Available: requireManaged, Strike: restartAll},
		{Name: "upgrade", About: "do a rolling upgrade from the earlier version, or a rolling restart once it is done", Part: "earlier", Weight: 2, Scope: AllNodes, Brief: true, Available: requireUpgrade, Strike: upgrade},
	}
}

func kill(_ context.Context, _ *Arena, n *harness.Node) (healFunc, error) {
	n.Kill()
	return restart(n), nil
}

// stopTimeout is how long a node may take to exit after SIGTERM (see docs/operations/failover.md).
const stopTimeout = 25 * time.Second

func terminate(ctx context.Context, _ *Arena, n *harness.Node) (healFunc, error) {
	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	err := n.Terminate(ctx)
	if err != nil {
		n.Kill() // The process must be gone before the heal can restart it.
	}
	return restart(n), err
}

func pause(_ context.Context, _ *Arena, n *harness.Node) (healFunc, error) {
	n.Pause()
	return func(context.Context) error { n.Resume(); return nil }, nil
}

func stutter(ctx context.Context, _ *Arena, n *harness.Node) (healFunc, error) {
	return untilHealed(ctx, func(ctx context.Context) error {
		for Wait(ctx, 50*time.Millisecond) == nil {
			n.Pause()
			_ = Wait(ctx, 200*time.Millisecond) // The loop condition checks ctx.
			n.Resume()
		}
		return nil
	}), nil
}

func killAll(_ context.Context, a *Arena, _ *harness.Node) (healFunc, error) {
	killTogether(a.Cluster.Nodes)
	return restart(a.Cluster.Nodes...), nil
}

func killTogether(nodes []*harness.Node) {
	var all sync.WaitGroup
	for _, n := range nodes {
		all.Go(n.Kill)
	}
	all.Wait()
}

func restartAll(ctx context.Context, a *Arena, _ *harness.Node) (healFunc, error) {
	return nil, rollingRestart(ctx, a, func(*harness.Node) {})
}

func requireUpgrade(a *Arena) error {
	if a.upgradeBinary == "" {
		return errors.New("no earlier version was given (use --earlier)")
	}
	return requireManaged(a)
}

func upgrade(ctx context.Context, a *Arena, _ *harness.Node) (healFunc, error) {
	return nil, rollingRestart(ctx, a, func(n *harness.Node) { n.Use(a.upgradeBinary) })
}

// rollingRestart stops, changes and restarts one node at a time. It waits until all nodes are ready
// before it continues with the next.
func rollingRestart(ctx context.Context, a *Arena, change func(*harness.Node)) error {
	for _, n := range a.Cluster.Nodes {
		start, err := terminate(ctx, a, n)
		change(n)
		if err := errors.Join(err, start(ctx)); err != nil {
			return err
		}
		if err := a.awaitReady(ctx); err != nil {
			return err
		}
	}
	return nil
}
