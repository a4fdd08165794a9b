// Command triagemq is the broker and its tools; triagemq help lists them.
package main

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"slices"

	"github.com/triagemq/triagemq/cmd/triagemq/cli"
	"github.com/triagemq/triagemq/cmd/triagemq/crash"
	"github.com/triagemq/triagemq/cmd/triagemq/node"
	"github.com/triagemq/triagemq/cmd/triagemq/offline"
)

func main() {
	args := os.Args[1:]
	crash.Abort()
	if len(args) == 0 || args[0] != "consume" { // the user's program that consume runs would inherit it
		crash.DisableCoreFiles()
	}
	if len(args) == 1 && args[0] == "--version" {
		args = []string{"version"}
	}
	os.Exit(cli.Main(commands(), cli.Invocation{
		Context: context.Background(), Args: args, Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, Getenv: os.Getenv,
	}))
}

// commands is the table of everything that the binary does.
func commands() cli.Command {
	return cli.Command{
		Name: "triagemq",
		Help: "TriageMQ, a replicated message broker that speaks AMQP 0-9-1.",
		Example: `triagemq dev                  # a cluster of three nodes on this machine, to try things
triagemq queue list --watch   # which queues are late, and why
triagemq dead list            # which jobs failed, and why
triagemq doctor               # what is wrong, and what to do`,
		Commands: slices.Concat(
			section("Work", cli.Top(), cli.Queue(), cli.Message(), cli.Dead(), cli.Publish(), cli.Consume()),
			section("The cluster", cli.Doctor(), cli.Cluster(), cli.Audit(), cli.Backup(), offline.Restore(), offline.Recover(), offline.Inspect()),
			section("What there is, and who may use it", append(cli.Objects(), cli.ImportFrom())...),
			section("This program",
				cli.Command{Name: "server", Args: "[flags]", Summary: "run one node", Help: serverHelp, Example: serverExample, Run: server},
				cli.Command{Name: "dev", Args: "[flags]", Summary: "run a cluster on loopback, to try things", Help: devHelp, Example: devExample, Run: dev, Commands: []cli.Command{startNode()}},
				cli.CompletionCommand(),
				cli.ManCommand(),
				cli.Command{Name: "version", Summary: "print the version", Run: version},
			),
		),
	}
}

// section puts commands under a heading.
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
