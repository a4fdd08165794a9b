package main

import (
	"context"
	"fmt"
	"time"

	"github.com/triagemq/triagemq/testing/bench"
	"github.com/triagemq/triagemq/testing/harness"
)

// backlog fills the queue, reports memory, stops and starts all nodes, and drains.
func backlog(ctx context.Context, c *harness.Cluster, o options) error {
	empty, err := residents(c)
	if err != nil {
		return err
	}
	var m bench.Meter
	p := phases{meter: &m, nodes: c.Nodes}
	fmt.Printf("%d messages of %d bytes\n", o.messages, o.bodyBytes)
	if err := p.measure("fill", func() error { return bench.Fill(ctx, &m, o.crowd(c.Nodes, queue, nil), o.messages) }); err != nil {
		return err
	}
	if err := bench.Pass(ctx, bench.Rest); err != nil {
		return err
	}
	full, err := residents(c)
	if err != nil {
		return err
	}
	for i, n := range c.Nodes {
		fmt.Printf("%s: %d MiB that cannot be dropped, %.0f bytes per message\n", n.Name, full[i]>>20, float64(full[i]-empty[i])/float64(o.messages))
	}
	stop, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := c.Terminate(stop); err != nil {
		return err
	}
	began := time.Now()
	for _, n := range c.Nodes {
		if err := n.Start(); err != nil {
			return err
		}
	}
	if err := c.AwaitReady(stop); err != nil {
		return err
	}
	fmt.Printf("restart of all nodes until ready: %.1f s\n", time.Since(began).Seconds())
	if err := drain(ctx, c, o); err != nil {
		return err
	}
	return reportSnapshots(c)
}

func residents(c *harness.Cluster) (out []int64, err error) {
	for _, n := range c.Nodes {
		b, err := n.ResidentBytes()
		if err != nil {
			return nil, err
		}
		out = append(out, b)
	}
	return out, nil
}

func fill(ctx context.Context, c *harness.Cluster, o options) error {
	return bench.Fill(ctx, new(bench.Meter), o.crowd(c.Nodes, queue, nil), o.messages)
}

// drain takes everything back through one consumer.
func drain(ctx context.Context, c *harness.Cluster, o options) error {
	var m bench.Meter
	o.consumers = 1
	began := bench.Now()
	if err := bench.Drain(ctx, &m, o.crowd(c.Nodes, queue, nil), o.messages); err != nil {
		return err
	}
	took := bench.Now() - began
	fmt.Printf("first message %v after consuming began\n", (m.Figures().FirstAt - began).Round(time.Millisecond))
	fmt.Printf("drained %d messages: %.0f/s\n", o.messages, float64(o.messages)/took.Seconds())
	return nil
}
