// Command triagemq-chaos injects faults into a cluster under load, and checks the history of client
// operations. Run "triagemq-chaos help" for the commands, and see docs/chaos.md for how to read the
// results.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"text/tabwriter"

	"github.com/triagemq/triagemq/cmd/triagemq/cli"
	"github.com/triagemq/triagemq/testing/chaos/nemesis"
	"github.com/triagemq/triagemq/testing/chaos/workload"
	"github.com/triagemq/triagemq/testing/harness"
)

func main() {
	harness.RunIfDelayer()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	code := cli.Main(commands(), cli.Invocation{
		Context: ctx, Args: os.Args[1:], Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, Getenv: os.Getenv,
	})
	stop()
	os.Exit(code)
}

func commands() cli.Command {
	return cli.Command{
		Name: "triagemq-chaos",
		Help: "Runs a TriageMQ cluster under load while it kills, pauses and partitions nodes at random.\nIt then checks the history of client operations for lost, duplicated and unexpected messages.",
		Commands: []cli.Command{
			{Name: "run", Args: "[flags]", Summary: "inject faults into a new or existing cluster and check the results", Help: runHelp, Run: run},
			{Name: "judge", Args: "RUN [flags]", Summary: "check a recorded run again and write its report (RUN is its directory or history file)", Run: judge},
			{Name: "faults", Summary: "list the faults that can be injected", Run: listFaults},
			{Name: "workloads", Summary: "list the client workloads", Run: listWorkloads},
			{Name: "mutants", Args: "[NAME…] [flags]", Summary: "verify that the checkers catch deliberate bugs (needs Go and the source code)", Help: mutantsHelp(), Run: runMutants},
			{Name: "edn", Args: "RUN", Summary: "print the history of a run as EDN, for Jepsen's checkers", Run: printEDN},
		},
	}
}

func listFaults(in *cli.Invocation) error {
	return printList(in, func(row func(...any)) {
		for _, f := range nemesis.Faults() {
			row(f.Name, f.About+requirementsSuffix(f))
		}
	})
}

// requirementsSuffix describes the flag and the privileges that a fault needs, if any.
func requirementsSuffix(f nemesis.Fault) string {
	var all []string
	if f.Part != "" {
		all = append(all, "--"+f.Part)
	}
	if f.Needs != "" {
		all = append(all, f.Needs)
	}
	if len(all) == 0 {
		return ""
	}
	return " (needs " + strings.Join(all, " and ") + ")"
}

func listWorkloads(in *cli.Invocation) error {
	return printList(in, func(row func(...any)) {
		for _, k := range workload.Kinds() {
			row(k.Kind, k.About)
		}
	})
}

// printList implements a command without arguments that prints rows in aligned columns.
func printList(in *cli.Invocation, rows func(row func(...any))) error {
	if _, err := in.Parse(in.Flags(), 0, 0); err != nil {
		return err
	}
	t := tabwriter.NewWriter(in.Stdout, 0, 0, 3, ' ', 0)
	rows(func(cells ...any) {
		for i, c := range cells {
			if i > 0 {
				fmt.Fprint(t, "\t")
			}
			fmt.Fprint(t, c)
		}
		fmt.Fprintln(t)
	})
	return t.Flush()
}
