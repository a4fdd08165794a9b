// Command triagemq-bench measures a three-node cluster on this machine: throughput and CPU per message, latency at a fixed rate and of lone messages,
// what a client waits beside a busy one or beside people who search a backlog, whether consumers keep up with a crowd of publishers, whether memory stays flat, what a large backlog costs in memory and restart time, what a node that is sent all of it costs the others,
// and how long clients notice the end of the leader.
//
//	triagemq-bench throughput|rate|soak|lone|beside|crowd|browse|backlog|install|failover [flags]
//
// It starts nodes of its own on free ports with a temporary folder, through the same processes as production. Client and nodes share the machine, so
// compare ratios within one run, not absolute figures across machines.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/triagemq/triagemq/testing/bench"
	"github.com/triagemq/triagemq/testing/harness"
)

// queue is what all workloads publish to.
const queue = "bench"

// clients are the ways to talk to the nodes: as applications do, with the client of most Go programs or with ours, and as cheaply as can be.
var clients = map[string]bench.Client{"amqp091": bench.AMQP091{}, "sdk": bench.SDK{}, "lean": bench.Lean{}}

type options struct {
	binary     string
	logLevel   string // of the nodes
	client     string
	dir        string
	duration   time.Duration
	publishers int
	consumers  int
	queues     int
	idle       int
	window     int
	bodyBytes  int
	rate       int
	messages   int
	memoryMiB  int64
	browsers   int
	kills      int
	terms      int
	verbose    bool
	nodeFlags  string
	profiles   string

	flags []string // as they were given
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:]); err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "triagemq-bench:", err)
		stop()
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	workloads := map[string]func(context.Context, *harness.Cluster, options) error{"throughput": throughput, "rate": fixedRate, "soak": soak, "lone": lone, "beside": beside, "crowd": crowd, "browse": browse, "backlog": backlog, "install": install, "failover": failover}
	var o options
	fs := flag.NewFlagSet("triagemq-bench", flag.ContinueOnError)
	fs.StringVar(&o.binary, "binary", "bin/triagemq", "the triagemq `binary`")
	fs.StringVar(&o.client, "client", "amqp091", "`client` that publishes and consumes: amqp091 (what most applications use), sdk (package client) or lean (writes coalesced, nothing allocated: shows the nodes' own cost)")
	fs.StringVar(&o.dir, "dir", os.TempDir(), "`folder` on the disk to measure")
	fs.DurationVar(&o.duration, "duration", 15*time.Second, "how long to measure, after 3 s of warm-up")
	fs.IntVar(&o.publishers, "publishers", 4, "`number` of publishers, spread over the nodes")
	fs.IntVar(&o.consumers, "consumers", 4, "`number` of consumers, spread over the nodes")
	fs.IntVar(&o.queues, "queues", 1, "throughput, rate, crowd: `number` of queues; each publisher and consumer takes the next")
	fs.IntVar(&o.idle, "idle", 0, "throughput, rate: `number` of further connections, which only send heartbeats")
	fs.IntVar(&o.window, "window", 256, "unconfirmed publishes per publisher, and prefetch per consumer (crowd: always 256)")
	fs.IntVar(&o.bodyBytes, "body", 1024, "body `bytes`")
	fs.IntVar(&o.rate, "rate", 3000, "rate, soak, browse, install, failover: messages per second in all")
	fs.IntVar(&o.messages, "messages", 1_000_000, "backlog, browse, install: `number` of messages")
	fs.Int64Var(&o.memoryMiB, "memory", 0, "`MiB` that each node may use, in a control group of its own (needs root); 0 = no limit")
	fs.IntVar(&o.browsers, "browsers", 1, "browse: `number` of people who search at a time")
	fs.IntVar(&o.kills, "kills", 50, "failover: how `often` the leader gets SIGKILL")
	fs.IntVar(&o.terms, "terms", 50, "failover: how `often` it gets SIGTERM")
	fs.BoolVar(&o.verbose, "verbose", false, "failover: a line for each")
	fs.StringVar(&o.nodeFlags, "node-flags", "", "further `flags` of every node, in one argument")
	fs.StringVar(&o.profiles, "profiles", "", "throughput, rate: `folder` for a processor profile of each node")
	fs.Usage = func() {
		fmt.Fprintln(fs.Output(), "Usage: triagemq-bench throughput|rate|soak|lone|beside|crowd|browse|backlog|install|failover [flags]")
		fs.PrintDefaults()
	}
	if len(args) == 0 || args[0] == "help" || strings.HasPrefix(args[0], "-") {
		fs.Usage()
		return flag.ErrHelp
	}
	name := args[0]
	if err := fs.Parse(args[1:]); err != nil {
		return err
	}
	if name == crowdPublishers {
		return publishCrowd(ctx, o, fs.Args())
	}
	o.flags = args[1 : len(args)-fs.NArg()]
	f, ok := workloads[name]
	if !ok {
		return fmt.Errorf("unknown workload %q", name)
	}
	if _, ok := clients[o.client]; !ok {
		return fmt.Errorf("--client %q: want amqp091, sdk or lean", o.client)
	}
	if o.publishers < 1 || o.consumers < 0 || o.memoryMiB < 0 || o.queues < 1 || o.idle < 0 || o.window < 1 || o.bodyBytes < 8 || o.rate < 1 || o.messages < 1 || o.browsers < 1 || o.kills < 0 || o.terms < 0 || o.window > 65535 {
		return errors.New("numbers must be positive, --body at least 8 and --window at most 65535")
	}
	if o.logLevel = "warn"; name == "backlog" || name == "install" {
		o.logLevel = "debug" // it reports the snapshots that the nodes took
	}
	if o.profiles != "" {
		o.nodeFlags += " --pprof"
	}
	return withCluster(ctx, o, f)
}

func withCluster(ctx context.Context, o options, f func(context.Context, *harness.Cluster, options) error) error {
	dir, err := os.MkdirTemp(o.dir, "triagemq-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	binary, err := filepath.Abs(o.binary)
	if err != nil {
		return err
	}
	var hosts []harness.Host
	for k := 1; k <= 3 && o.memoryMiB > 0; k++ {
		group, err := harness.OpenCgroup(fmt.Sprintf("n%d", k), o.memoryMiB<<20)
		if err != nil {
			return err
		}
		defer group.Close()
		hosts = append(hosts, group.Host())
	}
	c, err := harness.Open(harness.Config{Hosts: hosts, Binary: binary, Dir: dir, Nodes: 3, Args: append([]string{"--log-level", o.logLevel}, strings.Fields(o.nodeFlags)...)})
	if err != nil {
		return err
	}
	defer c.Close()
	ready, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	if err := c.AwaitReady(ready); err != nil {
		return err
	}
	if err := harness.Declare(c.Nodes[0], queue, nil); err != nil {
		return err
	}
	return f(ctx, c, o)
}
