package main

import (
	"context"
	"fmt"
	"time"

	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/testing/bench"
	"github.com/triagemq/triagemq/testing/harness"
)

// transactionLength is the default commit interval of Kafka Streams in its exactly-once mode.
const transactionLength = 100 * time.Millisecond

// producerVariant is one of the kinds of producers that transactions compares.
type producerVariant struct {
	name              string
	client            bench.Kafka
	perSecond, micros []float64 // of each round
}

// transactions compares transactional producers of both protocols with idempotent ones, at full
// load. The order is reversed in every other round, so that a drift of the machine favors none.
func transactions(ctx context.Context, c *harness.Cluster, o options) error {
	variants := []*producerVariant{
		{name: "old-protocol", client: bench.Kafka{Transaction: transactionLength, OldProtocol: true}},
		{name: "idempotent"},
		{name: "kip-890", client: bench.Kafka{Transaction: transactionLength}},
	}
	if err := awaitLevel6(ctx, c); err != nil {
		return err
	}
	fmt.Printf("%d producers, records of %d bytes, transactions of %v\n", o.publishers, o.bodyBytes, transactionLength)
	for round := range o.rounds {
		for i := range variants {
			if round%2 == 1 {
				i = len(variants) - 1 - i
			}
			v := variants[i]
			p, err := produce(ctx, c, o, fmt.Sprint(v.name, "-", round), v.client)
			if err != nil {
				return err
			}
			v.perSecond = append(v.perSecond, p.PerSecond(p.Confirmed))
			v.micros = append(v.micros, bench.MicrosEach(p.CPU, p.Confirmed))
		}
	}
	base := variants[1]
	for _, v := range []*producerVariant{variants[0], variants[2]} {
		fmt.Printf("%s compared with %s: throughput %s, CPU per record %s\n",
			v.name, base.name, describeRatios(v.perSecond, base.perSecond), describeRatios(v.micros, base.micros))
	}
	return nil
}

// awaitLevel6 waits until all nodes offer batches, transactions and compaction. A new cluster
// raises its feature level shortly after it has started.
func awaitLevel6(ctx context.Context, c *harness.Cluster) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	return harness.Poll(ctx, func() error {
		for _, n := range c.Nodes {
			status, err := n.Status(ctx)
			if err != nil {
				return err
			}
			if status.FeatureLevel < feature.Level6 {
				return fmt.Errorf("%s is at feature level %d, but the workload needs level 6", n.Name, status.FeatureLevel)
			}
		}
		return nil
	})
}
