package nemesis

import (
	"context"
	"errors"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

// standbyPart is the Part of the faults that need a standby site.
const standbyPart = "standby"

// siteFaults returns the faults of standbys and of the link to them. None of them may interrupt the
// service of the active site.
func siteFaults() []Fault {
	faults := []Fault{
		{Name: "standby-kill", About: "kill a standby with SIGKILL, then restart it",
			Weight: 5, Available: requireStandbys, Strike: kill},
		{Name: "standby-pause", About: "pause a standby with SIGSTOP",
			Weight: 5, Available: requireStandbys, Strike: pause},
		{Name: "standby-install", About: "like install, on a standby",
			Weight: 3, Scope: Alone, Available: requireStandbys, Strike: snapshotAndWipe},
		{Name: "link-cut", About: "cut the link between the sites",
			Needs: "--network", Weight: 6, Available: requireLink, Strike: cutLink},
		{Name: "link-flap", About: "cut the link between the sites for half of every second",
			Needs: "--network", Weight: 3, Available: requireLink, Strike: flapLink},
	}
	for i := range faults {
		faults[i].Part, faults[i].Standby = standbyPart, true
	}
	return faults
}

func requireStandbys(a *Arena) error {
	if !a.hasStandbys() {
		return errors.New("the cluster has no standby site (use --standby)")
	}
	return nil
}

func requireLink(a *Arena) error {
	if err := requireStandbys(a); err != nil {
		return err
	}
	return requireNetwork(1)(a)
}

func cutLink(_ context.Context, a *Arena, _ *harness.Node) (healFunc, error) {
	return func(context.Context) error { return a.link().Heal() }, a.link().Cut()
}

func flapLink(ctx context.Context, a *Arena, _ *harness.Node) (healFunc, error) {
	return untilHealed(ctx, func(ctx context.Context) error {
		for Wait(ctx, 500*time.Millisecond) == nil {
			err := a.link().Cut()
			_ = Wait(ctx, 500*time.Millisecond) // The loop condition checks ctx.
			err = errors.Join(err, a.link().Heal())
			if err != nil {
				return err
			}
		}
		return nil
	}), nil
}
