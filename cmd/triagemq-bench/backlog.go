package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"time"

	"github.com/triagemq/triagemq/testing/bench"
	"github.com/triagemq/triagemq/testing/harness"
)

// backlog fills the queue, reports memory use, restarts all nodes and drains the queue.
func backlog(ctx context.Context, c *harness.Cluster, o options) error {
	nodes := bench.Nodes(c.Nodes)
	empty, err := nodes.ResidentBytes()
	if err != nil {
		return err
	}
	var m bench.Meter
	p := phaseReporter{meter: &m, nodes: c.Nodes}
	fmt.Printf("%d messages of %d bytes\n", o.messages, o.bodyBytes)
	fill := func() error { return bench.Fill(ctx, &m, o.newCrowd(nodes, queue), o.messages) }
	if err := p.measure("fill", fill); err != nil {
		return err
	}
	if err := bench.Pass(ctx, bench.Rest); err != nil {
		return err
	}
	full, err := nodes.ResidentBytes()
	if err != nil {
		return err
	}
	for i, n := range c.Nodes {
		fmt.Printf("%s: %d MiB of non-reclaimable memory, %.0f bytes per message\n", n.Name, full[i]>>20, float64(full[i]-empty[i])/float64(o.messages))
	}
	stop, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := c.Terminate(stop); err != nil {
		return err
	}
	began := time.Now()
	if err := nodes.Start(); err != nil {
		return err
	}
	if err := c.AwaitReady(stop); err != nil {
		return err
	}
	fmt.Printf("all nodes were ready %.1f s after the restart\n", time.Since(began).Seconds())
	if err := drain(ctx, c, o); err != nil {
		return err
	}
	return reportSnapshots(c)
}

// drain consumes all messages with one consumer, and prints the rate.
func drain(ctx context.Context, c *harness.Cluster, o options) error {
	var m bench.Meter
	o.consumers = 1
	began := bench.Now()
	if err := bench.Drain(ctx, &m, o.newCrowd(c.Nodes, queue), o.messages); err != nil {
		return err
	}
	took := bench.Now() - began
	fmt.Printf("the first message arrived %v after the consumer started\n", (m.Figures().FirstAt - began).Round(time.Millisecond))
	fmt.Printf("drained %d messages: %.0f/s\n", o.messages, float64(o.messages)/took.Seconds())
	return nil
}

// snapshotLogLine matches the debug line that a node logs after each snapshot.
var snapshotLogLine = regexp.MustCompile(`took a snapshot: seconds=(\S+) apply_paused_seconds=(\S+)`)

// reportSnapshots prints the number and the cost of the snapshots in the nodes' logs.
func reportSnapshots(c *harness.Cluster) error {
	count := 0
	var longest, pause float64
	for _, n := range c.Nodes {
		f, err := os.Open(n.LogFile())
		if err != nil {
			return err
		}
		lines := bufio.NewScanner(f)
		for lines.Scan() {
			m := snapshotLogLine.FindStringSubmatch(lines.Text())
			if m == nil {
				continue
			}
			took, err1 := strconv.ParseFloat(m[1], 64)
			paused, err2 := strconv.ParseFloat(m[2], 64)
			if err1 != nil || err2 != nil {
				continue
			}
			count, longest, pause = count+1, max(longest, took), max(pause, paused)
		}
		f.Close()
		if err := lines.Err(); err != nil {
			return err
		}
	}
	seconds := func(s float64) time.Duration {
		return time.Duration(s * float64(time.Second)).Round(10 * time.Microsecond)
	}
	fmt.Printf("%d snapshots across all nodes: the longest took %v, and the longest pause in applying entries was %v\n", count, seconds(longest), seconds(pause))
	return nil
}
