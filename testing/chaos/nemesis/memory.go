package nemesis

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/history"
	"github.com/triagemq/triagemq/testing/harness"
)

// memoryGroup is the control group of one node. The node must not be killed for memory at its
// regular limit, but it may be while the fault "memory" has lowered that limit.
type memoryGroup struct {
	*harness.Cgroup
	limitBytes int64

	mu      sync.Mutex // guards what follows
	lowered bool
	excused int64 // kills that happened while the limit was lowered
	before  int64 // kills before it was lowered
}

// lower sets a limit below the regular one.
func (g *memoryGroup) lower(limitBytes int64) (err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.before, err = g.Kills(); err != nil {
		return err
	}
	g.lowered = true
	return g.SetLimit(min(limitBytes, g.limitBytes))
}

// restore sets the regular limit again.
func (g *memoryGroup) restore() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	restoring := g.SetLimit(g.limitBytes)
	kills, err := g.Kills()
	if g.lowered && err == nil {
		g.lowered, g.excused = false, g.excused+kills-g.before
	}
	return errors.Join(restoring, err)
}

// wasKilled reports whether the kernel has killed the node at its regular limit.
func (g *memoryGroup) wasKilled() (bool, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.lowered {
		return g.before > g.excused, nil
	}
	kills, err := g.Kills()
	return kills > g.excused, err
}

const memoryKillsEvery = 200 * time.Millisecond

// WatchMemoryKills returns an error as soon as the kernel has killed a node for memory, and records
// which. When ctx ends it checks once more, and returns nil if there was no kill. It reads the
// kernel's counter, so it also notices a node that another fault has restarted meanwhile.
func (a *Arena) WatchMemoryKills(ctx context.Context, r *history.Recorder) error {
	for over := len(a.groups) == 0; !over; {
		over = Wait(ctx, memoryKillsEvery) != nil
		var errs []error
		for _, n := range a.Cluster.Nodes {
			switch killed, err := a.groups[n.Name].wasKilled(); {
			case err != nil:
				errs = append(errs, fmt.Errorf("reading the control group of %s: %w", n.Name, err))
			case killed:
				r.Record(history.Event{Type: history.OK, F: "oom", Node: n.Name})
				errs = append(errs, fmt.Errorf("the kernel killed %s for memory", n.Name))
			}
		}
		if len(errs) > 0 {
			return errors.Join(errs...)
		}
	}
	return nil
}

// MemoryLimitBytes is the memory limit of each node, or 0 if there is none.
func (a *Arena) MemoryLimitBytes() int64 { return a.memoryLimitBytes }
