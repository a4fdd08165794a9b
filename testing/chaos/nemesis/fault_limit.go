package nemesis

import (
	"context"
	"errors"
	"syscall"

	"github.com/triagemq/triagemq/testing/harness"
)

// limitFaults returns the faults that lower a node's resource limits.
func limitFaults() []Fault {
	return []Fault{
		{Name: "descriptors", About: "lower the node's file descriptor limit so that it cannot open more files or connections", Weight: 2, Available: requireDescriptorLimit, Strike: exhaustDescriptors},
		{Name: "memory", About: "lower the node's cgroup memory limit to just above its usage, which blocks publishers", Needs: "root", Part: "memory", Weight: 2, Holds: true, Available: requireCgroups, Strike: lowerMemoryLimit},
	}
}

func requireDescriptorLimit(a *Arena) error {
	if err := requireManaged(a); err != nil {
		return err
	}
	return canLimit()
}

// exhaustDescriptors lowers a node's file descriptor limit to 16. The process may exit as a result,
// because it must not confirm what it cannot write to its log.
func exhaustDescriptors(_ context.Context, a *Arena, n *harness.Node) (healFunc, error) {
	raise, err := limitDescriptors(n.PID(), 16)
	if err != nil {
		return nil, err
	}
	return func(context.Context) error {
		if n.Running() {
			// The process may exit at any moment.
			if err := raise(); err != nil && !errors.Is(err, syscall.ESRCH) {
				return err
			}
		}
		return a.restartAfterFailure(n)
	}, nil
}

func requireCgroups(a *Arena) error {
	if a.groups == nil {
		return errors.New("the nodes do not have their own cgroups (use --memory)")
	}
	return requireManaged(a)
}

// lowerMemoryLimit sets a node's limit to 1.8 times its usage. That raises the memory alarm, which
// starts at half the limit, and still leaves some room. For a node with little data, the limit is
// far below any reasonable setting, so the heal restarts the node if the kernel killed it.
func lowerMemoryLimit(_ context.Context, a *Arena, n *harness.Node) (healFunc, error) {
	group := a.groups[n.Name]
	used, err := group.UsedBytes()
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context) error { return errors.Join(group.restore(), restart(n)(ctx)) }, group.lower(used * 9 / 5)
}
