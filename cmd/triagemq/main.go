// Command triagemq is the broker and its command-line tools. Run "triagemq help" for a list of
// commands.
package main

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"slices"
	_ "time/tzdata" // for TZ in the container image; schedules use package zonedata instead

	"github.com/triagemq/triagemq/cmd/triagemq/cli"
	"github.com/triagemq/triagemq/cmd/triagemq/crash"
	"github.com/triagemq/triagemq/cmd/triagemq/node"
	"github.com/triagemq/triagemq/cmd/triagemq/offline"
)

func main() {
	args := os.Args[1:]
	crash.Abort()
	// Leave core files enabled for consume, because the programs that "consume --exec" runs would
	// inherit the limit.
	if len(args) == 0 || args[0] != "consume" {
		crash.DisableCoreFiles()
	}
	if len(args) == 1 && args[0] == "--version" {
		args = []string{"version"}
	}
	os.Exit(cli.Main(commands(), cli.Invocation{
		Context: context.Background(), Args: args, Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, Getenv: os.Getenv,
	}))
}

// commands returns the root of the command tree.
func commands() cli.Command {
	return cli.Command{
		Name: "triagemq",
		Help: "TriageMQ is a replicated message broker for AMQP 0-9-1 clients.",
		Example: `triagemq dev                  # start a local three-node cluster
triagemq queue list --watch   # show which queues have a backlog, and why
triagemq dead list            # show which jobs failed, and why
triagemq job find ID          # show what happened to a job
triagemq doctor               # find problems and suggest fixes`,
		Commands: slices.Concat(
			section("Queues and messages", cli.Top(), cli.Queue(), cli.Stream(), cli.Group(), cli.Job(), cli.Batch(), cli.Message(), cli.Dead(), cli.Schedule(), cli.Feed(), cli.Publish(), cli.Consume()),
			section("Cluster operations", cli.Status(), cli.Doctor(), cli.Ping(), cli.Cluster(), standby(), cli.Node(), cli.Audit(), cli.Backup(), offline.Restore(), offline.Recover(), offline.DiscardStream(), offline.Inspect()),
			section("Topology, users and permissions", append(cli.Objects(), cli.ImportFrom())...),
			section("Single sign-on", cli.Login(), cli.Logout()),
			section("Server and tools",
				cli.Command{Name: "server", Args: "[flags]", Summary: "run a broker node", Help: serverHelp, Example: serverExample, Run: server},
				cli.Command{Name: "dev", Args: "[flags]", Summary: "run a local cluster for development", Help: devHelp, Example: devExample, Run: dev, Commands: devCommands()},
				docsCommand(),
				cli.CompletionCommand(),
				cli.ManCommand(),
				cli.Command{Name: "version", Summary: "print the version", Run: version},
			),
		),
	}
}

// standby returns the standby command. Its subcommand copy reads a data directory, which package
// cli cannot do.
func standby() cli.Command {
	c := cli.Standby()
	c.Commands = append(c.Commands, offline.StandbyCopy())
	return c
}

// section sets the heading under which help lists the commands.
func section(heading string, commands ...cli.Command) []cli.Command {
	for i := range commands {
		commands[i].Section = heading
	}
	return commands
}

func version(in *cli.Invocation) error {
	if _, err := in.Parse(in.Flags(), 0, 0); err != nil {
		return err
	}
	_, err := fmt.Fprintf(in.Stdout, "triagemq %s %s %s/%s\n", node.Version, runtime.Version(), runtime.GOOS, runtime.GOARCH)
	return err
}
