package nemesis

import (
	"context"
	"errors"

	"github.com/triagemq/triagemq/testing/harness"
)

func limitFaults() []Fault {
	return []Fault{
		{Name: "descriptors", About: "the process may open no more files or connections than it has", Weight: 2, Available: limitable, Strike: noDescriptors},
		{Name: "memory", About: "its control group may have little more memory than the process uses: publishers are held", Needs: "root", Part: "memory", Weight: 2, Holds: true, Available: grouped, Strike: lessMemory},
	}
}

func limitable(a *Arena) error {
	if err := ours(a); err != nil {
		return err
	}
	return canLimit()
}

// noDescriptors may have the process end itself: what it cannot write to its log it must not confirm.
func noDescriptors(_ context.Context, _ *Arena, n *harness.Node) (heal, error) {
	raise, err := limitDescriptors(n.PID(), 16)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context) error {
		if n.Running() {
			return raise()
		}
		return n.Start()
	}, nil
}

func grouped(a *Arena) error {
	if a.groups == nil {
		return errors.New("the nodes have no control groups of their own")
	}
	return ours(a)
}

// lessMemory sets the limit so that the alarm is raised, at half of it or above, and there is room beside. Where a node holds little, that is far less than any should run with: one that the
// kernel kills starts again.
func lessMemory(_ context.Context, a *Arena, n *harness.Node) (heal, error) {
	group := a.groups[n.Name]
	used, err := group.UsedBytes()
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context) error { return errors.Join(group.restore(), starts(n)(ctx)) }, group.lower(used * 9 / 5)
}
