package cli

import (
	"io"
	"strings"

	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/transport/http/schema"
)

const textCut = "(The rest of the text is missing, because it was too long.)"

// printWorkerText prints an error with its stack trace, or a result. Each line has a margin, so
// that none can pass for a line of the report.
func printWorkerText(w io.Writer, indent, text, stackTrace string, isCut bool) {
	margin := indent + "| "
	for _, part := range []string{text, stackTrace} {
		for line := range strings.Lines(part) {
			line = strings.ReplaceAll(strings.TrimRight(line, "\r\n"), "\t", "    ")
			output.PrintIndented(w, margin, margin, line)
		}
	}
	if isCut {
		output.PrintIndented(w, indent, indent, textCut)
	}
}

// shortenLines cuts the lines that would bury a job's history, such as a JSON result.
func shortenLines(text string) (_ string, isShortened bool) {
	const lineRunesMax = 500
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		if runes := []rune(line); len(runes) > lineRunesMax {
			lines[i], isShortened = string(runes[:lineRunesMax])+"…", true
		}
	}
	return strings.Join(lines, "\n"), isShortened
}

// addTraceRows adds the trace of a message's job to a table of fields.
func addTraceRows(t *output.Table, traces *schema.JobTraces) {
	addRow(t, "Trace ID", traces.TraceID)
	addRow(t, "Trace", traces.TraceURL)
}

// printSection prints a worker's text under a heading, if there is such a text.
func printSection(w io.Writer, heading, text, stackTrace string, isCut bool) {
	if text != "" || stackTrace != "" {
		output.Printf(w, "\n%s\n", heading)
		printWorkerText(w, "", text, stackTrace, isCut)
	}
}
