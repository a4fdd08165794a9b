package main

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/triagemq/triagemq/testing/bench"
	"github.com/triagemq/triagemq/testing/harness"
)

// jobsVariant is one of the setups that compareVariants compares.
type jobsVariant struct {
	name    string
	cluster *harness.Cluster
	// hasRecords is false if the setting for records is left alone. The binary that --baseline
	// names may not support records.
	hasRecords, keeps bool
	inBatch           bool // the jobs of each round are the members of one batch
	untyped           bool // the jobs have no type

	perSecond, micros []float64 // of each round
}

// recordsThroughput compares the throughput at full load with and without records. With --baseline,
// it also compares a second cluster, which is idle while the first is measured.
func recordsThroughput(ctx context.Context, o options) error {
	return withCluster(ctx, o, func(ctx context.Context, c *harness.Cluster, o options) error {
		off := &jobsVariant{name: "records-off", cluster: c, hasRecords: true}
		on := &jobsVariant{name: "records-on", cluster: c, hasRecords: true, keeps: true}
		return compareWithBaseline(ctx, o, off, on)
	})
}

// typesThroughput compares the throughput of jobs without a type with that of jobs that have one,
// at full load and without records.
func typesThroughput(ctx context.Context, o options) error {
	return withCluster(ctx, o, func(ctx context.Context, c *harness.Cluster, o options) error {
		untyped := &jobsVariant{name: "untyped", cluster: c, untyped: true}
		typed := &jobsVariant{name: "typed", cluster: c}
		return compareVariants(ctx, o, untyped, typed)
	})
}

// compareWithBaseline compares two variants. If --baseline is set, it also compares the first
// variant with that binary.
func compareWithBaseline(ctx context.Context, o options, first, second *jobsVariant) error {
	if o.baseline == "" {
		return compareVariants(ctx, o, first, second)
	}
	o.binary = o.baseline
	return withCluster(ctx, o, func(ctx context.Context, other *harness.Cluster, o options) error {
		return compareVariants(ctx, o, &jobsVariant{name: "baseline", cluster: other}, first, second)
	})
}

// compareVariants measures each variant once per round, and compares it with the one before it. The
// order is reversed in every other round, so that a drift of the machine favors none.
func compareVariants(ctx context.Context, o options, variants ...*jobsVariant) error {
	fmt.Printf("jobs of %d bytes at full load, with the client %s\n", o.bodyBytes, o.client)
	for round := range o.rounds {
		for i := range variants {
			if round%2 == 1 {
				i = len(variants) - 1 - i
			}
			err := variants[i].measure(ctx, o, round)
			if err != nil {
				return err
			}
		}
	}
	for i, v := range variants[1:] {
		base := variants[i]
		fmt.Printf("%s compared with %s: throughput %s, CPU per message %s\n",
			v.name, base.name, describeRatios(v.perSecond, base.perSecond), describeRatios(v.micros, base.micros))
	}
	return nil
}

// measure runs the load on a new queue. It counts acknowledged jobs, because only they get records.
func (v *jobsVariant) measure(ctx context.Context, o options, round int) error {
	n, name := v.cluster.Nodes[0], fmt.Sprint(v.name, "-", round)
	if v.hasRecords {
		err := keepJobs(ctx, n, v.keeps)
		if err != nil {
			return err
		}
	}
	err := harness.Declare(n, name, nil)
	if err != nil {
		return err
	}
	if o.profiles != "" {
		o.profiles = filepath.Join(o.profiles, name)
	}
	crowd := o.newCrowd(v.cluster.Nodes, name)
	crowd.Load.Untyped = v.untyped
	if v.inBatch {
		crowd.Load.Batch = name
	}
	p, _, err := measureCost(ctx, v.cluster, o, crowd)
	if err != nil {
		return err
	}
	perSecond, micros := p.PerSecond(p.Acked), bench.MicrosEach(p.CPU, p.Acked)
	v.perSecond, v.micros = append(v.perSecond, perSecond), append(v.micros, micros)
	fmt.Printf("%s: confirmed %.0f/s, acknowledged %.0f/s, CPU per message on all three nodes %.1f µs\n",
		name, p.PerSecond(p.Confirmed), perSecond, micros)
	if v.keeps {
		_, err = readJobRecords(ctx, n)
		if err != nil {
			return err
		}
	}
	return harness.DeleteQueue(n, name)
}

// describeRatios summarizes each value as a percentage of the base of the same round.
func describeRatios(values, bases []float64) string {
	percents := make([]float64, len(values))
	for i := range values {
		percents[i] = 100 * values[i] / bases[i]
	}
	r := bench.Sorted(percents)
	return fmt.Sprintf("%.0f %% (median; from %.0f to %.0f %%)", r.Median(), r.Min(), r.Max())
}
