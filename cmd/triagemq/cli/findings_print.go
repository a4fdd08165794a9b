package cli

import (
	"cmp"
	"io"
	"regexp"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker/findings"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/transport/text"
)

const (
	labelWidth         = 10 // of the labels in front of a finding's texts
	findingsPerCodeMax = 5  // further findings with the same code are only counted
)

// allClear returns the sentence for a user who has no findings.
func allClear(seesAllQueues bool) string {
	if seesAllQueues {
		return "No problems found."
	}
	return "No problems found in the virtual hosts that you can access."
}

// printFindingsBelow prints the findings below the description of their object.
func (cmd *apiCommand) printFindingsBelow(found []finding) {
	if len(found) > 0 {
		output.Println(cmd.in.Stdout)
		cmd.printFindings(found)
	}
}

// printFindings prints the first few problems of each code, and the first few notes.
func (cmd *apiCommand) printFindings(found []finding) {
	w, connection := cmd.in.Stdout, connectionFlags(cmd.client, cmd.in.Getenv)
	const notes = "" // All notes count as one group.
	var groups []string
	seen := map[string]int{}
	for i, f := range found {
		group := notes
		if isProblem(f.Severity) {
			group = f.Code
		}
		seen[group]++
		if seen[group] == findingsPerCodeMax+1 {
			groups = append(groups, group)
		}
		if seen[group] > findingsPerCodeMax {
			continue
		}
		if i > 0 {
			output.Println(w)
		}
		f.print(w, connection)
	}
	for _, group := range groups {
		more := seen[group] - findingsPerCodeMax
		rest := output.Count(more, "more finding") + " of type " + group + ". To see all, run doctor with --json"
		if group == notes {
			rest = output.Count(more, "more note")
		}
		output.Printf(w, "\n%s\n", wrapText("Not shown: "+rest+".", findingsWidth(w)))
	}
}

// print prints a finding. Each command is on a line of its own, however long it is.
func (f *finding) print(w io.Writer, connection string) {
	label := "Note:"
	if isProblem(f.Severity) {
		label = "Problem:"
	}
	printLabeled(w, label, f.Summary)
	if f.Severity == findings.Critical.String() {
		printLabeled(w, "Severity:", f.Severity)
	}
	if !f.Since.IsZero() {
		age := output.Duration(max(time.Since(f.Since), 0))
		printLabeled(w, "Since:", localTime(&f.Since)+" ("+age+" ago)")
	}
	printLabeled(w, "Impact:", f.Impact)
	for _, a := range f.Actions {
		if a.Command == "" {
			printLabeled(w, "Action:", a.Text)
			continue
		}
		printLabeled(w, "Action:", a.Text+":")
		output.Printf(w, "%*s%s\n", labelWidth+2, "", withFlags(a.Command, connection))
	}
}

// mentionedCommand matches a command within a sentence, as in the advice that nodes give.
var mentionedCommand = regexp.MustCompile(`triagemq( [a-z]+){1,2}( --[a-z-]+| [A-Z_]+\b| '[^']*')*`)

// printLabeled prints a text beside its label, and wraps it anywhere but within a command. It omits
// an empty text, which older nodes may send.
func printLabeled(w io.Writer, label, value string) {
	if value = strings.TrimSpace(text.Escape(value)); value == "" {
		return
	}
	const glue = "\x00" // the escaped text has no control characters
	value = mentionedCommand.ReplaceAllStringFunc(value, func(command string) string { return strings.ReplaceAll(command, " ", glue) })
	for line := range strings.SplitSeq(wrapText(value, findingsWidth(w)-labelWidth), "\n") {
		output.Printf(w, "%-*s%s\n", labelWidth, label, strings.ReplaceAll(line, glue, " "))
		label = ""
	}
}

func findingsWidth(w io.Writer) int { return min(cmp.Or(output.Width(w), helpWidth), helpWidth) }
