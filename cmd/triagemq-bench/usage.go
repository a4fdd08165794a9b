package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

// usage holds the resources that a load uses, apart from the nodes' CPU time.
type usage struct {
	client   time.Duration // CPU time of this process
	switches int64         // context switches in the nodes
	entries  int64         // log entries
}

// usageDuring returns the resources that are used while work runs.
func usageDuring(ctx context.Context, c *harness.Cluster, work func() error) (usage, error) {
	before, err := readUsage(ctx, c)
	if err != nil {
		return usage{}, err
	}
	if err := work(); err != nil {
		return usage{}, err
	}
	after, err := readUsage(ctx, c)
	return usage{after.client - before.client, after.switches - before.switches, after.entries - before.entries}, err
}

// readUsage returns the totals so far.
func readUsage(ctx context.Context, c *harness.Cluster) (u usage, err error) {
	for _, n := range c.Nodes {
		u.switches += contextSwitches(n.PID())
	}
	var r syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &r); err != nil {
		return u, err
	}
	u.client = time.Duration(r.Utime.Nano() + r.Stime.Nano())
	status, err := c.Nodes[0].Status(ctx)
	for _, n := range status.Nodes {
		u.entries = max(u.entries, int64(n.Applied))
	}
	return u, err
}

// contextSwitches returns the total number of context switches of a process's live threads.
func contextSwitches(pid int) (sum int64) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid)) // the pattern is valid
	for _, path := range threads {
		status, _ := os.ReadFile(path)
		for line := range strings.Lines(string(status)) {
			if _, count, ok := strings.Cut(line, "_ctxt_switches:"); ok {
				n, _ := strconv.ParseInt(strings.TrimSpace(count), 10, 64)
				sum += n
			}
		}
	}
	return sum
}
