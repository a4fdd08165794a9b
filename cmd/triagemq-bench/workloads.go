package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"time"

	"github.com/triagemq/triagemq/testing/bench"
	"github.com/triagemq/triagemq/testing/harness"
)

// throughput publishes and consumes as fast as windows allow.
func throughput(ctx context.Context, c *harness.Cluster, o options) error {
	return measure(ctx, c, o, 0)
}

// fixedRate publishes o.rate messages a second in all.
func fixedRate(ctx context.Context, c *harness.Cluster, o options) error {
	return measure(ctx, c, o, o.rate)
}

// measure runs publishers and consumers, spread over the nodes, and prints what came of it. A rate of 0 is no limit.
func measure(ctx context.Context, c *harness.Cluster, o options, rate int) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	crowd := o.crowd(c.Nodes, queue, nil)
	if crowd.Queues, err = furnish(c, o); err != nil {
		return err
	}
	if rate > 0 {
		crowd.Load.Pace = bench.Turns(ctx, rate)
	}
	var m bench.Meter
	run, stop, err := bench.StartWarm(ctx, &m, crowd)
	if err != nil {
		return err
	}
	defer stop()
	first, err := lastEntry(ctx, c)
	if err != nil {
		return err
	}
	before, err := readUsage(c)
	if err != nil {
		return err
	}
	profiled := startProfiles(run, c, o)
	defer func() { err = cmp.Or(err, profiled()) }()
	m.Reset()
	if err := bench.Pass(run, o.duration); err != nil {
		return err
	}
	after, err := readUsage(c)
	if err != nil {
		return err
	}
	f := m.Figures()
	last, err := lastEntry(ctx, c)
	if err != nil {
		return err
	}
	fmt.Printf("confirmed %.0f/s, acknowledged %.0f/s, %d-byte bodies\n", float64(f.Confirmed)/o.duration.Seconds(), float64(f.Acked)/o.duration.Seconds(), o.bodyBytes)
	each := func(d time.Duration) float64 {
		return float64(d.Microseconds()) / float64(cmp.Or(f.Acked, f.Confirmed, 1))
	}
	fmt.Printf("CPU per message: nodes %.1f µs (all three), client %.1f µs\n", each(after.nodes-before.nodes), each(after.client-before.client))
	fmt.Printf("a second: %.0f log entries, %.0f context switches of the nodes\n", float64(last-first)/o.duration.Seconds(), float64(after.switches-before.switches)/o.duration.Seconds())
	f.Print(os.Stdout)
	return nil
}

// crowd is the publishers and consumers that the flags ask for, spread over nodes.
func (o options) crowd(nodes []*harness.Node, queue string, pace <-chan time.Time) bench.Crowd {
	return bench.Crowd{Client: clients[o.client], URLs: urls(nodes), Queues: []string{queue}, Publishers: o.publishers, Consumers: o.consumers, Prefetch: o.window, Load: bench.Load{Window: o.window, BodyBytes: o.bodyBytes, Pace: pace}}
}

func urls(nodes []*harness.Node) (all []string) {
	for _, n := range nodes {
		all = append(all, n.URL())
	}
	return all
}

// lone sends one message every 250 ms from one follower to a consumer on the other, one in flight.
func lone(ctx context.Context, c *harness.Cluster, o options) error {
	leader, err := c.AwaitLeader(ctx)
	if err != nil {
		return err
	}
	paced, cancel := context.WithCancel(ctx)
	defer cancel()
	var m bench.Meter
	o.publishers, o.consumers, o.window = 1, 1, 1
	run, stop, err := bench.StartWarm(paced, &m, o.crowd(c.Others(leader), queue, bench.Turns(paced, 4)))
	if err != nil {
		return err
	}
	defer stop()
	if err := bench.Pass(run, o.duration); err != nil {
		return err
	}
	f := m.Figures()
	fmt.Printf("%d lone messages of %d bytes, publisher and consumer on different followers\n", f.EndToEnd.Count, o.bodyBytes)
	f.Print(os.Stdout)
	return nil
}
