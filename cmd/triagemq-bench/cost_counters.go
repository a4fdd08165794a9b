package main

import (
	"context"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

// systemCalls lists the kernel's tracepoints that the cost workload counts. A node writes its log
// with pwrite64, so nearly every call of write is for a socket.
var systemCalls = []struct{ name, tracepoint string }{
	{"System calls", "raw_syscalls:sys_enter"},
	{"Network writes", "syscalls:sys_enter_write"},
	{"Network reads", "syscalls:sys_enter_read"},
	{"Calls of fdatasync", "syscalls:sys_enter_fdatasync"},
}

// countSystemCalls returns the total of each of systemCalls in all nodes during d.
func countSystemCalls(ctx context.Context, c *harness.Cluster, d time.Duration) ([]int64, error) {
	var pids []string
	for _, n := range c.Nodes {
		pids = append(pids, strconv.Itoa(n.PID()))
	}
	args := []string{"stat", "--field-separator", ";", "--pid", strings.Join(pids, ",")}
	for _, call := range systemCalls {
		args = append(args, "--event", call.tracepoint)
	}
	args = append(args, "sleep", fmt.Sprint(d.Seconds()))
	out, err := exec.CommandContext(ctx, "perf", args...).CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("perf stat: %w\n%s", err, out)
	}
	return parsePerfCounts(string(out))
}

// parsePerfCounts reads the output of perf stat, whose lines start with a count, a unit and an
// event.
func parsePerfCounts(out string) (counts []int64, err error) {
	byEvent := map[string]string{}
	for line := range strings.Lines(out) {
		fields := strings.Split(line, ";")
		if len(fields) > 2 {
			byEvent[fields[2]] = strings.Replace(fields[0], "<not counted>", "0", 1) // no thread ran
		}
	}
	for _, call := range systemCalls {
		count, err := strconv.ParseInt(byEvent[call.tracepoint], 10, 64)
		if err != nil {
			return nil, fmt.Errorf("perf stat printed no count for %s:\n%s", call.tracepoint, out)
		}
		counts = append(counts, count)
	}
	return counts, nil
}

// allocations returns the number of heap objects that all nodes have allocated so far. The nodes
// must run with --pprof.
func allocations(ctx context.Context, c *harness.Cluster) (total int64, err error) {
	for _, n := range c.Nodes {
		var profile strings.Builder
		err := download(ctx, n, "/debug/pprof/heap?debug=1", &profile)
		if err != nil {
			return 0, err
		}
		_, rest, _ := strings.Cut(profile.String(), "\n# Mallocs = ")
		var count int64
		_, err = fmt.Sscan(rest, &count)
		if err != nil {
			return 0, fmt.Errorf("the heap profile of %s has no count of allocations: %w", n.Name, err)
		}
		total += count
	}
	return total, nil
}
