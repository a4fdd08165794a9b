package main

import (
	"cmp"
	"context"
	"fmt"
	"os"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/bench"
	"github.com/triagemq/triagemq/testing/harness"
)

// throughput publishes and consumes as fast as the confirm window and the prefetch allow.
func throughput(ctx context.Context, c *harness.Cluster, o options) error {
	return measure(ctx, c, o, 0)
}

// fixedRate publishes a total of o.rate messages per second.
func fixedRate(ctx context.Context, c *harness.Cluster, o options) error {
	return measure(ctx, c, o, o.rate)
}

// measure runs publishers and consumers on all nodes, and prints the results. A rate of 0 means no
// limit.
func measure(ctx context.Context, c *harness.Cluster, o options, rate int) error {
	queues, err := declareQueuesAndConnect(c, o)
	if err != nil {
		return err
	}
	crowd := o.newCrowd(c.Nodes, queue)
	crowd.Queues, crowd.Rate = queues, rate
	p, used, err := measureCost(ctx, c, o, crowd)
	if err != nil {
		return err
	}
	messages := cmp.Or(p.Acked, p.Confirmed)
	fmt.Printf("confirmed %.0f/s, acknowledged %.0f/s, %d-byte bodies\n",
		p.PerSecond(p.Confirmed), p.PerSecond(p.Acked), o.bodyBytes)
	fmt.Printf("CPU per message: nodes %.1f µs (all three), client %.1f µs\n",
		bench.MicrosEach(p.CPU, messages), bench.MicrosEach(used.client, messages))
	fmt.Printf("per second: %.0f log entries, %.0f context switches on the nodes\n",
		p.PerSecond(used.entries), p.PerSecond(used.switches))
	p.Print(os.Stdout)
	fmt.Printf("the host of this machine withheld %.1f %% of its CPU time\n", p.StolenPercent())
	return nil
}

// measureCost runs a crowd, and returns its figures and the resources that it used. It also writes
// the profiles of --profiles.
func measureCost(ctx context.Context, c *harness.Cluster, o options, crowd bench.Crowd) (bench.Period, usage, error) {
	m := bench.Meter{CPU: bench.Nodes(c.Nodes).CPU}
	run, stop, err := bench.StartWarm(ctx, &m, crowd)
	if err != nil {
		return bench.Period{}, usage{}, err
	}
	defer stop()
	profiled := startProfiles(run, c, o)
	var used usage
	p, err := m.Measure(func() (err error) {
		used, err = usageDuring(run, c, func() error { return bench.Pass(run, o.duration) })
		return err
	})
	return p, used, cmp.Or(err, profiled())
}

// newCrowd returns the publishers and consumers that the flags describe, spread over the nodes.
func (o options) newCrowd(nodes bench.Nodes, queue string) bench.Crowd {
	return bench.Crowd{
		Client: clients[o.client], URLs: nodes.URLs(), Queues: []string{queue},
		Publishers: o.publishers, Consumers: o.consumers, Prefetch: o.window,
		Load: bench.Load{Window: o.window, BodyBytes: o.bodyBytes, Jobs: o.jobIDs},
	}
}

// lone measures the latency of single messages. It publishes one every 250 ms on one follower, and
// consumes it on the other.
func lone(ctx context.Context, c *harness.Cluster, o options) error {
	leader, err := c.AwaitLeader(ctx)
	if err != nil {
		return err
	}
	o.publishers, o.consumers, o.window = 1, 1, 1
	crowd := o.newCrowd(c.Others(leader), queue)
	crowd.Rate = 4
	f, err := bench.Run(ctx, new(bench.Meter), crowd, bench.WarmUp, o.duration)
	if err != nil {
		return err
	}
	fmt.Printf("%d single messages of %d bytes, with the publisher and the consumer on different followers\n", f.EndToEnd.Count, o.bodyBytes)
	f.Print(os.Stdout)
	return nil
}

// declareQueuesAndConnect declares the --queues queues and opens the --idle connections. The
// connections stay open until the nodes stop.
func declareQueuesAndConnect(c *harness.Cluster, o options) (queues []string, err error) {
	queues = o.queueNames()
	err = harness.OnChannel(c.Nodes[0], func(ch *amqp.Channel) error {
		for k, name := range queues {
			noWait := k < o.queues-1
			if _, err := ch.QueueDeclare(name, true, false, false, noWait, nil); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	for k := range o.idle {
		if _, err := amqp.Dial(c.Nodes[k%len(c.Nodes)].URL()); err != nil {
			return nil, fmt.Errorf("idle connection %d: %w", k, err)
		}
	}
	return queues, nil
}

func (o options) queueNames() (names []string) {
	for k := range o.queues {
		names = append(names, fmt.Sprint(queue, "-", k))
	}
	return names
}
