package nemesis

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/history"
	"github.com/triagemq/triagemq/testing/harness"
)

// Disaster is a way to lose the active site, after which the standby site is promoted. Unlike a
// Fault, it may lose messages, and happens only once in a run.
type Disaster string

// These are the disasters.
const (
	// DisasterCut cuts the link between the sites, so that both serve after the promotion.
	DisasterCut Disaster = "cut"
	// DisasterKill kills all nodes of the active site, whose disks lose power.
	DisasterKill Disaster = "kill"
)

// FaultName returns the name of the disaster in histories and reports.
func (d Disaster) FaultName() string { return "disaster-" + string(d) }

const (
	// splitTime is how long the new site serves before it can reach the old one again.
	splitTime = 3 * time.Second
	// probeTime is how long clients and schedules get to show that a fenced site still works.
	probeTime = 4 * time.Second
	// promoteTimeout is how long a promotion may take until the site serves clients.
	promoteTimeout = 2 * time.Minute
	// rejoinTimeout is how long the old site may refuse to rejoin.
	rejoinTimeout = 20 * time.Second
)

// Run takes a ready cluster with standbys through the disaster, and records each step:
//  1. After the given time without faults, the active site is lost, and the other one is promoted.
//  2. The sites can reach each other again, and the old one has time to be fenced.
//  3. The nodes of the old site are killed and restarted.
//  4. The old site rejoins as the standby site.
//
// It returns an error if a step fails or ctx ends.
func (d Disaster) Run(ctx context.Context, a *Arena, r *history.Recorder, quiet time.Duration) error {
	a.recorder = r
	if err := Wait(ctx, quiet); err != nil {
		return err
	}
	fault := Fault{Name: d.FaultName(), Scope: AllNodes, Strike: d.strike}
	rn := &runner{arena: a, recorder: r}
	err := rn.inject(ctx, Strike{Fault: fault, Hold: splitTime}, a.Cluster.Nodes[0], 1)
	if err != nil {
		return err
	}
	if err := probeOldSite(ctx, a); err != nil {
		return err
	}
	return rejoinOldSite(ctx, a)
}

func (d Disaster) strike(ctx context.Context, a *Arena, _ *harness.Node) (healFunc, error) {
	ctx, cancel := context.WithTimeout(ctx, promoteTimeout)
	defer cancel()
	err := a.operateOnSite("sync", harness.West, func() error { return a.Cluster.AwaitCaughtUp(ctx, harness.East) })
	if err != nil {
		return nil, err
	}
	reconnect, err := d.loseActiveSite(ctx, a)
	if err == nil {
		err = a.operateOnSite("promote", harness.West, func() error { return promote(ctx, a) })
	}
	return func(ctx context.Context) error {
		if err := reconnect(ctx); err != nil {
			return err
		}
		a.recordSite(history.OK, "reconnected", harness.East, nil)
		return nil
	}, err
}

func (d Disaster) loseActiveSite(ctx context.Context, a *Arena) (healFunc, error) {
	if d == DisasterCut {
		return cutLink(ctx, a, nil)
	}
	old := a.activeNodes()
	return func(ctx context.Context) error { return startAndAwait(ctx, old) }, a.cutPower(old)
}

// cutPower kills nodes. Those that have their own disks also lose the writes that were not fsynced.
func (a *Arena) cutPower(nodes []*harness.Node) error {
	killTogether(nodes)
	var errs []error
	for _, n := range nodes {
		if d := a.Disks[n.Name]; d != nil {
			errs = append(errs, d.LosePower(discardUnsynced()))
		}
	}
	return errors.Join(errs...)
}

// promote promotes the standby site through any of its nodes, and waits until all of them serve.
func promote(ctx context.Context, a *Arena) error {
	standbys := a.Standbys()
	return a.Cluster.Promote(ctx, standbys[rand.N(len(standbys))])
}

// probeOldSite leaves the old site to the clients for longer than it may serve them, and again
// after a restart.
func probeOldSite(ctx context.Context, a *Arena) error {
	if err := Wait(ctx, history.FenceTime+probeTime); err != nil {
		return err
	}
	old := a.activeNodes()
	err := a.operateOnSite("restart", harness.East, func() error {
		if err := a.cutPower(old); err != nil {
			return err
		}
		return startAndAwait(ctx, old)
	})
	if err != nil {
		return err
	}
	if err := awaitLogin(ctx, old); err != nil {
		return err
	}
	return Wait(ctx, probeTime)
}

// awaitLogin waits until the management API of each node has accepted a login. After a restart on a
// busy machine, the first one can take longer than probeTime.
func awaitLogin(ctx context.Context, nodes []*harness.Node) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	for _, n := range nodes {
		err := harness.Poll(ctx, func() error {
			_, err := n.Status(ctx)
			return err
		})
		if err != nil {
			return fmt.Errorf("%s of the old site accepts no login: %w", n.Name, err)
		}
	}
	return nil
}

// startAndAwait starts nodes, and waits until they answer. They need not serve clients.
func startAndAwait(ctx context.Context, nodes []*harness.Node) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	err := restart(nodes...)(ctx)
	for _, n := range nodes {
		err = errors.Join(err, n.AwaitAlive(ctx))
	}
	return err
}

func rejoinOldSite(ctx context.Context, a *Arena) error {
	err := a.operateOnSite("rejoin", harness.East, func() error {
		ctx, cancel := context.WithTimeout(ctx, rejoinTimeout)
		defer cancel()
		return harness.Poll(ctx, func() error { return a.activeNodes()[0].AbandonAndRejoin(ctx) })
	})
	if err != nil {
		return fmt.Errorf("the old site did not rejoin: %w", err)
	}
	return a.awaitSettled(ctx, harness.West)
}
