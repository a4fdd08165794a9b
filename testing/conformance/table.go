package conformance

import (
	"errors"
	"fmt"
	"os"
	"strings"
)

// These markers enclose the table of results in a Markdown file.
const (
	tableBegin = "<!-- conformance: begin (make conformance UPDATE=1 writes it) -->"
	tableEnd   = "<!-- conformance: end -->"
)

// tableHead returns the table's header, which names the RabbitMQ release that all results in its
// column come from.
func tableHead(reference string) string {
	return "| Suite | Tests | Version | " + referenceHead(reference) + " | TriageMQ | With leader failures | Deviations |\n|---|---|---|---|---|---|---|\n"
}

func referenceHead(version string) string { return "RabbitMQ " + version }

// Row is a suite's row in the table.
type Row struct {
	Suite, About, Version string
	Verdict
	Alone      bool // the suite is not run against RabbitMQ
	Deviations int
	Chaos      bool // the run had leader failures
}

// Line formats the row for the test log.
func (r Row) Line() string {
	theirs := "-"
	if !r.Alone {
		theirs = fmt.Sprint(r.Theirs)
	}
	return fmt.Sprintf("%-18s %-26s %8d %9s %9d %10d", r.Suite, r.Version, r.Ran, theirs, r.Ours, len(r.Failures))
}

// LineHead is the heading for the output of Row.Line.
var LineHead = fmt.Sprintf("%-18s %-26s %8s %9s %9s %10s", "suite", "version", "tests", "RabbitMQ", "TriageMQ", "failures")

// UpdateTable merges rows into the table in a Markdown file. A suite that did not run keeps its
// row. A run with leader failures keeps the results of the run without them, and vice versa.
// Results from a RabbitMQ release other than reference are cleared. The rows are sorted as in
// order, and those of other suites are removed.
func UpdateTable(file string, rows []Row, order []string, reference string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	updated, err := updateTable(string(text), rows, order, reference)
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	return os.WriteFile(file, []byte(updated), 0o644)
}

func updateTable(text string, rows []Row, order []string, reference string) (string, error) {
	before, rest, ok := strings.Cut(text, tableBegin+"\n")
	old, after, ok2 := strings.Cut(rest, tableEnd)
	if !ok || !ok2 {
		return "", errors.New("the markers of the table are missing")
	}
	stale := !strings.Contains(old, "| "+referenceHead(reference)+" |")
	lines := map[string][]string{}
	for line := range strings.Lines(old) {
		if cells := strings.Split(strings.Trim(strings.TrimSpace(line), "|"), "|"); len(cells) == 7 {
			if stale {
				cells[3] = ""
			}
			lines[strings.TrimSpace(cells[0])] = cells
		}
	}
	for _, r := range rows {
		lines[r.Suite] = r.cells(lines[r.Suite])
	}
	var b strings.Builder
	b.WriteString(before + tableBegin + "\n" + tableHead(reference))
	for _, name := range order {
		if cells, ok := lines[name]; ok {
			for _, c := range cells {
				b.WriteString("| " + strings.TrimSpace(c) + " ")
			}
			b.WriteString("|\n")
		}
	}
	return b.String() + tableEnd + after, nil
}

func (r Row) cells(old []string) []string {
	deviations := "none"
	if r.Deviations > 0 {
		deviations = fmt.Sprintf("[%d](../../testing/conformance/deviations/%s.txt)", r.Deviations, r.Suite)
	}
	cells := []string{r.Suite, r.About, r.Version, "", "", "", deviations}
	if len(old) == len(cells) {
		copy(cells[3:6], old[3:6])
	}
	ours := fmt.Sprintf("%d of %d", r.Ours, r.Ran)
	if r.Chaos {
		cells[5] = ours
		return cells
	}
	cells[3], cells[4] = fmt.Sprintf("%d of %d", r.Theirs, r.Ran), ours
	if r.Alone {
		cells[3] = ""
	}
	return cells
}
