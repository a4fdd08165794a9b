package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/testing/chaos/history"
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

func TestPartsDivideTheWorkloads(t *testing.T) {
	for _, c := range []struct {
		part string
		want []history.Kind
	}{
		{"1/1", []history.Kind{"queue", "fanout", "dead"}},
		{"1/2", []history.Kind{"queue", "dead"}},
		{"2/2", []history.Kind{"fanout"}},
		{"3/3", []history.Kind{"dead"}},
	} {
		flags := runFlags{nodes: 3, length: 1, faults: "none", workloads: "queue,fanout,dead", dir: t.TempDir()}
		if err := flags.part.set(c.part); err != nil {
			t.Fatalf("--part %s: %v", c.part, err)
		}
		cfg, err := flags.config()
		if err != nil || !slices.Equal(cfg.Workloads, c.want) {
			t.Errorf("--part %s selected %v with the error %v, want %v", c.part, cfg.Workloads, err, c.want)
		}
	}
}

func TestInvalidParts(t *testing.T) {
	for _, text := range []string{"", "1", "1/", "/2", "0/2", "3/2", "-1/2", "1/0", "1/2/3", "one/2", "1/99999999999999999999"} {
		if err := new(workloadPart).set(text); err == nil {
			t.Errorf("--part %q was accepted", text)
		}
	}
	flags := runFlags{nodes: 3, length: 1, faults: "none", workloads: "queue", dir: t.TempDir(), part: workloadPart{1, 2}}
	if _, err := flags.config(); err == nil || !strings.Contains(err.Error(), "more parts than workloads") {
		t.Errorf("two parts of one workload returned %v, want an error about the number of parts", err)
	}
}
