package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/cmd/triagemq/cli"
	"github.com/triagemq/triagemq/testing/chaos"
	"github.com/triagemq/triagemq/testing/chaos/checker"
	"github.com/triagemq/triagemq/testing/chaos/disk"
	"github.com/triagemq/triagemq/testing/chaos/history"
	"github.com/triagemq/triagemq/testing/chaos/nemesis"
	"github.com/triagemq/triagemq/testing/chaos/workload"
)

const runHelp = `Starts a cluster of real processes on loopback, lets clients work, and breaks nodes as the seed says. Then it waits until everything is delivered,
judges what the clients saw, and writes a page about it. Without more flags it needs no rights and takes five minutes.

--network, --disks, --clocks and --memory give every node a network, a disk, a clock or a memory of its own that can be broken too; all but --clocks
need root. triagemq-chaos faults lists what each is good for.

--memory-limit 512 limits each node to 512 MiB and gives the workload bulk a backlog that is larger than that. A node that the kernel kills for memory fails the run.

To try a cluster of your own, name one of its management addresses with --url, and commands that break and mend a node with --strike and --heal:

  triagemq-chaos run --url http://user:password@mq-0:15672/chaos --strike 'lose-pod=kubectl delete pod "$TRIAGEMQ_NODE" --grace-period=0'

The URL's path is the virtual host in which the clients work, which must exist; without one it is "/". They delete and declare queues and exchanges there whose names begin
with those of the workloads, and leave them behind empty. Where such a queue has messages or consumers, the run does not begin. Nothing strikes but your commands, unless --faults
names more.

Exit codes: 0 all promises were kept, 4 one was broken, 5 the run shows too little to tell, 1 and 2 there was no run.`

// runFlags are the flags of run.
type runFlags struct {
	seed                    uint64
	length                  time.Duration
	faults, workloads       string
	rate                    int
	memoryMax, memoryLimit  int64
	dir                     string
	nodes                   int
	binary, earlier         string
	disks                   string
	network, clocks, memory bool
	url                     string
	site                    site // that url names
	strikes, heals          hooks
}

func (o *runFlags) work(fs *flag.FlagSet) {
	fs.Uint64Var(&o.seed, "seed", 0, "`number` that decides what strikes whom, when and for how long; drawn where it is left out")
	fs.DurationVar(&o.length, "duration", 5*time.Minute, "how long nodes are struck")
	fs.StringVar(&o.faults, "faults", "", "`names` of the faults to draw from, separated by commas, or none; everything that can be done here where it is left out, with --url what --strike names")
	fs.StringVar(&o.workloads, "workloads", "", "`kinds` of work, separated by commas; all where it is left out")
	fs.IntVar(&o.rate, "rate", 150, "publishes a second of each workload")
	fs.Int64Var(&o.memoryMax, "memory-max", 2<<30, "`bytes` that a node may have resident; 0: any, as always with --url")
	fs.StringVar(&o.dir, "dir", "", "`folder` for the history, the report and the nodes' logs; chaos-SEED where it is left out")
}

func (o *runFlags) cluster(fs *flag.FlagSet) {
	fs.IntVar(&o.nodes, "nodes", 3, "`number` of nodes, 1 to 9")
	fs.StringVar(&o.binary, "binary", "", "the triagemq `program`; the one beside this program, or in the path, where it is left out")
	fs.StringVar(&o.earlier, "earlier", "", "`program` of an earlier version that all nodes begin with: the fault upgrade replaces it")
	fs.BoolVar(&o.network, "network", false, "each node in a network namespace of its own")
	fs.StringVar(&o.disks, "disks", "", "each node on a disk of its own, of this `kind`: strict forgets what was not fsynced, ext4 is a real file system")
	fs.BoolVar(&o.clocks, "clocks", false, "each node with a wall clock of its own; Linux on amd64, and Go with this repository")
	fs.BoolVar(&o.memory, "memory", false, "each node in a control group of its own")
	fs.Int64Var(&o.memoryLimit, "memory-limit", 0, "memory limit of each node in `MiB`, 256 or more; implies --memory")
	fs.StringVar(&o.url, "url", "", "management `address` of a cluster of yours, instead of one that is started: http://user:password@host:port/VIRTUALHOST")
	fs.Var(&o.strikes, "strike", "`NAME=COMMAND` that breaks the node $TRIAGEMQ_NODE; may be repeated")
	fs.Var(&o.heals, "heal", "`NAME=COMMAND` that mends what the strike of that name broke")
}

func run(in *cli.Invocation) error {
	var o runFlags
	fs := in.Flags()
	o.work(fs)
	o.cluster(fs)
	if _, err := in.Parse(fs, 0, 0); err != nil {
		return err
	}
	if err := o.takeSite(fs); err != nil {
		return err
	}
	cfg, err := o.config()
	if err != nil {
		return err
	}
	began := time.Now()
	cfg.Say = func(format string, arguments ...any) {
		fmt.Fprintf(in.Stderr, "%7s  %s\n", time.Since(began).Round(time.Second), fmt.Sprintf(format, arguments...))
	}
	dir, err := openFolder(cfg.Dir)
	if err != nil {
		return err
	}
	a, err := o.open(in.Context, &cfg)
	if err != nil {
		dir.abandon(err)
		return err
	}
	cfg.Command = o.repeat(in, cfg.Faults)
	cfg.Say("%d nodes are ready; again with %s", len(a.Cluster.Nodes), cfg.Command)
	if len(cfg.Faults) == 0 {
		cfg.Say("nothing will strike them")
	}
	outcome, err := chaos.Run(in.Context, a, cfg)
	if err := errors.Join(err, a.Close()); err != nil {
		dir.abandon(err)
		return whyNone(in.Context, err)
	}
	return errors.Join(tellOutcome(in, outcome), o.tidy(in, a, outcome))
}

// tidy removes what the nodes have stored, unless somebody may want to look for the cause of something there.
func (o *runFlags) tidy(in *cli.Invocation, a *nemesis.Arena, outcome chaos.Outcome) error {
	if outcome.Judgement.Verdict == checker.Valid {
		return a.RemoveData()
	}
	if o.url == "" {
		fmt.Fprintf(in.Stdout, "Nodes:   %s has their logs and all that they have stored\n", filepath.Dir(outcome.History))
	}
	return nil
}

func (o *runFlags) config() (cfg chaos.Config, err error) {
	if o.seed == 0 {
		o.seed = 1 + rand.Uint64N(1_000_000)
	}
	switch {
	case o.length <= 0:
		return cfg, cli.UsageErrorf("--duration %v: want more than nothing", o.length)
	case o.rate < 1:
		return cfg, cli.UsageErrorf("--rate %d: want 1 at least", o.rate)
	case o.memoryLimit != 0 && (o.memoryLimit < 256 || o.memoryLimit > 1<<20):
		return cfg, cli.UsageErrorf("--memory-limit %d: want a number of MiB from 256 to 1048576", o.memoryLimit)
	case o.nodes < 1 || o.nodes > 9:
		return cfg, cli.UsageErrorf("--nodes %d: --nodes is 1 to 9", o.nodes)
	}
	if cfg.Faults, err = o.chosen(); err != nil {
		return cfg, err
	}
	if cfg.Workloads, err = kinds(o.workloads); err != nil {
		return cfg, err
	}
	if o.dir == "" {
		o.dir = fmt.Sprintf("chaos-%d", o.seed)
	}
	cfg.Dir, err = filepath.Abs(o.dir)
	if err != nil {
		return cfg, err
	}
	if _, err := os.Stat(filepath.Join(cfg.Dir, "history.jsonl")); err == nil {
		return cfg, cli.UsageErrorf("%s has a run already: choose another --dir, or remove it", o.dir)
	}
	cfg.Seed, cfg.Length, cfg.Rate, cfg.MemoryBytesMax = o.seed, o.length, o.rate, o.memoryMax
	return cfg, nil
}

func kinds(names string) (chosen []history.Kind, err error) {
	for _, k := range workload.Kinds() {
		if names == "" || slices.Contains(strings.Split(names, ","), string(k.Kind)) {
			chosen = append(chosen, k.Kind)
		}
	}
	if names != "" && len(chosen) < len(strings.Split(names, ",")) {
		return nil, cli.UsageErrorf("--workloads %s: triagemq-chaos workloads lists what there is", names)
	}
	return chosen, nil
}

// open has a cluster ready, and the run know which faults can strike it.
func (o *runFlags) open(ctx context.Context, cfg *chaos.Config) (*nemesis.Arena, error) {
	a, err := o.arena(ctx, cfg)
	if err == nil {
		if cfg.Faults, err = o.usable(a, cfg.Faults); err == nil {
			return a, nil
		}
		err = errors.Join(err, a.Close())
	}
	return nil, whyNone(ctx, err)
}

// whyNone is why there is no run. What fails because the user has had enough is no news.
func whyNone(ctx context.Context, err error) error {
	if ctx.Err() != nil && (errors.Is(err, context.Canceled) || errors.Is(err, context.Cause(ctx))) {
		return errors.New("stopped before there was anything to judge")
	}
	return err
}

// arena has the cluster, and the version of its nodes where they are ours.
func (o *runFlags) arena(ctx context.Context, cfg *chaos.Config) (*nemesis.Arena, error) {
	if o.url != "" {
		a, err := o.site.attach(ctx)
		if err != nil {
			return nil, err
		}
		if err := spare(ctx, a, cfg.Workloads); err != nil {
			return nil, errors.Join(err, a.Close())
		}
		return a, nil
	}
	var err error
	if o.binary, err = o.program(); err != nil {
		return nil, err
	}
	version, err := exec.CommandContext(ctx, o.binary, "version").Output()
	if err != nil {
		return nil, fmt.Errorf("%s version: %w", o.binary, err)
	}
	cfg.Version = strings.TrimSpace(string(version))
	return nemesis.OpenArena(ctx, nemesis.ArenaConfig{
		Binary: o.binary, Earlier: o.earlier, Dir: cfg.Dir, Nodes: o.nodes, Network: o.network, Disks: disk.Kind(o.disks), Clocks: o.clocks, Memory: o.memory,
		MemoryLimitBytes: o.memoryLimit << 20,
	})
}

// program finds the triagemq binary.
func (o *runFlags) program() (string, error) {
	if o.binary != "" {
		return filepath.Abs(o.binary)
	}
	if self, err := os.Executable(); err == nil {
		beside := filepath.Join(filepath.Dir(self), "triagemq")
		if _, err := os.Stat(beside); err == nil {
			return beside, nil
		}
	}
	found, err := exec.LookPath("triagemq")
	if err != nil {
		return "", cli.UsageErrorf("there is no triagemq beside this program nor in the path: name it with --binary")
	}
	return filepath.Abs(found)
}
