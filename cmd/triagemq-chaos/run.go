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

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/triagemq/cli"
	"github.com/triagemq/triagemq/testing/chaos"
	"github.com/triagemq/triagemq/testing/chaos/checker"
	"github.com/triagemq/triagemq/testing/chaos/disk"
	"github.com/triagemq/triagemq/testing/chaos/history"
	"github.com/triagemq/triagemq/testing/chaos/nemesis"
	"github.com/triagemq/triagemq/testing/chaos/workload"
)

const runHelp = `Starts a cluster on loopback, runs client workloads against it, and injects faults on a schedule
generated from the seed. It then drains the queues, checks the history of client operations and
writes an HTML report. By default, a run takes five minutes and does not need root.

The nodes and their clients share this machine, so the default --rate is 540 times the number of
CPUs, divided by the number of nodes and the number of workloads. It is at least 10 and at most 150.
If even that rate overloads the machine, test half of the workloads with --part 1/2, and then the
others with --part 2/2.

--network, --disks, --clocks and --memory enable more faults by giving each node its own network
namespace, disk, wall clock or cgroup. All except --clocks need root. Run triagemq-chaos faults to
see which faults need which flag.

--memory-limit 512 limits each node to 512 MiB and gives the bulk workload a backlog that is larger
than the limit. The run fails if the kernel's OOM killer kills a node.

--standby 3 adds a standby site, with faults of its nodes and planned switches. --site-delay 40ms
gives the link between the sites a round trip of 80 ms, which needs root. With --disaster, the run
instead loses the active site once, promotes the other one, and checks what was lost.

To test an existing cluster, pass the management API address of one node with --url. Use --strike
and --heal to supply the commands that break and repair a node:

  triagemq-chaos run --url http://user:password@mq-0:15672/chaos --strike 'lose-pod=kubectl delete pod "$TRIAGEMQ_NODE" --grace-period=0'

The path of the URL names the virtual host to use (default "/"), which must exist. The workloads
delete and declare queues and exchanges whose names start with a workload name, and leave them
empty afterward. The run refuses to start if one of those queues has messages or consumers. The
workloads also create and delete the schedules schedule.1 to schedule.5 and the policy "records",
whose job records stay for a week. Only your --strike commands are used as faults, unless you list
others with --faults.

Exit codes: 0 if all checks passed, 4 if a guarantee was violated, 5 if the run was inconclusive,
1 if it could not be carried out, and 2 for a usage error.`

// runFlags holds the flags of the run command.
type runFlags struct {
	seed                    uint64
	length                  time.Duration
	faults, workloads       string
	part                    workloadPart
	rate                    int
	hasRate                 bool // the command line has --rate
	memoryMax, memoryLimit  int64
	dir                     string
	nodes                   int
	binary, earlier         string
	disks                   string
	network, clocks, memory bool
	url                     string
	remote                  remoteCluster // parsed from url
	strikes, heals          hooks
	siteFlags
}

func (o *runFlags) addWorkloadFlags(fs *flag.FlagSet) {
	fs.Uint64Var(&o.seed, "seed", 0, "random `seed` for the type, target, time and duration of each fault (default: random)")
	fs.DurationVar(&o.length, "duration", 5*time.Minute, "how long to inject faults")
	fs.StringVar(&o.faults, "faults", "", "comma-separated `names` of the faults to inject, or none (default: all available faults; with --url, only the --strike commands)")
	fs.StringVar(&o.workloads, "workloads", "", "comma-separated `names` of the workloads to run (default: all)")
	fs.Func("part", "divide the workloads into N parts and run only part K, given as `K/N`", o.part.set)
	fs.Func("rate", "`number` of publishes per second for each workload (default: 10 to 150, depending on the CPUs, nodes and workloads)", o.setRate)
	fs.Int64Var(&o.memoryMax, "memory-max", 2<<30, "fail the run if a node's resident memory exceeds this many `bytes`; 0 disables the check, as does --url")
	fs.StringVar(&o.dir, "dir", "", "`directory` for the history, the report and the node logs (default: chaos-SEED)")
}

func (o *runFlags) addClusterFlags(fs *flag.FlagSet) {
	fs.IntVar(&o.nodes, "nodes", 3, "`number` of nodes, 1 to 9")
	fs.StringVar(&o.binary, "binary", "", "`path` of the triagemq binary (default: next to triagemq-chaos, or in PATH)")
	fs.StringVar(&o.earlier, "earlier", "", "`path` of an older triagemq binary to start the nodes with; the upgrade fault replaces it")
	fs.BoolVar(&o.network, "network", false, "run each node in its own network namespace, which enables network faults")
	fs.StringVar(&o.disks, "disks", "", "give each node its own disk of this `type`: strict (drops unsynced writes on power loss) or ext4 (a real file system)")
	fs.BoolVar(&o.clocks, "clocks", false, "give each node its own wall clock, which enables clock faults (needs Linux on amd64, Go and the source code)")
	fs.BoolVar(&o.memory, "memory", false, "run each node in its own cgroup, which enables the memory fault")
	fs.Int64Var(&o.memoryLimit, "memory-limit", 0, "memory limit of each node in `MiB`, 256 or more; implies --memory")
	fs.StringVar(&o.url, "url", "", "test an existing cluster at this management API `URL`: http://user:password@host:port/VIRTUALHOST")
	fs.Var(&o.strikes, "strike", "custom fault as `NAME=COMMAND`; the command breaks the node $TRIAGEMQ_NODE (repeatable)")
	fs.Var(&o.heals, "heal", "`NAME=COMMAND` that repairs the node after the --strike with the same name (repeatable)")
}

func run(in *cli.Invocation) error {
	var o runFlags
	fs := in.Flags()
	o.addWorkloadFlags(fs)
	o.addClusterFlags(fs)
	o.addSiteFlags(fs)
	if _, err := in.Parse(fs, 0, 0); err != nil {
		return err
	}
	if err := o.parseRemote(fs); err != nil {
		return err
	}
	if err := o.checkSites(); err != nil {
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
	dir, err := openRunDir(cfg.Dir)
	if err != nil {
		return err
	}
	a, err := o.open(in.Context, &cfg)
	if err != nil {
		dir.abandon(err)
		return err
	}
	cfg.Command = o.repeatCommand(in, cfg.Faults)
	cfg.Say("%d nodes are ready; to repeat this run: %s", len(a.Cluster.Nodes), cfg.Command)
	if len(cfg.Faults) == 0 && cfg.Disaster == "" {
		cfg.Say("no faults will be injected")
	}
	outcome, err := chaos.Run(in.Context, a, cfg)
	if err := errors.Join(err, a.Close()); err != nil {
		dir.abandon(err)
		return startupError(in.Context, err)
	}
	return errors.Join(printOutcome(in, outcome), o.cleanUp(in, a, outcome))
}

// cleanUp removes the nodes' data after a run that passed, and otherwise keeps it for debugging.
func (o *runFlags) cleanUp(in *cli.Invocation, a *nemesis.Arena, outcome chaos.Outcome) error {
	if outcome.Judgement.Verdict == checker.Valid {
		return a.RemoveData()
	}
	if o.url == "" {
		fmt.Fprintf(in.Stdout, "Nodes:   logs and data directories are kept in %s\n", filepath.Dir(outcome.History))
	}
	return nil
}

func (o *runFlags) config() (cfg chaos.Config, err error) {
	if o.seed == 0 {
		o.seed = 1 + rand.Uint64N(1_000_000)
	}
	switch {
	case o.length <= 0:
		return cfg, exit.UsageErrorf("--duration %v: must be greater than zero", o.length)
	case o.hasRate && o.rate < 1:
		return cfg, exit.UsageErrorf("--rate %d: must be at least 1", o.rate)
	case o.memoryLimit != 0 && (o.memoryLimit < 256 || o.memoryLimit > 1<<20):
		return cfg, exit.UsageErrorf("--memory-limit %d: must be between 256 and 1048576 MiB", o.memoryLimit)
	case o.nodes < 1 || o.nodes > 9:
		return cfg, exit.UsageErrorf("--nodes %d: must be between 1 and 9", o.nodes)
	}
	if cfg.Faults, err = o.selectFaults(); err != nil {
		return cfg, err
	}
	if cfg.Workloads, err = selectWorkloads(o.workloads); err != nil {
		return cfg, err
	}
	if o.disaster != "" {
		cfg.Disaster, cfg.Workloads = nemesis.Disaster(o.disaster), []history.Kind{history.KindDisaster}
	}
	if cfg.Workloads, err = o.part.of(cfg.Workloads); err != nil {
		return cfg, err
	}
	o.sizeLoad(len(cfg.Workloads))
	if o.dir == "" {
		o.dir = fmt.Sprintf("chaos-%d", o.seed)
	}
	cfg.Dir, err = filepath.Abs(o.dir)
	if err != nil {
		return cfg, err
	}
	if _, err := os.Stat(filepath.Join(cfg.Dir, "history.jsonl")); err == nil {
		return cfg, exit.UsageErrorf("%s already contains a run: remove it or choose another --dir", o.dir)
	}
	cfg.Seed, cfg.Length, cfg.Rate, cfg.MemoryBytesMax = o.seed, o.length, o.rate, o.memoryMax
	return cfg, nil
}

func selectWorkloads(names string) (chosen []history.Kind, err error) {
	for _, k := range workload.Kinds() {
		if names == "" || slices.Contains(strings.Split(names, ","), string(k.Kind)) {
			chosen = append(chosen, k.Kind)
		}
	}
	if names != "" && len(chosen) < len(strings.Split(names, ",")) {
		return nil, exit.UsageErrorf("--workloads %s: unknown or repeated workload; run triagemq-chaos workloads to list them", names)
	}
	return chosen, nil
}

// open starts or attaches to the cluster, and limits cfg.Faults to the faults that are available on
// it.
func (o *runFlags) open(ctx context.Context, cfg *chaos.Config) (*nemesis.Arena, error) {
	a, err := o.openCluster(ctx, cfg)
	if err == nil {
		if cfg.Faults, err = o.availableFaults(a, cfg.Faults); err == nil {
			return a, nil
		}
		err = errors.Join(err, a.Close())
	}
	return nil, startupError(ctx, err)
}

// startupError replaces an error that is only the result of Ctrl-C with a plain message.
func startupError(ctx context.Context, err error) error {
	if ctx.Err() != nil && (errors.Is(err, context.Canceled) || errors.Is(err, context.Cause(ctx))) {
		return errors.New("interrupted before the run started")
	}
	return err
}

// openCluster attaches to the cluster at --url, or else starts a cluster and stores its version in
// cfg.
func (o *runFlags) openCluster(ctx context.Context, cfg *chaos.Config) (*nemesis.Arena, error) {
	if o.url != "" {
		a, err := o.remote.attach(ctx)
		if err != nil {
			return nil, err
		}
		if err := checkUnused(ctx, a, cfg.Workloads); err != nil {
			return nil, errors.Join(err, a.Close())
		}
		return a, nil
	}
	var err error
	if o.binary, err = o.findBinary(); err != nil {
		return nil, err
	}
	version, err := exec.CommandContext(ctx, o.binary, "version").Output()
	if err != nil {
		return nil, fmt.Errorf("%s version: %w", o.binary, err)
	}
	cfg.Version = strings.TrimSpace(string(version))
	return nemesis.OpenArena(ctx, nemesis.ArenaConfig{
		Binary: o.binary, Earlier: o.earlier, Dir: cfg.Dir, Nodes: o.nodes, Network: o.network, Disks: disk.Kind(o.disks), Clocks: o.clocks, Memory: o.memory,
		MemoryLimitBytes: o.memoryLimit << 20, Standbys: o.standbys, SiteDelay: o.siteDelay,
		// This process serves the strict disks. If the CPUs are busy and the nodes have the same
		// priority, the disks become so slow that installing a snapshot can take longer than the
		// 30 s that the checker allows for a recovery.
		LowPriority: disk.Kind(o.disks) == disk.Strict,
	})
}

// findBinary returns the absolute path of the triagemq binary.
func (o *runFlags) findBinary() (string, error) {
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
		return "", exit.UsageErrorf("cannot find triagemq next to triagemq-chaos or in PATH: set --binary")
	}
	return filepath.Abs(found)
}
