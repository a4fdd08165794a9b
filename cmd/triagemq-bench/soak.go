package main

import (
	"context"
	"fmt"
	"time"

	"github.com/triagemq/triagemq/testing/bench"
	"github.com/triagemq/triagemq/testing/harness"
)

// soak runs fixedRate while it samples each node's resident memory, which should level off if the
// consumers keep up. It compares the mean of the middle third of the samples with that of the last
// third. The first third is the warm-up.
func soak(ctx context.Context, c *harness.Cluster, o options) error {
	var samples [][]int64 // indexed by time, then by node
	sample := func() error {
		resident, err := bench.Nodes(c.Nodes).ResidentBytes()
		if err == nil {
			samples = append(samples, resident)
		}
		return err
	}
	err := bench.Watch(max(time.Second, o.duration/30), sample, func() error { return fixedRate(ctx, c, o) })
	third := len(samples) / 3
	if third == 0 {
		return err
	}
	for k, n := range c.Nodes {
		middle, last := meanMiB(k, samples[third:2*third]), meanMiB(k, samples[2*third:])
		fmt.Printf("%s resident memory: %.0f MiB in the middle third of the run, %.0f MiB in the last third (%+.1f%%)\n",
			n.Name, middle, last, (last/middle-1)*100)
	}
	return err
}

func meanMiB(node int, samples [][]int64) (mean float64) {
	for _, sample := range samples {
		mean += float64(sample[node]) / (1 << 20) / float64(len(samples))
	}
	return mean
}
