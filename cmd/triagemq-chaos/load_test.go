package main

import (
	"testing"

	"github.com/triagemq/triagemq/testing/chaos/workload"
)

func TestDefaultRate(t *testing.T) {
	for _, c := range []struct{ cpus, nodes, workloads, want int }{
		{2, 3, 24, 15},
		{8, 3, 24, 60},
		{8, 6, 24, 30},
		{2, 6, 24, defaultRateMin},
		{2, 3, 2, workload.FullRate},
		{64, 3, 24, workload.FullRate},
	} {
		if got := defaultRate(c.cpus, c.nodes, c.workloads); got != c.want {
			t.Errorf("defaultRate(%d, %d, %d) = %d, want %d", c.cpus, c.nodes, c.workloads, got, c.want)
		}
	}
}

// TestSizeLoad checks the cases in which the size of this machine does not matter.
func TestSizeLoad(t *testing.T) {
	const manyWorkloads = 1 << 20
	for name, c := range map[string]struct {
		flags runFlags
		want  int
	}{
		"an explicit rate": {runFlags{nodes: 3, rate: 400, hasRate: true}, 400},
		"a remote cluster": {runFlags{nodes: 3, url: "http://127.0.0.1:1"}, workload.FullRate},
		"a local cluster":  {runFlags{nodes: 3}, defaultRateMin},
	} {
		c.flags.sizeLoad(manyWorkloads)
		if c.flags.rate != c.want {
			t.Errorf("rate for %s = %d, want %d", name, c.flags.rate, c.want)
		}
	}
}
