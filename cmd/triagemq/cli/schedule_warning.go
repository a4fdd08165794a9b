package cli

import "github.com/triagemq/triagemq/cmd/internal/output"

// cronWarning is a node's warning about a cron expression. Nodes before version 0.5.0 send none.
type cronWarning struct {
	Code, Text string
	Spellings  []struct{ Cron, Meaning string }
}

func printCronWarnings(in *Invocation, warnings []cronWarning) {
	for _, w := range warnings {
		in.warn(w.Text)
		for _, s := range w.Spellings {
			output.Printf(in.Stderr, "  To run %s: --cron %s\n", s.Meaning, output.ShellWord(s.Cron))
		}
	}
}
