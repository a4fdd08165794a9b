package cli

import (
	"fmt"

	"github.com/triagemq/triagemq/cmd/internal/output"
)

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

// diagnoseCron turns a warning about a schedule's expression into a finding.
func (d *doctorRun) diagnoseCron(s *scheduleInfo, w cronWarning) finding {
	f := finding{Code: "schedule_ambiguous", VHost: s.VHost, Schedule: s.Name}
	problem := "has an ambiguous cron expression"
	f.Means = "it may run on other days than its author expects"
	if w.Code == "corrected" {
		f.Code, problem = "schedule_corrected", "has a cron expression whose meaning was corrected"
		f.Means = "it runs on fewer days than it does under an older leader"
	}
	f.Means += ". This finding remains until you rewrite the expression"
	f.What = fmt.Sprintf("schedule %s %s: %s", queueLabel(s.VHost, s.Name), problem, w.Text)
	for _, spelling := range w.Spellings {
		command := d.command("schedule set", s.VHost, []string{s.Name}, "--cron "+output.ShellWord(spelling.Cron))
		f = f.withCommand("to run it "+spelling.Meaning, command)
	}
	if len(w.Spellings) == 0 {
		f.Do = "write weekdays as names, and use * only as a whole day field"
	}
	return f
}
