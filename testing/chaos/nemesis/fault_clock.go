package nemesis

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

// clockFaults returns faults that make wall clocks jump. Cluster time is carried in the log, and
// follows a step of most clocks only if that lasts longer than any fault. These faults must
// therefore not make any TTL, timeout or delay end early or late, and no process may exit. See
// docs/design/clock.md.
func clockFaults() []Fault {
	const needs = "Linux on amd64"
	return []Fault{
		{Name: "clock-ahead", About: "set the wall clock three hours ahead", Needs: needs, Part: clocksPart, Weight: 2, Available: requireClocks, Strike: jumpClock(func() time.Duration { return 3 * time.Hour })},
		{Name: "clock-back", About: "set the wall clock three hours back", Needs: needs, Part: clocksPart, Weight: 2, Available: requireClocks, Strike: jumpClock(func() time.Duration { return -3 * time.Hour })},
		{Name: "clock-2099", About: "set the wall clock to the year 2099", Needs: needs, Part: clocksPart, Weight: 1, Available: requireClocks, Strike: jumpClock(func() time.Duration {
			return time.Until(time.Date(2099, 1, 1, 0, 0, 0, 0, time.UTC))
		})},
		{Name: "clock-strobe", About: "move the wall clock back and forth by ten seconds, ten times per second", Needs: needs, Part: clocksPart, Weight: 1, Available: requireClocks, Strike: strobeClock},
		timeServerFault("most-clocks-ahead", "most wall clocks three days ahead", timeServerError, false),
		timeServerFault("most-clocks-back", "most wall clocks three days back", -timeServerError, false),
		timeServerFault("all-clocks-ahead", "all wall clocks three days ahead", timeServerError, true),
		timeServerFault("all-clocks-back", "all wall clocks three days back", -timeServerError, true),
	}
}

const (
	// timeServerError is longer than the maximum age of the workloads' streams, and short enough
	// that the cluster would follow it if it lasted.
	timeServerError = 3 * 24 * time.Hour
	// timeServerPoll is the time between the steps of two nodes. The leader notices each one.
	timeServerPoll = 1200 * time.Millisecond
)

// timeServerFault imitates a wrong time server, which the nodes ask at different moments. It begins
// with the targeted node, and corrects the clocks in the same order.
func timeServerFault(name, about string, ahead time.Duration, all bool) Fault {
	strike := func(ctx context.Context, a *Arena, first *harness.Node) (healFunc, error) {
		nodes := a.activeNodes()
		at := slices.Index(nodes, first)
		nodes = slices.Concat(nodes[at:], nodes[:at])
		if !all {
			nodes = nodes[:len(nodes)/2+1]
		}
		setEach := func(ctx context.Context, ahead time.Duration) error {
			for _, n := range nodes {
				a.Clocks[n.Name].SetAhead(ahead)
				_ = Wait(ctx, timeServerPoll) // Every clock must be set even if the run is ending.
			}
			return nil
		}
		return func(ctx context.Context) error { return setEach(ctx, 0) }, setEach(ctx, ahead)
	}
	return Fault{
		Name: name, About: "set " + about + ", one after the other", Needs: "Linux on amd64", Part: clocksPart,
		Weight: 1, Scope: Alone, Available: requireClocks, Strike: strike,
	}
}

const clocksPart = "clocks"

// wrongClocksMax returns how many clock faults a round may have. Together with a fault that stops
// all nodes, a wrong majority would rightly count as downtime.
func wrongClocksMax(a *Arena) int { return (len(a.activeNodes()) - 1) / 2 }

func requireClocks(a *Arena) error {
	if a.Clocks == nil {
		return errors.New("the nodes do not have their own clocks (use --clocks)")
	}
	return requireManagedNodes(3)(a)
}

func jumpClock(ahead func() time.Duration) injector {
	return func(_ context.Context, a *Arena, n *harness.Node) (healFunc, error) {
		clock := a.Clocks[n.Name]
		clock.SetAhead(ahead())
		return func(context.Context) error { clock.SetAhead(0); return nil }, nil
	}
}

func strobeClock(ctx context.Context, a *Arena, n *harness.Node) (healFunc, error) {
	clock := a.Clocks[n.Name]
	return untilHealed(ctx, func(ctx context.Context) error {
		for ahead := 10 * time.Second; Wait(ctx, 50*time.Millisecond) == nil; ahead = 10*time.Second - ahead {
			clock.SetAhead(ahead)
		}
		clock.SetAhead(0)
		return nil
	}), nil
}
