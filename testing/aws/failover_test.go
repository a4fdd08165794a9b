package aws

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

func TestMain(m *testing.M) {
	defer harness.RemoveBinary()
	m.Run()
}

// TestDefaultRetriesSurviveFailovers runs the SDK and the nodes with their default settings, on
// either side of a balancer whose view of the nodes lags. No call may fail.
func TestDefaultRetriesSurviveFailovers(t *testing.T) {
	c := harness.StartConfig(t, harness.Config{Nodes: 3, SQS: true})
	for _, test := range []struct {
		name       string
		redispatch bool
		disturb    func(context.Context, scene) error
	}{
		{name: "transfer", disturb: transferLeadership},
		{name: "rolling-restart", disturb: restartEachNode},
		// A dead node cannot ask for a delay, so the balancer has to try another one.
		{name: "kill", redispatch: true, disturb: killLeader},
		{name: "lost-quorum", redispatch: true, disturb: loseQuorum},
	} {
		t.Run(test.name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			check(t, c.AwaitVoters(ctx))
			s := scene{Cluster: c, front: startBalancer(t, c.Nodes, test.redispatch)}
			s.load = startWorkload(t, s.front.listener.Addr().String(), test.name)
			check(t, s.awaitHealthy(ctx))
			check(t, test.disturb(ctx, s))
			check(t, s.awaitHealthy(ctx))
			s.load.finish(ctx, t)
		})
	}
}

// scene is a cluster with its balancer and its clients.
type scene struct {
	*harness.Cluster
	front *balancer
	load  *workload
}

// awaitHealthy waits until all nodes are ready, the balancer knows it, and sends succeed.
func (s scene) awaitHealthy(ctx context.Context) error {
	return errors.Join(s.AwaitReady(ctx), s.front.awaitAllNodes(ctx), s.load.awaitProgress(ctx))
}

func transferLeadership(ctx context.Context, s scene) error {
	leader, err := s.AwaitLeader(ctx)
	if err != nil {
		return err
	}
	return leader.Post(ctx, "/api/cluster/transfer-leader", struct{}{})
}

// restartEachNode is a rolling update, in which each node is down until the others have served
// some requests.
func restartEachNode(ctx context.Context, s scene) error {
	for _, n := range s.Nodes {
		err := errors.Join(n.Terminate(ctx), s.load.awaitProgress(ctx), n.Start(), s.awaitHealthy(ctx))
		if err != nil {
			return err
		}
	}
	return nil
}

// killLeader starts the leader again at once, while the balancer still routes to it.
func killLeader(ctx context.Context, s scene) error {
	leader, err := s.AwaitLeader(ctx)
	if err != nil {
		return err
	}
	leader.Kill()
	return leader.Start()
}

// loseQuorum stands for a slow election. It kills two nodes, and starts them again once the third
// refuses new clients. The workers are then waiting for their earlier calls, so it adds new ones.
func loseQuorum(ctx context.Context, s scene) error {
	survivor := s.Nodes[0]
	others := s.Others(survivor)
	before, err := os.ReadFile(survivor.LogFile())
	if err != nil {
		return err
	}
	others[0].Kill()
	others[1].Kill()
	err = harness.Poll(ctx, func() error {
		log, err := os.ReadFile(survivor.LogFile())
		if err == nil && !strings.Contains(string(log[len(before):]), "refused_without_leader=true") {
			return errors.New("the remaining node still accepts clients")
		}
		return err
	})
	s.load.addProducers(ctx)
	return errors.Join(err, others[0].Start(), others[1].Start())
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
