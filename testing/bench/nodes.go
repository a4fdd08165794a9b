package bench

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

// Open starts a TriageMQ cluster, and returns when all its nodes are ready.
func Open(ctx context.Context, cfg harness.Config) (*harness.Cluster, error) {
	c, err := harness.Open(cfg)
	if err != nil {
		return nil, err
	}
	if err := c.AwaitReady(ctx); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// Nodes is a list of TriageMQ nodes that a benchmark measures.
type Nodes []*harness.Node

// URLs returns the AMQP URL of each node.
func (all Nodes) URLs() (urls []string) {
	for _, n := range all {
		urls = append(urls, n.URL())
	}
	return urls
}

// Start starts the stopped nodes again. It does not wait until they are ready.
func (all Nodes) Start() (err error) {
	for _, n := range all {
		err = errors.Join(err, n.Start())
	}
	return err
}

// CPU returns the CPU time that all nodes together have used so far.
func (all Nodes) CPU() (total time.Duration, err error) {
	for _, n := range all {
		used, err := n.CPU()
		if err != nil {
			return 0, err
		}
		total += used
	}
	return total, nil
}

// ResidentBytes returns the unreclaimable memory of each node.
func (all Nodes) ResidentBytes() (each []int64, err error) {
	for _, n := range all {
		resident, err := n.ResidentBytes()
		if err != nil {
			return nil, err
		}
		each = append(each, resident)
	}
	return each, nil
}

// ResidentBytesMax returns the unreclaimable memory of the largest node.
func (all Nodes) ResidentBytesMax() (int64, error) {
	each, err := all.ResidentBytes()
	if err != nil {
		return 0, err
	}
	return slices.Max(each), nil
}
