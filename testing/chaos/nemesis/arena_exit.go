package nemesis

import (
	"context"
	"errors"

	"github.com/triagemq/triagemq/testing/harness"
)

// exitStorageFailed is the exit code of a node whose storage has failed.
const exitStorageFailed = 3

// restartAfterFailure heals a fault that may make a node exit because its storage has failed. A
// node that is still running may already be shutting down, which can take many seconds. If so,
// awaitServing starts it again.
func (a *Arena) restartAfterFailure(n *harness.Node) error {
	if !n.Running() {
		return n.Start()
	}
	a.mayExit.Store(n, true)
	return nil
}

// awaitServing waits until the nodes serve clients. It fails if one of them exits, except once for
// the reason that restartAfterFailure describes.
func (a *Arena) awaitServing(ctx context.Context, nodes []*harness.Node) error {
	defer a.mayExit.Clear()
	for {
		err := a.Cluster.AwaitReady(ctx, nodes...)
		if err == nil {
			return nil
		}
		n := a.takeLateExit(ctx, nodes)
		if n == nil {
			return err
		}
		if failed := n.Start(); failed != nil {
			return errors.Join(err, failed)
		}
	}
}

// takeLateExit returns a node that has exited as restartAfterFailure allows, or nil.
func (a *Arena) takeLateExit(ctx context.Context, nodes []*harness.Node) *harness.Node {
	for _, n := range nodes {
		if n.Running() {
			continue
		}
		_, allowed := a.mayExit.LoadAndDelete(n)
		code, err := n.AwaitExit(ctx)
		if allowed && err == nil && code == exitStorageFailed {
			return n
		}
	}
	return nil
}
