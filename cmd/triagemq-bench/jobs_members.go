package main

import (
	"context"

	"github.com/triagemq/triagemq/testing/harness"
)

// membersThroughput compares the throughput of plain jobs with that of members of a batch, at full
// load and without records. With --baseline, it also compares the plain jobs with a second cluster.
func membersThroughput(ctx context.Context, o options) error {
	return withCluster(ctx, o, func(ctx context.Context, c *harness.Cluster, o options) error {
		err := awaitLevel6(ctx, c)
		if err != nil {
			return err
		}
		plain := &jobsVariant{name: "plain", cluster: c}
		members := &jobsVariant{name: "members", cluster: c, inBatch: true}
		return compareWithBaseline(ctx, o, plain, members)
	})
}
