package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"

	"github.com/triagemq/triagemq/testing/bench"
	"github.com/triagemq/triagemq/testing/harness"
)

// install measures a snapshot install under load. It fills the queue, runs a steady load through
// another queue, and restarts a follower with an empty data directory. The clients use the other
// two nodes.
//
// The phase without the follower is the baseline. In that phase, as during the install, every
// confirm has to wait for both remaining nodes.
func install(ctx context.Context, c *harness.Cluster, o options) error {
	leader, err := prepareBacklog(ctx, c, o)
	if err != nil {
		return err
	}
	followers := c.Others(leader)
	replaced, staying := followers[0], []*harness.Node{leader, followers[1]}
	before, err := leader.Status(ctx)
	if err != nil {
		return err
	}

	var m bench.Meter
	run, stop, err := bench.StartWarm(ctx, &m, o.steadyCrowd(staying))
	if err != nil {
		return err
	}
	defer stop()
	p := phaseReporter{meter: &m, nodes: []*harness.Node{leader, followers[1], replaced}}
	fmt.Printf("%d messages of %d bytes; %s is the leader, %s restarts with an empty data directory; %d messages per second through another queue\n", o.messages, o.bodyBytes, leader.Name, replaced.Name, o.rate)
	if err := p.measure("all nodes", func() error { return bench.Pass(run, o.duration) }); err != nil {
		return err
	}
	if err := p.measure("backup of the leader", func() error { return backup(run, leader) }); err != nil {
		return err
	}
	replaced.Kill()
	if err := p.measure("without the follower", func() error { return bench.Pass(run, o.duration) }); err != nil {
		return err
	}
	if err := os.RemoveAll(replaced.DataDir); err != nil {
		return err
	}
	syscall.Sync() // keep the removal's disk writes out of the measurement
	err = p.measure("snapshot install", func() error {
		if err := replaced.Start(); err != nil {
			return err
		}
		return errors.Join(c.AwaitReady(run, replaced), context.Cause(run))
	})
	if err != nil {
		return err
	}
	if err := p.measure("after the install", func() error { return bench.Pass(run, o.duration) }); err != nil {
		return err
	}
	after, err := leader.Status(ctx)
	if err == nil && after.Term != before.Term {
		err = fmt.Errorf("an unexpected election took place: the term changed from %d to %d", before.Term, after.Term)
	}
	if err != nil {
		return err
	}
	replaced.Kill()
	// The copy comes last, because it saturates the disk.
	return p.measure("plain file copy", func() error { return copyBacklog(replaced.DataDir) })
}

// copyBacklog copies the data files of a stopped node to the same disk and syncs the copy, like dd
// with conv=fsync. It is the baseline for the duration of an install.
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
		// Hide the file types from io.CopyBuffer, or the file system might share blocks instead of
		// copying.
		_, err = io.CopyBuffer(struct{ io.Writer }{to}, struct{ io.Reader }{from}, buffer)
		if err := errors.Join(err, from.Close()); err != nil {
			return err
		}
	}
	return to.Sync()
}

// backup downloads a backup from a node and discards it.
func backup(ctx context.Context, n *harness.Node) error {
	return download(ctx, n, "/api/backup", io.Discard)
}
