package main

import (
	"context"
	"fmt"
	"time"

	"github.com/triagemq/triagemq/testing/bench"
	"github.com/triagemq/triagemq/testing/harness"
)

// phaseReporter prints the client latency and the nodes' resource use for each phase of a workload.
type phaseReporter struct {
	meter *bench.Meter
	nodes []*harness.Node
}

func (p *phaseReporter) measure(name string, phase func() error) error {
	peaks := make([]int64, len(p.nodes))
	sample := func() error {
		for k, n := range p.nodes {
			resident, _ := n.ResidentBytes() // 0 for a node that is not running
			peaks[k] = max(peaks[k], resident)
		}
		return nil
	}
	before := p.cpu()
	period, err := p.meter.Measure(func() error { return bench.Watch(100*time.Millisecond, sample, phase) })
	after := p.cpu()
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	st, err := p.nodes[0].Status(context.Background()) // the harness's client has a timeout
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	waits, took := period.Confirm, period.Length
	fmt.Printf("%-21s %5.1f s, %5.0f confirmed/s, publish to confirm p50 %v, p99 %v, max %v; term %d\n", name, took.Seconds(),
		float64(waits.Count)/took.Seconds(), waits.P50.Round(10*time.Microsecond), waits.P99.Round(10*time.Microsecond), waits.Worst.Round(10*time.Microsecond), st.Term)
	for k, n := range p.nodes {
		used := after[k] - before[k]
		if used < 0 {
			used = after[k] // the node was restarted
		}
		fmt.Printf("    %s: peak resident memory %d MiB, CPU time %.1f s\n", n.Name, peaks[k]>>20, used.Seconds())
	}
	return nil
}

// cpu returns the CPU time of each node's process, or 0 for a node that is not running.
func (p *phaseReporter) cpu() (used []time.Duration) {
	for _, n := range p.nodes {
		d, err := n.CPU()
		if err != nil {
			d = 0
		}
		used = append(used, d)
	}
	return used
}
