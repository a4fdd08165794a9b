package nemesis

import (
	"context"
	"errors"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

// clockFaults returns faults that make a node's wall clock jump. Cluster time is carried in the log
// and slowly follows the median of all clocks. These faults must therefore not make any TTL,
// timeout or delay end early or late, and no process may exit. A leader whose clock is far off
// transfers leadership (see the clock alarm in docs/operations).
func clockFaults() []Fault {
	const needs = "Linux on amd64"
	return []Fault{
		{Name: "clock-ahead", About: "set the wall clock three hours ahead", Needs: needs, Part: clocksPart, Weight: 2, Available: requireClocks, Strike: jumpClock(func() time.Duration { return 3 * time.Hour })},
		{Name: "clock-back", About: "set the wall clock three hours back", Needs: needs, Part: clocksPart, Weight: 2, Available: requireClocks, Strike: jumpClock(func() time.Duration { return -3 * time.Hour })},
		{Name: "clock-2099", About: "set the wall clock to the year 2099", Needs: needs, Part: clocksPart, Weight: 1, Available: requireClocks, Strike: jumpClock(func() time.Duration {
			return time.Until(time.Date(2099, 1, 1, 0, 0, 0, 0, time.UTC))
		})},
		{Name: "clock-strobe", About: "move the wall clock back and forth by ten seconds, ten times per second", Needs: needs, Part: clocksPart, Weight: 1, Available: requireClocks, Strike: strobeClock},
	}
}

const clocksPart = "clocks"

// wrongClocksMax returns how many clocks may be wrong at once. The cluster follows the median
// clock, so a wrong majority would rightly end delays and leases early.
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
