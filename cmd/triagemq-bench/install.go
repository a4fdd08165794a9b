package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/triagemq/triagemq/testing/bench"
	"github.com/triagemq/triagemq/testing/harness"
)

// steadyQueue has the load that goes on while the backlog is sent.
const steadyQueue = "bench-steady"

// install fills the queue, runs a steady load through another one, and has a follower come back with an empty folder: it is sent the whole state. The load is on
// the other two nodes. The phase without the follower is there for comparison: a confirm waits for both nodes that are left, during the install too.
func install(ctx context.Context, c *harness.Cluster, o options) error {
	if err := fill(ctx, c, o); err != nil {
		return err
	}
	if err := harness.Declare(c.Nodes[0], steadyQueue, nil); err != nil {
		return err
	}
	leader, err := c.AwaitLeader(ctx)
	if err != nil {
		return err
	}
	followers := c.Others(leader)
	newcomer, staying := followers[0], []*harness.Node{leader, followers[1]}
	before, err := leader.Status(ctx)
	if err != nil {
		return err
	}

	var m bench.Meter
	paced, cancel := context.WithCancel(ctx)
	defer cancel()
	run, stop, err := bench.StartWarm(paced, &m, o.crowd(staying, steadyQueue, bench.Turns(paced, o.rate)))
	if err != nil {
		return err
	}
	defer stop()
	p := phases{meter: &m, nodes: []*harness.Node{leader, followers[1], newcomer}}
	fmt.Printf("%d messages of %d bytes; %s leads, %s comes back empty; %d messages a second through another queue\n", o.messages, o.bodyBytes, leader.Name, newcomer.Name, o.rate)
	if err := p.measure("all nodes", func() error { return bench.Pass(run, o.duration) }); err != nil {
		return err
	}
	if err := p.measure("backup of the leader", func() error { return backup(run, leader) }); err != nil {
		return err
	}
	newcomer.Kill()
	if err := p.measure("without the follower", func() error { return bench.Pass(run, o.duration) }); err != nil {
		return err
	}
	if err := os.RemoveAll(newcomer.DataDir); err != nil {
		return err
	}
	syscall.Sync() // the disk is done with the removal
	err = p.measure("install", func() error {
		if err := newcomer.Start(); err != nil {
			return err
		}
		return errors.Join(c.AwaitReady(run, newcomer), context.Cause(run))
	})
	if err != nil {
		return err
	}
	if err := p.measure("after it", func() error { return bench.Pass(run, o.duration) }); err != nil {
		return err
	}
	after, err := leader.Status(ctx)
	if err == nil && after.Term != before.Term {
		err = fmt.Errorf("an election disturbed the clients: term %d became %d", before.Term, after.Term)
	}
	if err != nil {
		return err
	}
	newcomer.Kill()
	return p.measure("a copy of its files", func() error { return copyBacklog(newcomer.DataDir) }) // last: it holds up the disk
}

// copyBacklog copies the data files of a stopped node to the same disk, as dd with conv=fsync would: what an install is compared with.
func copyBacklog(dataDir string) error {
	paths, err := filepath.Glob(filepath.Join(dataDir, "snapshots", "*[0-9]", "data-*"))
	if err != nil {
		return err
	}
	to, err := os.Create(filepath.Join(dataDir, "copy"))
	if err != nil {
		return err
	}
	defer to.Close()
	copied, buffer := map[string]bool{}, make([]byte, 1<<20)
	for _, path := range paths {
		if copied[filepath.Base(path)] { // snapshots share files
			continue
		}
		copied[filepath.Base(path)] = true
		from, err := os.Open(path)
		if err != nil {
			return err
		}
		_, err = io.CopyBuffer(struct{ io.Writer }{to}, struct{ io.Reader }{from}, buffer) // or a file system may share the blocks
		if err := errors.Join(err, from.Close()); err != nil {
			return err
		}
	}
	return to.Sync()
}

// backup has a node take a snapshot and send it here.
func backup(ctx context.Context, n *harness.Node) error {
	return download(ctx, n, "/api/backup", io.Discard)
}

// phases prints what clients see and what nodes take, phase by phase.
type phases struct {
	meter *bench.Meter
	nodes []*harness.Node
}

func (p *phases) measure(name string, phase func() error) error {
	p.meter.Reset()
	watch, cancel := context.WithCancel(context.Background())
	var watching sync.WaitGroup
	peaks := make([]int64, len(p.nodes))
	watching.Go(func() { p.watchPeaks(watch, peaks) })
	before := p.cpu()
	began := time.Now()
	err := phase()
	took := time.Since(began)
	after := p.cpu()
	cancel()
	watching.Wait()
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	st, err := p.nodes[0].Status(context.Background()) // bounded by the harness's client
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	waits := p.meter.Figures().Confirm
	fmt.Printf("%-21s %5.1f s, %5.0f confirmed/s, publish to confirm p50 %v, p99 %v, worst %v; term %d\n", name, took.Seconds(),
		float64(waits.Count)/took.Seconds(), waits.P50.Round(10*time.Microsecond), waits.P99.Round(10*time.Microsecond), waits.Worst.Round(10*time.Microsecond), st.Term)
	for k, n := range p.nodes {
		used := after[k] - before[k]
		if used < 0 {
			used = after[k] // another process
		}
		fmt.Printf("    %s: resident %d MiB at most, CPU %.1f s\n", n.Name, peaks[k]>>20, used.Seconds())
	}
	return nil
}

// cpu is what the nodes' processes have used; nothing where none runs.
func (p *phases) cpu() (used []time.Duration) {
	for _, n := range p.nodes {
		d, err := n.CPU()
		if err != nil {
			d = 0
		}
		used = append(used, d)
	}
	return used
}

// watchPeaks notes the largest resident set of each node; one that does not run has none.
func (p *phases) watchPeaks(ctx context.Context, peaks []int64) {
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for {
		for k, n := range p.nodes {
			if b, err := n.ResidentBytes(); err == nil {
				peaks[k] = max(peaks[k], b)
			}
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}
