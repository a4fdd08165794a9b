package main

import (
	"context"
	"fmt"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/bench"
	"github.com/triagemq/triagemq/testing/harness"
)

// keys compares a queue with keys to one without. Both get the same kind of messages, and each in
// turn is filled and then drained, so that nearly all keys have messages for most of the time. The
// workload always uses the lean client, because a slower one would hide the difference.
func keys(ctx context.Context, c *harness.Cluster, o options) error {
	const pairs = 3
	o.client = "lean"
	fmt.Printf("%d messages of %d bytes with %d keys\n", o.messages, o.bodyBytes, o.keys)
	var ratios []float64
	for pair := range pairs {
		plain, err := fillAndDrain(ctx, c, o, fmt.Sprint("plain-", pair), nil)
		if err != nil {
			return err
		}
		keyed, err := fillAndDrain(ctx, c, o, fmt.Sprint("keyed-", pair), amqp.Table{"x-key-from": "header:" + bench.KeyHeader})
		if err != nil {
			return err
		}
		ratios = append(ratios, 100*plain.Seconds()/keyed.Seconds())
	}
	r := bench.Sorted(ratios)
	fmt.Printf("throughput with keys: %.0f %% of that without (median; from %.0f to %.0f %%)\n",
		r.Median(), r.Min(), r.Max())
	return nil
}

// fillAndDrain passes o.messages through a new queue, and prints and returns how long that took.
func fillAndDrain(ctx context.Context, c *harness.Cluster, o options, name string, arguments amqp.Table) (time.Duration, error) {
	if err := declareWhenSupported(ctx, c, name, arguments); err != nil {
		return 0, err
	}
	crowd := o.newCrowd(c.Nodes, name)
	crowd.Load.Keys = o.keys
	m := bench.Meter{CPU: bench.Nodes(c.Nodes).CPU}
	filling, err := m.Measure(func() error { return bench.Fill(ctx, new(bench.Meter), crowd, o.messages) })
	if err != nil {
		return 0, err
	}
	draining, err := m.Measure(func() error { return bench.Drain(ctx, new(bench.Meter), crowd, o.messages) })
	if err != nil {
		return 0, err
	}
	n := int64(o.messages)
	fmt.Printf("%s: confirmed %.0f/s, acknowledged %.0f/s, CPU per message on all three nodes %.1f µs\n",
		name, filling.PerSecond(n), draining.PerSecond(n), bench.MicrosEach(filling.CPU+draining.CPU, n))
	return filling.Length + draining.Length, nil
}
