package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/testing/bench"
	"github.com/triagemq/triagemq/testing/harness"
)

const (
	addedFsyncDelay = 2 * time.Millisecond
	addedLinkDelay  = time.Millisecond // in each direction

	ceilingWarmUp = time.Second
	// saturatingWindow is the number of unconfirmed messages per publisher. It is so large that the
	// log limits the rate, and not the publishers.
	saturatingWindow = 2048
)

// ceilingSetups lists the values of --parts.
var ceilingSetups = []string{"fast", "disk", "link"}

// ceilingLoads lists the offered loads as percentages of the measured ceiling.
var ceilingLoads = []int{5, 25, 50, 75}

// ceiling checks the sizing rule of docs/operations/sizing.md. On each setup it measures the
// highest rate, then offers parts of it, and prints a table of what the leader's metrics predict.
func ceiling(ctx context.Context, o options) error {
	setups := strings.Split(o.parts, ",")
	for _, setup := range setups {
		if !slices.Contains(ceilingSetups, setup) {
			return fmt.Errorf("--parts %q: want fast, disk or link", setup)
		}
	}
	fmt.Println("| Setup | Load | Messages/s | Busy | Entry size | Commit | Apply | Confirm p50 | " +
		"Predicted limit | Measured limit |")
	fmt.Println("|---|---|---:|---:|---:|---:|---:|---:|---:|---:|")
	for _, setup := range setups {
		o.fsyncDelay, o.linkDelay = 0, 0
		name := "Local disk"
		switch setup {
		case "disk":
			name, o.fsyncDelay = "Slow disk", addedFsyncDelay
		case "link":
			name, o.linkDelay = "1 ms link", addedLinkDelay
		}
		err := withCluster(ctx, o, func(ctx context.Context, c *harness.Cluster, o options) error {
			return measureCeiling(ctx, c, o, name)
		})
		if err != nil {
			return fmt.Errorf("setup %s: %w", setup, err)
		}
	}
	return nil
}

// measureCeiling prints the rows of one setup.
func measureCeiling(ctx context.Context, c *harness.Cluster, o options, setup string) error {
	crowd := o.newCrowd(c.Nodes, queue)
	// Each load has its own queue, so that it does not drain the backlog of the one before.
	measure := func(name string, crowd bench.Crowd) (logPeriod, error) {
		crowd.Queues = []string{queue + "-" + name}
		if err := harness.Declare(c.Nodes[0], crowd.Queues[0], nil); err != nil {
			return logPeriod{}, err
		}
		return measureLog(ctx, c, crowd, o.duration)
	}
	full, err := measure("full", crowd)
	if err != nil {
		return err
	}
	highest := full.rate()
	full.printRow(setup, "full", highest)
	for _, percent := range ceilingLoads {
		crowd.Rate = max(int(highest)*percent/100, 1)
		p, err := measure(fmt.Sprint(percent), crowd)
		if err != nil {
			return err
		}
		p.printRow(setup, fmt.Sprint(percent, "%"), highest)
	}
	crowd.Rate, crowd.Publishers, crowd.Load.Window = 0, 1, 1
	waiting, err := measure("waiting", crowd)
	if err != nil {
		return err
	}
	waiting.printRow(setup, "one at a time", highest)
	return nil
}

// logPeriod holds what the clients and the leader measured during one load.
type logPeriod struct {
	bench.Period
	log logMetrics
}

func measureLog(ctx context.Context, c *harness.Cluster, crowd bench.Crowd, d time.Duration) (p logPeriod, err error) {
	leader, err := c.AwaitLeader(ctx)
	if err != nil {
		return p, err
	}
	var m bench.Meter
	run, stop := bench.Start(ctx, &m, crowd)
	defer stop()
	if err := bench.Pass(run, ceilingWarmUp); err != nil {
		return p, err
	}
	before, err := readLogMetrics(run, leader)
	if err != nil {
		return p, err
	}
	p.Period, err = m.Measure(func() error {
		if err := bench.Pass(run, d); err != nil {
			return err
		}
		after, err := readLogMetrics(run, leader)
		p.log = after.since(before)
		return err
	})
	if err == nil && (p.log.term != 0 || p.log.entries == 0) {
		err = errors.New("the leader changed or committed nothing during the measurement")
	}
	return p, err
}

func (p *logPeriod) rate() float64 { return p.PerSecond(p.Confirmed) }

func (p *logPeriod) printRow(setup, load string, highest float64) {
	busy := min(p.log.busySeconds/p.Length.Seconds(), 1)
	predicted := p.rate() / math.Sqrt(busy)
	fmt.Printf("| %s | %s | %.0f | %.0f%% | %.0f KiB | %.1f ms | %.2f ms | %.1f ms | %.0f | %.0f |\n",
		setup, load, p.rate(), 100*busy, p.log.bytes/p.log.entries/1024,
		1000*p.log.commitSeconds/p.log.entries, 1000*p.log.applySeconds/p.log.entries,
		p.Confirm.P50.Seconds()*1000, predicted, highest)
}
