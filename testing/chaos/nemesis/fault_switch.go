package nemesis

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

// switchFaults returns the faults that switch to the standby site. Their heal switches back, unless
// the switch was undone.
func switchFaults() []Fault {
	faults := []Fault{
		{Name: "switch", About: "switch to the standby site, and later back",
			Weight: 6, Available: requireEqualSites, Strike: switchWith(nil)},
		{Name: "switch-kill-old", About: "like switch, and kill a node of the old site during the switch",
			Weight: 4, Available: requireEqualSites, Strike: switchWith(kill)},
		{Name: "switch-kill-new", About: "like switch, and kill a node of the new site during the switch",
			Weight: 4, Standby: true, Available: requireEqualSites, Strike: switchWith(kill)},
		{Name: "switch-abort", About: "like switch, and try to abort the switch",
			Weight: 2, Available: requireEqualSites, Strike: switchWith(abortSwitch)},
		{Name: "switch-cut", About: "like switch, and cut the link during the switch", Needs: "--network",
			Weight: 3, Available: requireEqualSitesAndLink, Strike: switchWith(cutLink)},
	}
	for i := range faults {
		faults[i].Part, faults[i].Scope, faults[i].Holds = standbyPart, Alone, true
	}
	return faults
}

// requireEqualSites checks that either site can take the same load and survive the same faults.
func requireEqualSites(a *Arena) error {
	if len(a.Standbys()) != len(a.activeNodes()) {
		return errors.New("both sites must have the same number of nodes (use --standby)")
	}
	return nil
}

func requireEqualSitesAndLink(a *Arena) error {
	if err := requireEqualSites(a); err != nil {
		return err
	}
	return requireLink(a)
}

const (
	switchDrain   = time.Second
	switchTimeout = time.Minute // after which the cluster undoes a switch
	// switchEndTimeout is how long a switch may take to finish or to be undone.
	switchEndTimeout = 2 * time.Minute

	// A disturbance starts within disturbanceWindow, which is about as long as a switch takes. It
	// lasts for up to disturbanceMax.
	disturbanceWindow = 4 * time.Second
	disturbanceMax    = 4 * time.Second
)

// switchWith returns an injector that switches to the standby site. If disturb is not nil, it is
// injected and healed during the switch, which the cluster may then undo.
func switchWith(disturb injector) injector {
	return func(ctx context.Context, a *Arena, n *harness.Node) (healFunc, error) {
		// The end of the run must not leave the roles of the sites open.
		ctx = context.WithoutCancel(ctx)
		err := a.switchTo(ctx, harness.West, func() error { return disturbSwitch(ctx, a, n, disturb) })
		if errors.Is(err, errUndone) && disturb != nil {
			return nil, a.awaitSettled(ctx, harness.East)
		}
		if err != nil {
			return nil, err
		}
		return a.switchBack, a.awaitSettled(ctx, harness.West)
	}
}

func (a *Arena) switchBack(ctx context.Context) error {
	ctx = context.WithoutCancel(ctx) // A switch may take longer than other heals.
	err := a.switchTo(ctx, harness.East, func() error { return nil })
	if err != nil {
		return err
	}
	return a.awaitSettled(ctx, harness.East)
}

// switchTo begins a switch, calls meanwhile, and waits until the switch has ended.
func (a *Arena) switchTo(ctx context.Context, site string, meanwhile func() error) error {
	ctx, cancel := context.WithTimeout(ctx, switchEndTimeout)
	defer cancel()
	old := a.Cluster.Site(harness.OtherSite(site))[0]
	before, err := old.StandbyStatus(ctx)
	if err != nil {
		return err
	}
	return a.operateOnSite("switch", site, func() error {
		// The leader refuses while it has not heard from a standby that has just recovered.
		err := harness.Poll(ctx, func() error { return old.BeginSwitch(ctx, site, switchDrain, switchTimeout) })
		if err != nil {
			return err
		}
		if err := meanwhile(); err != nil {
			return err
		}
		result, err := old.AwaitSwitch(ctx, before)
		if err == nil && result.Error != "" {
			return fmt.Errorf("%w: %s", errUndone, result.Error)
		}
		return err
	})
}

// disturbSwitch injects a fault at a random moment and heals it. The times are not seeded from the
// schedule, because the timing of a switch is not reproducible anyway.
func disturbSwitch(ctx context.Context, a *Arena, n *harness.Node, disturb injector) error {
	if disturb == nil {
		return nil
	}
	_ = Wait(ctx, rand.N(disturbanceWindow)) // ctx never ends.
	heal, err := disturb(ctx, a, n)
	if heal == nil {
		return err
	}
	_ = Wait(ctx, rand.N(disturbanceMax))
	return errors.Join(err, heal(ctx))
}

func abortSwitch(ctx context.Context, _ *Arena, n *harness.Node) (healFunc, error) {
	ctx, cancel := context.WithTimeout(ctx, membershipTimeout)
	defer cancel()
	_ = n.AbortSwitch(ctx) // It is refused once the new site has the votes.
	return nil, nil
}
