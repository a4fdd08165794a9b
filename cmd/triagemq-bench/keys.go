package main

import (
	"context"
	"fmt"
	"slices"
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
	slices.Sort(ratios)
	fmt.Printf("throughput with keys: %.0f %% of that without (median; from %.0f to %.0f %%)\n", ratios[pairs/2], ratios[0], ratios[pairs-1])
	return nil
}

// fillAndDrain passes o.messages through a new queue, and prints and returns how long that took.
func fillAndDrain(ctx context.Context, c *harness.Cluster, o options, name string, arguments amqp.Table) (time.Duration, error) {
	// A new cluster refuses keys until it has raised its feature level.
	declaring, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	if err := harness.Poll(declaring, func() error { return harness.Declare(c.Nodes[0], name, arguments) }); err != nil {
		return 0, err
	}
	crowd := o.newCrowd(c.Nodes, name, nil)
	crowd.Load.Keys = o.keys
	before, err := readUsage(c)
	if err != nil {
		return 0, err
	}
	start := time.Now()
	if err := bench.Fill(ctx, new(bench.Meter), crowd, o.messages); err != nil {
		return 0, err
	}
	filled := time.Since(start)
	if err := bench.Drain(ctx, new(bench.Meter), crowd, o.messages); err != nil {
		return 0, err
	}
	took := time.Since(start)
	after, err := readUsage(c)
	if err != nil {
		return 0, err
	}
	n := float64(o.messages)
	fmt.Printf("%s: confirmed %.0f/s, acknowledged %.0f/s, CPU per message on all three nodes %.1f µs\n",
		name, n/filled.Seconds(), n/(took-filled).Seconds(), float64((after.nodes-before.nodes).Microseconds())/n)
	return took, nil
}
