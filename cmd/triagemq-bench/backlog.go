package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/triagemq/triagemq/testing/bench"
	"github.com/triagemq/triagemq/testing/harness"
)

// rest is enough for the last messages to go to files.
const rest = 8 * time.Second

// backlog fills the queue, reports memory, stops and starts all nodes, and drains.
func backlog(ctx context.Context, c *harness.Cluster, o options) error {
	empty, err := residents(c)
	if err != nil {
		return err
	}
	var m bench.Meter
	p := phases{meter: &m, nodes: c.Nodes}
	fmt.Printf("%d messages of %d bytes\n", o.messages, o.bodyBytes)
	if err := p.measure("fill", func() error { return fillMetered(ctx, c, o, &m) }); err != nil {
		return err
	}
	if err := bench.Pass(ctx, rest); err != nil {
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
	return fillMetered(ctx, c, o, new(bench.Meter))
}

func fillMetered(ctx context.Context, c *harness.Cluster, o options, m *bench.Meter) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	left := make(chan time.Time)
	o.consumers = 0
	run, stop := bench.Start(ctx, m, o.crowd(c.Nodes, queue, left))
	defer stop()
	for range o.messages {
		select {
		case left <- time.Time{}:
		case <-run.Done():
			return context.Cause(run)
		}
	}
	return harness.Poll(run, func() error {
		if n, _ := m.Counts(); n < int64(o.messages) {
			return fmt.Errorf("%d confirmed", n)
		}
		return nil
	})
}

// drain takes everything back through one consumer.
func drain(ctx context.Context, c *harness.Cluster, o options) error {
	var m bench.Meter
	o.publishers, o.consumers = 0, 1
	began := bench.Now()
	run, stop := bench.Start(ctx, &m, o.crowd(c.Nodes, queue, nil))
	defer stop()
	err := harness.Poll(run, func() error {
		if _, n := m.Counts(); n < int64(o.messages) {
			return fmt.Errorf("%d of %d messages came back", n, o.messages)
		}
		return nil
	})
	if err != nil {
		return errors.Join(err, context.Cause(run))
	}
	took := bench.Now() - began
	fmt.Printf("first message %v after consuming began\n", (m.Figures().FirstAt - began).Round(time.Millisecond))
	fmt.Printf("drained %d messages: %.0f/s\n", o.messages, float64(o.messages)/took.Seconds())
	return nil
}
