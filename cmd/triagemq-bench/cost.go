package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/triagemq/triagemq/testing/bench"
	"github.com/triagemq/triagemq/testing/harness"
)

// costLoad is one of the loads for which the cost workload counts events.
type costLoad struct {
	name                  string
	clients, window, rate int // there are as many consumers as publishers
}

var costLoads = []costLoad{
	{name: "One publisher that waits", clients: 1, window: 1},
	{name: "1,000 per second", clients: 1, window: 256, rate: 1000},
	{name: "Full load", clients: 4, window: 256},
}

// eventCount is how often something happened in the nodes during a period.
type eventCount struct {
	name              string
	count             int64
	entries, messages int64 // of the same period
}

// cost counts what the nodes do for each log entry and for each message. Unlike times, these counts
// hardly depend on other work on the machine.
func cost(ctx context.Context, c *harness.Cluster, o options) error {
	leader, err := c.AwaitLeader(ctx)
	if err != nil {
		return err
	}
	countsCalls := true
	_, err = countSystemCalls(ctx, c, 0)
	if err != nil {
		fmt.Fprintln(os.Stderr, "System calls are not counted, which needs perf and usually root:", err)
		countsCalls = false
	}
	nodes := append(c.Others(leader), leader) // most clients of a cluster use a follower
	var columns [][]eventCount
	for k, load := range costLoads {
		name := fmt.Sprint("cost-", k)
		err := harness.Declare(leader, name, nil)
		if err != nil {
			return err
		}
		crowd := o.newCrowd(nodes, name)
		crowd.Publishers, crowd.Consumers, crowd.Load.Window = load.clients, load.clients, load.window
		crowd.Rate = load.rate
		counts, err := countEvents(ctx, c, o, crowd, countsCalls)
		if err != nil {
			return err
		}
		columns = append(columns, counts)
	}
	fmt.Print(costTable(columns))
	return nil
}

// countEvents measures one period of load. If countsCalls is set, it counts system calls in a
// second period, because that slows the nodes down and would change the other counts.
func countEvents(ctx context.Context, c *harness.Cluster, o options, crowd bench.Crowd, countsCalls bool,
) (counts []eventCount, err error) {
	var m bench.Meter
	run, stop, err := bench.StartWarm(ctx, &m, crowd)
	if err != nil {
		return nil, err
	}
	defer stop()
	measure := func(work func() error) (p bench.Period, used usage, err error) {
		p, err = m.Measure(func() (err error) {
			used, err = usageDuring(run, c, work)
			return err
		})
		return p, used, err
	}
	before, err := allocations(run, c)
	if err != nil {
		return nil, err
	}
	p, used, err := measure(func() error { return bench.Pass(run, o.duration) })
	after, afterErr := allocations(run, c)
	if err != nil || afterErr != nil {
		return nil, cmp.Or(err, afterErr)
	}
	counts = []eventCount{
		{"Messages", p.Confirmed, used.entries, p.Confirmed},
		{"Context switches", used.switches, used.entries, p.Confirmed},
		{"Allocations", after - before, used.entries, p.Confirmed},
	}
	if !countsCalls {
		return counts, nil
	}
	var calls []int64
	p, used, err = measure(func() (err error) {
		calls, err = countSystemCalls(run, c, o.duration)
		return err
	})
	for k, count := range calls {
		// The period also includes the time that perf takes to start and to stop.
		scaled := float64(count) * p.Length.Seconds() / o.duration.Seconds()
		counts = append(counts, eventCount{systemCalls[k].name, int64(scaled), used.entries, p.Confirmed})
	}
	return counts, err
}

// costTable returns a Markdown table with a column for each of costLoads.
func costTable(columns [][]eventCount) string {
	var b strings.Builder
	b.WriteString("| Per log entry / per message |")
	for _, load := range costLoads {
		fmt.Fprintf(&b, " %s |", load.name)
	}
	b.WriteString("\n|---|" + strings.Repeat("---:|", len(costLoads)) + "\n")
	for row, first := range columns[0] {
		fmt.Fprintf(&b, "| %s |", first.name)
		for _, column := range columns {
			e := column[row]
			fmt.Fprintf(&b, " %s / %s |", quotient(e.count, e.entries), quotient(e.count, e.messages))
		}
		b.WriteString("\n")
	}
	return b.String()
}

// quotient formats a divided by b with at least two significant digits.
func quotient(a, b int64) string {
	q := float64(a) / float64(max(b, 1))
	if q >= 9.95 {
		return fmt.Sprintf("%.0f", q)
	}
	return fmt.Sprintf("%#.2g", q)
}
