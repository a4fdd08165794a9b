package main

import (
	"context"

	"github.com/triagemq/triagemq/testing/bench"
	"github.com/triagemq/triagemq/testing/harness"
)

// steadyQueue receives the steady load that runs beside a backlog.
const steadyQueue = "bench-steady"

// prepareBacklog fills the main queue and declares steadyQueue. It returns the leader.
func prepareBacklog(ctx context.Context, c *harness.Cluster, o options) (*harness.Node, error) {
	if err := bench.Fill(ctx, new(bench.Meter), o.newCrowd(c.Nodes, queue), o.messages); err != nil {
		return nil, err
	}
	if err := harness.Declare(c.Nodes[0], steadyQueue, nil); err != nil {
		return nil, err
	}
	return c.AwaitLeader(ctx)
}

// steadyCrowd returns the clients that send --rate messages per second through steadyQueue.
func (o options) steadyCrowd(nodes bench.Nodes) bench.Crowd {
	crowd := o.newCrowd(nodes, steadyQueue)
	crowd.Rate = o.rate
	return crowd
}
