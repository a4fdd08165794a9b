// Package nemesis injects faults into a cluster, like Jepsen's nemesis. It generates a schedule of
// faults from a seed, injects each fault, and heals it again. Each injection and heal is recorded
// in the history. In exported names and in the history, an injection is called a strike.
//
// An Arena is the cluster together with the resources that faults manipulate. Faults lists the
// available faults, Draw generates a Schedule from them, and Schedule.Run executes it. Meanwhile,
// Observe records the status that the nodes report.
//
// The faults of one round run in separate goroutines, each on a different node. Every injected
// fault is healed before Schedule.Run returns. Start reading at Schedule.Run.
package nemesis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

// Fault is one way to break a node or the whole cluster.
type Fault struct {
	Name  string // used in --faults and in reports
	About string // one-line description
	Needs string // requirements for users to read, such as "root"
	// Part names the optional part of ArenaConfig that the fault needs: network, disks, clocks,
	// memory, earlier or standby. It is empty if the fault needs none.
	Part   string
	Weight int   // relative frequency in schedules; 0 for never
	Scope  Scope // determines which faults may run at the same time
	// Holds is set if the fault may legitimately cause an outage, in which publishers on all nodes
	// are blocked.
	Holds bool
	Brief bool // the fault is over when Strike returns, and has no heal
	// Standby is set if the target is a standby. All other faults target the active site.
	Standby bool

	// Available returns an error if the fault cannot be injected in the arena. If the field is nil,
	// the fault is always available.
	Available func(a *Arena) error

	// Strike injects the fault into n, or into all nodes starting with n. If the returned heal is
	// not nil, it is called exactly once to end the fault, even if Strike also returned an error or
	// ctx has ended.
	Strike func(ctx context.Context, a *Arena, n *harness.Node) (heal func(context.Context) error, err error)
}

// Scope describes how much of the cluster a fault affects.
type Scope int

// These are the scopes.
const (
	// OneNode affects one node. Other nodes may have faults at the same time.
	OneNode Scope = iota
	// Alone targets one node, but excludes other faults. Such a fault also affects other nodes'
	// links, or removes a copy of the data, of which a majority must remain.
	Alone
	// AllNodes affects the whole cluster, and excludes other faults.
	AllNodes
)

// Faults returns all built-in faults. The process, membership and client faults, which need no
// privileges, come first.
func Faults() []Fault {
	return slices.Concat(
		processFaults(), memberFaults(), snapshotFaults(), clientFaults(), networkFaults(), limitFaults(), diskFaults(),
		clockFaults(), siteFaults(), switchFaults(), voterFaults(), freezeFaults(),
	)
}

// Usable returns those of the faults that are available in the arena.
func (a *Arena) Usable(faults []Fault) (usable []Fault) {
	for _, f := range faults {
		if f.Available == nil || f.Available(a) == nil {
			usable = append(usable, f)
		}
	}
	return usable
}

// requireManaged checks that this program started the nodes.
func requireManaged(a *Arena) error {
	if a.external {
		return errors.New("the nodes were not started by this program")
	}
	return nil
}

// requireManagedNodes is like requireManaged, but also requires a minimum number of active nodes.
func requireManagedNodes(nodes int) func(*Arena) error {
	return func(a *Arena) error {
		if len(a.activeNodes()) < nodes {
			return fmt.Errorf("at least %d nodes are needed", nodes)
		}
		return requireManaged(a)
	}
}

// injector is the type of Fault.Strike.
type injector = func(context.Context, *Arena, *harness.Node) (healFunc, error)

// healFunc ends a fault.
type healFunc = func(context.Context) error

// restart returns a healFunc that starts those of the nodes that are not running.
func restart(nodes ...*harness.Node) healFunc {
	return func(context.Context) error {
		var errs []error
		for _, n := range nodes {
			if !n.Running() {
				errs = append(errs, n.Start())
			}
		}
		return errors.Join(errs...)
	}
}

// untilHealed runs f in a goroutine. The returned healFunc cancels f and waits for it.
func untilHealed(ctx context.Context, f func(context.Context) error) healFunc {
	// Only the heal stops f, even if ctx ends while another fault's heal is pending.
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	ended := make(chan error, 1)
	go func() { ended <- f(ctx) }()
	return func(context.Context) error {
		cancel()
		return <-ended
	}
}

// Wait sleeps for d. If ctx ends, it returns early with the context's cause.
func Wait(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
	return context.Cause(ctx)
}
