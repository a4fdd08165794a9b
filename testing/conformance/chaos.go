package conformance

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

// The intervals between the leader failures that World.Chaos injects while a suite runs.
const (
	killEvery = 20 * time.Second // for failures that disconnect clients
	killOften = 2 * time.Second  // the same in a short suite
	loseEvery = 5 * time.Second  // for failures that keep clients connected
)

// drainTimeout is how long LoseLeader waits for the leader's clients to disconnect by themselves.
const drainTimeout = 2 * time.Second

// Chaos makes the leader fail repeatedly until ctx ends or stop is called. The stop function
// returns the number of failures, and any error in injecting them.
//
// If the suite's clients reconnect, Chaos kills the leader regardless of its clients, every 20
// seconds, or every two in a short suite. Otherwise it calls LoseLeader at once and then every five
// seconds, which keeps clients connected.
func (w *World) Chaos(ctx context.Context, s Suite) (stop func() (int, error)) {
	if s.Kills {
		w.kills = new(int)
		return func() (int, error) { return *w.kills, nil }
	}
	lose, first, every := w.LoseLeader, time.Duration(0), loseEvery
	switch {
	case s.Reconnects && s.Short:
		lose, first, every = w.KillLeader, killOften/4, killOften
	case s.Reconnects:
		lose, first, every = w.KillLeader, killEvery/4, killEvery
	default:
		w.chaotic = true
	}
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	var times int
	var failed error
	wg.Go(func() {
		timer := time.NewTimer(first)
		defer timer.Stop()
		for failed == nil {
			select {
			case <-ctx.Done():
				return
			case <-timer.C:
			}
			// Finish a fault that has begun, so that the cluster is complete when stop returns.
			bounded, end := context.WithTimeout(context.WithoutCancel(ctx), faultTimeout)
			failed = lose(bounded)
			end()
			times++
			timer.Reset(every)
		}
	})
	return func() (int, error) {
		cancel()
		wg.Wait()
		return times, failed
	}
}

// KillLeader kills the leader regardless of its clients, and restarts it once another node leads.
func (w *World) KillLeader(ctx context.Context) error {
	leader, err := w.Cluster.AwaitLeader(ctx)
	if err != nil {
		return err
	}
	w.Logf("chaos: %s led, with %d clients; it is killed and started again", leader.Name, w.clients(leader))
	return w.killAndStart(ctx, leader)
}

// LoseLeader forces a leader change without disconnecting the balancer's clients. It routes new
// clients to other nodes, and kills and restarts the leader once it has no clients. If clients
// remain, it pauses the leader with SIGSTOP until another node leads. Those clients wait during the
// pause, but stay connected.
func (w *World) LoseLeader(ctx context.Context) error {
	w.leaderLoss.Lock()
	defer w.leaderLoss.Unlock()
	leader, err := w.Cluster.AwaitLeader(ctx)
	if err != nil {
		return err
	}
	for balancer, backend := range w.backends(leader) {
		balancer.Avoid(backend)
		defer balancer.Avoid("")
	}
	if w.drained(ctx, leader) {
		w.Logf("chaos: %s led, without clients; it is killed and started again", leader.Name)
		return w.killAndStart(ctx, leader)
	}
	w.Logf("chaos: %s led, with %d clients; it is stopped until another leads", leader.Name, w.clients(leader))
	leader.Pause()
	_, err = w.Cluster.AwaitLeader(ctx, leader)
	leader.Resume()
	return errors.Join(err, w.Cluster.AwaitReady(ctx))
}

func (w *World) killAndStart(ctx context.Context, leader *harness.Node) error {
	leader.Kill()
	if _, err := w.Cluster.AwaitLeader(ctx, leader); err != nil {
		return err
	}
	if err := leader.Start(); err != nil {
		return err
	}
	return w.Cluster.AwaitReady(ctx)
}

func (w *World) drained(ctx context.Context, n *harness.Node) bool {
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	return harness.Poll(ctx, func() error {
		if w.clients(n) > 0 {
			return errors.New("has clients")
		}
		return nil
	}) == nil
}

// backends returns a node's address in each balancer whose clients LoseLeader keeps connected.
func (w *World) backends(n *harness.Node) map[*Balancer]string {
	return map[*Balancer]string{w.Front: n.AMQP, w.http: n.HTTP, w.sqs: n.SQS}
}

// clients returns the number of connections that those balancers carry to a node.
func (w *World) clients(n *harness.Node) (count int) {
	for balancer, backend := range w.backends(n) {
		count += balancer.Carried(backend)
	}
	return count
}
