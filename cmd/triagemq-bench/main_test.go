package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/bench"
	"github.com/triagemq/triagemq/testing/harness"
)

func TestMain(m *testing.M) {
	// When started with the crowd command, the test binary acts as triagemq-bench.
	if len(os.Args) > 1 && strings.HasPrefix(os.Args[1], "crowd") {
		main()
		return
	}
	defer harness.RemoveBinary()
	m.Run()
}

// TestCrowd runs the only workload that starts a child process. It checks the format of the output,
// not the speed.
func TestCrowd(t *testing.T) {
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command(program, "crowd", "--binary", harness.Binary(t), "--duration", "1s", "--queues", "2", "--window", "1").CombinedOutput()
	figures := regexp.MustCompile(`acknowledged [1-9]\d*/s; ready messages, .*: \[\d+( \d+){9}\]\nconfirmed \d+/s`)
	if err != nil || !figures.Match(out) {
		t.Errorf("the benchmark returned %v and printed:\n%s\nwant success and output that matches %s", err, out, figures)
	}
}

// TestCostTable checks that the counts of perf stat reach the right cells.
func TestCostTable(t *testing.T) {
	counts, err := parsePerfCounts("a warning\n" +
		"30;;syscalls:sys_enter_write;1;100.00;;\n1200;;raw_syscalls:sys_enter;1;100.00;;\n" +
		"7;;syscalls:sys_enter_read;1;100.00;;\n<not counted>;;syscalls:sys_enter_fdatasync;0;100.00;;\n")
	if want := []int64{1200, 30, 7, 0}; err != nil || !slices.Equal(counts, want) {
		t.Fatalf("parsePerfCounts() = %v, %v; want %v", counts, err, want)
	}
	_, err = parsePerfCounts("<not supported>;;raw_syscalls:sys_enter;0;100.00;;\n")
	if err == nil {
		t.Error("parsePerfCounts() accepted an event that is not supported")
	}
	column := []eventCount{{name: "Writes", count: 30, entries: 2, messages: 100}}
	got := costTable([][]eventCount{column, column, column})
	if want := "| Writes | 15 / 0.30 | 15 / 0.30 | 15 / 0.30 |\n"; !strings.HasSuffix(got, want) {
		t.Errorf("costTable() = %q, want the last row %q", got, want)
	}
}

// TestCeiling checks that a real leader counts busy time, and that nodes form a cluster over the
// slow link. It does not check the speed.
func TestCeiling(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux has the address " + harness.SlowLinkHost)
	}
	o := options{
		binary: harness.Binary(t), dir: t.TempDir(), logLevel: "warn", nodes: 3, linkDelay: addedLinkDelay,
		client: "lean", publishers: 1, consumers: 1, window: 16, bodyBytes: 1024,
	}
	err := withCluster(t.Context(), o, func(ctx context.Context, c *harness.Cluster, o options) error {
		run, stop := bench.Start(ctx, new(bench.Meter), o.newCrowd(c.Nodes, queue))
		defer stop()
		run, cancel := context.WithTimeout(run, time.Minute)
		defer cancel()
		return harness.Poll(run, func() error { return expectDelayedCommits(run, c) })
	})
	if err != nil {
		t.Error(err)
	}
}

func expectDelayedCommits(ctx context.Context, c *harness.Cluster) error {
	leader, err := c.AwaitLeader(ctx)
	if err != nil {
		return err
	}
	m, err := readLogMetrics(ctx, leader)
	if err != nil {
		return err
	}
	if m.entries < 50 || m.busySeconds == 0 || m.commitSeconds/m.entries < 2*addedLinkDelay.Seconds() {
		return fmt.Errorf("the leader reports %+v, want busy time and 50 commits of a round trip each", m)
	}
	return nil
}
