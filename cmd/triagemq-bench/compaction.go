package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/triagemq/triagemq/testing/bench"
	"github.com/triagemq/triagemq/testing/harness"
)

const (
	// compactedFactor is the multiple of its keys and values below which a table counts as
	// compacted. The topic also stores a header for each record and for each batch.
	compactedFactor = 2
	// compactionStallMax is how long the topic may keep its size before the benchmark gives up.
	compactionStallMax = 10 * time.Minute
)

// compaction fills a topic with updates, and then lets the cluster compact it beside a steady load
// on a queue. It compares the queue's confirms with those before and after the compaction.
func compaction(ctx context.Context, c *harness.Cluster, o options) error {
	if o.messages < 2*compactedFactor*o.keys {
		return fmt.Errorf("--messages must be at least %d times --keys", 2*compactedFactor)
	}
	if err := awaitLevel6(ctx, c); err != nil {
		return err
	}
	table, err := openTable(ctx, c, o)
	if err != nil {
		return err
	}
	defer table.Close()
	fmt.Printf("%d updates of %d keys, with values of %d bytes\n", o.messages, o.keys, o.bodyBytes)
	memory := bench.Nodes(c.Nodes).ResidentBytesMax
	fillPeak, err := bench.Peak(memory, func() error { return table.fill(ctx, o.messages) })
	if err != nil {
		return err
	}
	before, err := table.sizeBytes(ctx)
	if err != nil {
		return err
	}
	peak, err := bench.Peak(memory, func() error { return compactBesideQueue(ctx, c, o, table) })
	if err != nil {
		return err
	}
	after, err := table.sizeBytes(ctx)
	if err != nil {
		return err
	}
	const mib = 1 << 20
	live := float64(table.liveBytes())
	fmt.Printf("size: %.1f MiB before, %.1f MiB after, which is %.2f times the %.1f MiB of the live keys and values\n",
		float64(before)/mib, float64(after)/mib, float64(after)/live, live/mib)
	fmt.Printf("peak non-reclaimable memory of a node: %d MiB while filling, %d MiB while compacting\n",
		fillPeak/mib, peak/mib)
	records, err := table.verify(ctx)
	if err != nil {
		return err
	}
	fmt.Printf("all %d keys have their latest value; %d records are left\n", o.keys, records)
	return nil
}

// compactBesideQueue measures the confirms of a queue before, during and after the compaction.
func compactBesideQueue(ctx context.Context, c *harness.Cluster, o options, table *table) error {
	var m bench.Meter
	crowd := o.newCrowd(c.Nodes, queue)
	crowd.Rate = o.rate
	run, stop, err := bench.StartWarm(ctx, &m, crowd)
	if err != nil {
		return err
	}
	defer stop()
	idle := func() error { return bench.Pass(run, o.duration) }
	before, err := medianConfirms(&m, idle)
	if err != nil {
		return err
	}
	began := time.Now()
	during, err := medianConfirms(&m, func() error { return table.compact(run) })
	if err != nil {
		return err
	}
	took := time.Since(began)
	after, err := medianConfirms(&m, idle)
	if err != nil {
		return err
	}
	without := bench.Sorted(append(before, after...))
	fmt.Printf("compaction took %v, beside a queue with %d messages per second\n", took.Round(100*time.Millisecond), o.rate)
	fmt.Printf("median confirm: %v before, %v during and %v after the compaction\n",
		before.Median(), during.Median(), after.Median())
	fmt.Printf("with compaction compared with without: %.0f %%; in the slowest half second of each: %v and %v\n",
		100*during.Median().Seconds()/without.Median().Seconds(), during.Max(), without.Max())
	return nil
}

// medianConfirms returns the median confirm latency of each half second while work runs. Unlike a
// single median, they also show a short phase in which confirms are slow.
func medianConfirms(m *bench.Meter, work func() error) (bench.Distribution[time.Duration], error) {
	var medians []time.Duration
	sample := func() error {
		if confirms := m.Figures().Confirm; confirms.Count > 0 {
			medians = append(medians, confirms.P50)
		}
		m.Reset()
		return nil
	}
	m.Reset()
	if err := bench.Watch(time.Second/2, sample, work); err != nil {
		return nil, err
	}
	_ = sample() // It cannot fail.
	if len(medians) == 0 {
		return nil, errors.New("no publish was confirmed during a measurement")
	}
	return bench.Sorted(medians), nil
}
