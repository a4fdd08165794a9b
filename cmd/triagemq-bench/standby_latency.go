package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/triagemq/triagemq/testing/bench"
	"github.com/triagemq/triagemq/testing/harness"
)

// Each condition and load is measured briefly and often, so that a drift of the machine's speed
// affects all of them alike.
const (
	latencyWarmUp = 300 * time.Millisecond
	latencyPeriod = 2 * time.Second
)

// standbyCondition is a state of the standby or its link.
type standbyCondition struct {
	name       string
	begin, end func() error
}

// conditions returns the conditions to compare. The first is the baseline.
func (s *sites) conditions(ctx context.Context) []standbyCondition {
	node := s.Nodes[len(s.Nodes)-1]
	nothing := func() error { return nil }
	delay := func() error { return s.delay(ctx) }
	pause := func() error {
		node.Pause()
		return nil
	}
	resume := func() error {
		node.Resume()
		return nil
	}
	return []standbyCondition{
		{"Local and healthy", nothing, nothing},
		{fmt.Sprintf("Round trip of %d ms", standbyRoundTrip.Milliseconds()), delay, s.link.Undelay},
		{"Frozen", pause, resume},
		{"Disk alarm", func() error { return s.setDiskAlarm(ctx, true) }, func() error { return s.setDiskAlarm(ctx, false) }},
	}
}

// setDiskAlarm restarts the standby with or without a limit that no disk meets.
func (s *sites) setDiskAlarm(ctx context.Context, on bool) error {
	ctx, cancel := context.WithTimeout(ctx, standbyPatience)
	defer cancel()
	node, settings := s.Nodes[len(s.Nodes)-1], ""
	if on {
		settings = `disk-free-low = "1000TiB"`
	}
	if err := os.WriteFile(s.standbyConfig, []byte(settings), 0o600); err != nil {
		return err
	}
	if err := s.restart(ctx, node); err != nil {
		return err
	}
	return harness.Poll(ctx, func() error {
		members, err := fetchMembers(ctx, s.Nodes[0])
		hasAlarm := slices.ContainsFunc(members, func(m memberStatus) bool { return len(m.Alarms) > 0 })
		if err == nil && hasAlarm != on {
			return errors.New("the standby's disk alarm has not changed")
		}
		return err
	})
}

// latencyLoad is a size of messages, with their total rate per second.
type latencyLoad struct{ bodyBytes, rate int }

// latencyCell identifies the measurements of one condition under one load.
type latencyCell struct {
	condition string
	load      latencyLoad
}

// standbyLatency compares the active site's confirm latency under each condition of the standby.
func standbyLatency(ctx context.Context, s *sites, o options) error {
	conditions := s.conditions(ctx)
	// The large messages are sent ahead of the log, which must not wait for the standby.
	loads := []latencyLoad{{o.bodyBytes, 1000}, {600_000, 15}}
	results := map[latencyCell][]bench.Latency{}
	for round := range o.rounds {
		for i := range conditions {
			condition := conditions[(round+i)%len(conditions)]
			if err := condition.begin(); err != nil {
				return err
			}
			for _, load := range loads {
				latency, err := measureConfirms(ctx, s, o, load)
				if err != nil {
					return fmt.Errorf("%s: %w", condition.name, err)
				}
				cell := latencyCell{condition.name, load}
				results[cell] = append(results[cell], latency)
			}
			if err := condition.end(); err != nil {
				return err
			}
			if err := s.awaitSites(ctx, harness.East); err != nil {
				return err
			}
		}
	}
	for _, load := range loads {
		fmt.Printf("\nConfirm latency at %d messages of %d bytes per second (medians of %d rounds)\n\n",
			load.rate, load.bodyBytes, o.rounds)
		printLatencies(conditions, load, results)
	}
	return nil
}

func measureConfirms(ctx context.Context, s *sites, o options, load latencyLoad) (bench.Latency, error) {
	o.bodyBytes = load.bodyBytes
	crowd := o.newCrowd(s.Site(harness.East), queue)
	crowd.Rate = load.rate
	p, err := bench.Run(ctx, new(bench.Meter), crowd, latencyWarmUp, latencyPeriod)
	if err == nil && p.Confirm.Count == 0 {
		err = errors.New("no message was confirmed")
	}
	return p.Confirm, err
}

func printLatencies(conditions []standbyCondition, load latencyLoad, results map[latencyCell][]bench.Latency) {
	fmt.Println("| Standby | p50 | Change | p99 | Change | Range of p50 |")
	fmt.Println("|---|---:|---:|---:|---:|---:|")
	baseP50, baseP99 := latencyMillis(results[latencyCell{conditions[0].name, load}])
	change := func(value, base bench.Distribution[float64]) float64 { return 100 * (value.Median()/base.Median() - 1) }
	for _, condition := range conditions {
		p50, p99 := latencyMillis(results[latencyCell{condition.name, load}])
		fmt.Printf("| %s | %.2f ms | %+.0f %% | %.2f ms | %+.0f %% | %.2f to %.2f ms |\n",
			condition.name, p50.Median(), change(p50, baseP50), p99.Median(), change(p99, baseP99), p50.Min(), p50.Max())
	}
}

// latencyMillis returns the distributions of the rounds' percentiles.
func latencyMillis(rounds []bench.Latency) (p50, p99 bench.Distribution[float64]) {
	for _, l := range rounds {
		p50, p99 = append(p50, 1000*l.P50.Seconds()), append(p99, 1000*l.P99.Seconds())
	}
	return bench.Sorted(p50), bench.Sorted(p99)
}
