// Command triagemq-bench benchmarks a three-node cluster on this machine. Its workloads measure
// throughput, CPU time per message, latency, memory use, restart and snapshot install times, and
// the pause after a leader failure. Run "triagemq-bench help" for the list.
//
//	triagemq-bench WORKLOAD [flags]
//
// It starts real node processes on free ports, with a temporary data directory. The clients share
// the machine with the nodes, so compare ratios within one run rather than absolute figures between
// machines.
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

const help = `Usage: triagemq-bench WORKLOAD [flags]

Starts a three-node cluster on this machine and measures one workload. The clients share the
machine with the nodes, so compare figures within a run rather than between machines.

Workloads:
  throughput  publish and consume as fast as possible
  rate        measure latency at a fixed message rate
  cost        count system calls, context switches and allocations per log entry and per message
  ceiling     compare the sizing rule with the highest rate, also on a slow disk and a slow link
  mixed       run queues, jobs, keys, a stream, SQS and Kafka in turn, for --profiles
  soak        like rate, and check whether memory use levels off
  lone        measure the latency of single messages on an idle cluster
  beside      measure confirm latency while another client publishes to 100 queues
  crowd       check whether consumers keep up with many publishers
  keys        compare the throughput of a backlogged queue with and without keys
  sqs         compare SQS with AMQP in CPU time and latency, and measure waiting long polls
  kafka       measure the CPU time of producing to a topic, with and without compression
  transactions
              compare the rate of Kafka transactions of 100 ms with that of idempotent producers
  compaction  compact a topic, and measure its size, the memory and a queue's confirm latency
  browse      measure confirm latency while a backlog is being searched
  jobs        measure what job types, records and batches cost, and how long a search for a job takes
  backlog     fill a queue, restart all nodes and drain the queue
  install     restore a follower that lost its data, under load
  failover    stop the leader repeatedly and measure how long clients wait
  standby     measure what a standby site costs, its lag and a planned switch (needs root)

Flags:
`

// queue is the name of the main queue, and the prefix of any additional queues.
const queue = "bench"

// clients maps the values of --client to their implementations.
var clients = map[string]bench.Client{"amqp091": bench.AMQP091{}, "sdk": bench.SDK{}, "lean": bench.Lean{}}

type options struct {
	binary     string
	logLevel   string // the nodes' log level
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
	keys       int
	polls      int
	sqs        bool // the nodes serve SQS
	kafka      bool // the nodes serve Kafka
	memoryMiB  int64
	browsers   int
	kills      int
	terms      int
	verbose    bool
	nodeFlags  string
	profiles   string
	parts      string
	rounds     int
	finished   int
	baseline   string

	nodes  int           // the size of a cluster
	jobIDs *bench.JobIDs // nil if messages have no IDs

	fsyncDelay time.Duration // added to each fsync of the nodes
	linkDelay  time.Duration // added to each direction between the nodes

	flags []string // the original flag arguments, for the child process
}

func main() {
	harness.RunIfDelayer()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:]); err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "triagemq-bench:", err)
		stop()
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	workloads := map[string]func(context.Context, *harness.Cluster, options) error{
		"throughput": throughput, "rate": fixedRate, "cost": cost, "mixed": mixed, "soak": soak, "lone": lone,
		"beside": beside, "crowd": crowd, "keys": keys, "sqs": sqs, "browse": browse, "backlog": backlog,
		"install": install, "failover": failover, "kafka": kafka, "transactions": transactions,
		"compaction": compaction,
	}
	o := options{nodes: 3}
	fs := flag.NewFlagSet("triagemq-bench", flag.ContinueOnError)
	fs.StringVar(&o.binary, "binary", "bin/triagemq", "`path` of the triagemq binary")
	fs.StringVar(&o.client, "client", "amqp091", "`client` library: amqp091 (amqp091-go), sdk (the TriageMQ Go client) or lean (a minimal client that batches writes, to isolate the broker's cost)")
	fs.StringVar(&o.dir, "dir", os.TempDir(), "`directory` for the nodes' data, on the disk that you want to measure")
	fs.DurationVar(&o.duration, "duration", 15*time.Second, "how long to measure, after 3 s of warm-up")
	fs.IntVar(&o.publishers, "publishers", 4, "`number` of publishers, spread over the nodes")
	fs.IntVar(&o.consumers, "consumers", 4, "`number` of consumers, spread over the nodes")
	fs.IntVar(&o.queues, "queues", 1, "throughput, rate, crowd: `number` of queues, assigned to publishers and consumers round-robin")
	fs.IntVar(&o.idle, "idle", 0, "throughput, rate: `number` of additional connections that only send heartbeats")
	fs.IntVar(&o.window, "window", 256, "unconfirmed publishes per publisher, and prefetch per consumer (crowd: always 256)")
	fs.IntVar(&o.bodyBytes, "body", 1024, "message body size in `bytes`")
	fs.IntVar(&o.rate, "rate", 3000,
		"rate, mixed, soak, browse, jobs, install, failover, standby, compaction: total messages per second")
	fs.IntVar(&o.messages, "messages", 1_000_000,
		"backlog, browse, jobs, install, keys, compaction: `number` of messages")
	fs.StringVar(&o.parts, "parts", "throughput,backlog,finished",
		"jobs, standby, ceiling: comma-separated `names` of the parts to run "+
			"(jobs: throughput,backlog,finished,members,types; standby: latency,lag,switch; ceiling: fast,disk,link)")
	fs.IntVar(&o.rounds, "rounds", 6,
		"jobs, standby, transactions: `number` of comparisons "+
			"(jobs: throughput with and without records, a batch or a type; standby: latencies)")
	fs.IntVar(&o.finished, "finished", 10_000_000, "jobs: `number` of finished jobs to search")
	fs.StringVar(&o.baseline, "baseline", "", "jobs: `path` of another triagemq binary to compare the throughput with")
	fs.IntVar(&o.keys, "keys", 100_000, "keys, mixed, compaction: `number` of keys")
	fs.IntVar(&o.polls, "polls", 5000, "sqs: `number` of waiting long polls")
	fs.Int64Var(&o.memoryMiB, "memory", 0, "cgroup memory limit of each node in `MiB` (needs root); 0 means no limit")
	fs.IntVar(&o.browsers, "browsers", 1, "browse, jobs: `number` of concurrent searches")
	fs.IntVar(&o.kills, "kills", 50, "failover: `number` of times to kill the leader with SIGKILL")
	fs.IntVar(&o.terms, "terms", 50, "failover: `number` of times to stop the leader with SIGTERM")
	fs.BoolVar(&o.verbose, "verbose", false, "failover: print one line per round")
	fs.StringVar(&o.nodeFlags, "node-flags", "", "additional server `flags` for every node, as one argument")
	fs.StringVar(&o.profiles, "profiles", "",
		"throughput, rate, mixed, sqs, kafka, transactions, jobs: write a CPU profile of each node to this `directory`")
	fs.Usage = func() {
		fmt.Fprint(fs.Output(), help)
		fs.PrintDefaults()
	}
	if len(args) == 0 || args[0] == "help" || strings.HasPrefix(args[0], "-") {
		fs.Usage()
		return flag.ErrHelp
	}
	name := args[0]
	if name == "standby" {
		o.parts, o.rate, o.rounds = "latency,lag,switch", 5000, 4
	}
	if name == "ceiling" {
		o.parts, o.duration = strings.Join(ceilingSetups, ","), 4*time.Second
		o.client, o.window = "lean", saturatingWindow
	}
	if name == "transactions" {
		o.window, o.duration = 1024, 5*time.Second
	}
	if name == "compaction" {
		o.messages, o.bodyBytes, o.rate, o.duration = 10_000_000, 100, 1000, 10*time.Second
	}
	if err := fs.Parse(args[1:]); err != nil {
		return err
	}
	if name == crowdPublishers {
		return publishCrowd(ctx, o, fs.Args())
	}
	o.flags = args[1 : len(args)-fs.NArg()]
	f, ok := workloads[name]
	if !ok && name != "jobs" && name != "standby" && name != "ceiling" {
		return fmt.Errorf("unknown workload %q; run triagemq-bench help to list them", name)
	}
	if _, ok := clients[o.client]; !ok {
		return fmt.Errorf("--client %q: want amqp091, sdk or lean", o.client)
	}
	if o.publishers < 1 || o.consumers < 0 || o.memoryMiB < 0 || o.queues < 1 || o.idle < 0 || o.window < 1 || o.bodyBytes < 8 || o.rate < 1 || o.messages < 1 || o.keys < 1 || o.polls < 0 || o.browsers < 1 || o.kills < 0 || o.terms < 0 || o.window > 65535 {
		return errors.New("a numeric flag is out of range: counts must be positive, --body at least 8 and --window at most 65535")
	}
	if o.rounds < 1 || o.finished < 1 {
		return errors.New("--rounds and --finished must be positive")
	}
	if o.logLevel = "warn"; name == "backlog" || name == "install" {
		o.logLevel = "debug" // for reportSnapshots
	}
	if o.profiles != "" || name == "cost" {
		o.nodeFlags += " --pprof"
	}
	o.sqs = name == "sqs" || name == "mixed"
	o.kafka = name == "kafka" || name == "mixed" || name == "transactions" || name == "compaction"
	if name == "jobs" {
		return jobs(ctx, o)
	}
	if name == "standby" {
		return standby(ctx, o)
	}
	if name == "ceiling" {
		return ceiling(ctx, o)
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
	for k := 1; k <= o.nodes && o.memoryMiB > 0; k++ {
		group, err := harness.OpenCgroup(fmt.Sprintf("%s-n%d", filepath.Base(dir), k), o.memoryMiB<<20)
		if err != nil {
			return err
		}
		defer group.Close()
		hosts = append(hosts, group.Host())
	}
	args := append([]string{"--log-level", o.logLevel}, strings.Fields(o.nodeFlags)...)
	ready, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	cfg := harness.Config{Hosts: hosts, Binary: binary, Dir: dir, Nodes: o.nodes, SQS: o.sqs, Kafka: o.kafka, Args: args}
	c, closeCluster, err := o.openDelayed(ready, cfg)
	if err != nil {
		return err
	}
	defer closeCluster()
	if err := harness.Declare(c.Nodes[0], queue, nil); err != nil {
		return err
	}
	return f(ctx, c, o)
}
