package main

import (
	"context"
	"errors"
	"flag"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/refound"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/triagemq/cli"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/agefile"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/s3store"
	"github.com/triagemq/triagemq/cmd/triagemq/node"
	"github.com/triagemq/triagemq/cmd/triagemq/offline"
)

// stopTimeout limits a clean shutdown. The process exits afterward in any case.
const stopTimeout = 20 * time.Second

// exitDeparted is the exit code of a node that is no longer a member of its cluster, so a
// supervisor should not restart it. A node that leaves on request exits with 0, and with this code
// if it is started again.
const exitDeparted = 6

// serverHelp is the description in "triagemq server --help".
const serverHelp = `Runs one broker node until it receives SIGTERM or SIGINT.

You can also set each flag with an environment variable (TRIAGEMQ_NODE_ID for --node-id) or with a key in the TOML file given by --config. Flags override the environment, and the environment overrides the file. The node reloads its certificate and secret files when they change. All other changes need a restart. See docs/reference/configuration.md.

Without --join, the node runs as a standalone broker. To form a new cluster of three nodes, start each of them with the same --join list and --bootstrap-expect 3. To add a node to an existing cluster, start it with --join and without --bootstrap-expect.`

const serverDetails = `The exit code says whether a supervisor should restart the node:

  0    The node shut down cleanly, or left the cluster. Restart it only if it is still a member.
  1    The node could not start or stop, for example because a port is in use or the data
       directory is corrupt. Restart it.
  2    The configuration is invalid. Fix it before you restart the node.
  3    The node's disk failed or is full, it cannot apply a log entry, or its state can no
       longer be trusted. The log gives the reason. Restart it.
  6    The node is no longer a member of its cluster. Restart it only with an empty data directory.
  130  A second signal interrupted the shutdown.

A node that crashes with a panic or a fatal runtime error, such as running out of memory, prints its stack traces to standard error and exits with SIGABRT, which is 134 in a shell. Restart it. Other Go programs exit with 2 after such a crash, but a node does so only if it is process 1 of a container. Because a core file would contain messages, it writes one only if GOTRACEBACK=crash is set.`

const serverExample = `triagemq server --data-dir /var/lib/triagemq
# one of three nodes; the file has the settings that they share
triagemq server --config /etc/triagemq.toml --node-id n1 --advertise-host mq-1`

func serverCommand() cli.Command {
	return cli.Command{
		Name: "server", Args: "[flags]", Summary: "run a broker node", Run: server,
		Help: serverHelp, Example: serverExample, Details: serverDetails, FlagGroups: node.FlagGroups(),
	}
}

// usageError wraps an invalid configuration in a usage error that points to --help.
func usageError(in *cli.Invocation, err error) error {
	return exit.UsageErrorf("%w\nRun '%s --help' for usage.", err, in.Path)
}

// server runs one node until SIGTERM or SIGINT. A second signal ends the process at once.
func server(in *cli.Invocation) error {
	cfg, err := node.Parse(in.Args, os.Environ())
	if errors.Is(err, flag.ErrHelp) {
		in.PrintHelp(node.Flags())
		return err
	}
	log := cfg.Logger(in.Stderr)
	if err != nil {
		err = usageError(in, err)
	} else {
		node.CaptureDefaultLoggers(log)
		err = runNode(in, cfg)
	}
	if err == nil || cfg.LogFormat != node.LogJSON {
		return err
	}
	code := exit.CodeOf(err)
	log.Error("the node exited with an error", "error", err, "exit_code", code)
	return &exit.Error{Code: code}
}

// errRestart means that the node has been closed in order to be opened again.
var errRestart = errors.New("the node must restart")

func runNode(in *cli.Invocation, cfg node.Config) error {
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
	exitWithDev(os.Getenv(devLockVariable))
	cfg.Backups.OpenStore, cfg.Backups.ParseRecipients = s3store.OpenStore, agefile.ParseRecipients
	log := cfg.Logger(in.Stderr)
	cfg.Manual = manualHandler()
	cfg.Probes = new(node.Probes)
	defer cfg.Probes.Close()
	if refound.HasPromotion(cfg.DataDir) {
		cfg.Probes.Answer(cfg, log)
	}
	for {
		if err := offline.FinishPromotion(cfg.DataDir, cfg.SkipEntries, log); err != nil {
			return err
		}
		if err := runOnce(in, cfg, signals); err != errRestart {
			return err
		}
	}
}

// runOnce opens the node, waits for a reason to stop, and closes it.
func runOnce(in *cli.Invocation, cfg node.Config, signals <-chan os.Signal) error {
	n, err := node.Open(cfg)
	if errors.Is(err, datadir.ErrDeparted) {
		return &exit.Error{Code: exitDeparted, Err: err}
	}
	if errors.Is(err, node.ErrConfig) {
		return usageError(in, err)
	}
	if err != nil {
		return err
	}
	departed, restarts := false, false
	select {
	case <-signals:
	case <-n.Failed():
	case <-n.Departed():
		departed = true
	case <-n.Restarts():
		restarts = true
		cfg.Probes.Answer(cfg, cfg.Logger(in.Stderr))
	}
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	closed := make(chan struct{})
	go func() {
		select {
		case <-closed:
		case <-signals:
			os.Exit(130)
		case <-time.After(stopTimeout + time.Second):
			os.Exit(1) // shutdown is stuck; confirmed data is already safe in the log
		}
	}()
	err = n.Close(ctx)
	close(closed)
	if restarts && err == nil {
		return errRestart
	}
	if failure := n.Failure(); failure != nil {
		return usageError(in, errors.Join(failure, err))
	}
	if departed {
		err = errors.Join(err, n.Departure())
	}
	if errors.Is(err, node.ErrRemoved) {
		return &exit.Error{Code: exitDeparted, Err: err}
	}
	return err
}
