package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/triagemq/triagemq/testing/bench"
	"github.com/triagemq/triagemq/testing/harness"
)

// triageMQ is this project's, as it was built.
type triageMQ struct{ binary string }

func (triageMQ) name() string                  { return "TriageMQ" }
func (triageMQ) install(context.Context) error { return nil }

func (b triageMQ) open(ctx context.Context, dir string) (cluster, error) {
	c, err := harness.Open(harness.Config{Binary: b.binary, Dir: dir, Nodes: 3, Args: []string{"--log-level", "warn"}})
	if err != nil {
		return nil, err
	}
	if err := c.AwaitReady(ctx); err != nil {
		c.Close()
		return nil, err
	}
	return triageMQNodes{c}, nil
}

type triageMQNodes struct{ *harness.Cluster }

func (c triageMQNodes) declare(_ context.Context, queues []string) error {
	for _, q := range queues {
		if err := harness.Declare(c.Nodes[0], q, nil); err != nil {
			return fmt.Errorf("%s: %w", q, err)
		}
	}
	return nil
}

func (c triageMQNodes) urls() (all []string) {
	for _, n := range c.Nodes {
		all = append(all, n.URL())
	}
	return all
}

func (triageMQNodes) client() bench.Client { return bench.AMQP091{} }

func (c triageMQNodes) used() (total time.Duration, err error) {
	for _, n := range c.Nodes {
		d, err := n.CPU()
		if err != nil {
			return 0, err
		}
		total += d
	}
	return total, nil
}

func (c triageMQNodes) resident() (most int64, err error) {
	for _, n := range c.Nodes {
		b, err := n.ResidentBytes()
		if err != nil {
			return 0, err
		}
		most = max(most, b)
	}
	return most, nil
}

func (c triageMQNodes) stop(ctx context.Context) error { return c.Terminate(ctx) }

func (c triageMQNodes) start(context.Context) (err error) {
	for _, n := range c.Nodes {
		err = errors.Join(err, n.Start())
	}
	return err
}

func (c triageMQNodes) close() { c.Cluster.Close() }
