package main

import (
	"fmt"
	"slices"
	"strings"
)

// memoryParts is the number of rows in a table of a worker's memory.
const memoryParts = 10

// jobTable has the figures of the contenders of one language.
type jobTable struct {
	language jobLanguage
	versions []string
	figures  map[jobCell]series
}

type jobCell struct{ contender, figure string }

func (t *jobTable) add(c contender, round int, o jobOutcome) {
	if o.Versions != "" && !slices.Contains(t.versions, o.Versions) {
		t.versions = append(t.versions, o.Versions)
	}
	for figure, value := range o.figures() {
		cell := jobCell{c.title, figure}
		if t.figures[cell] == nil {
			t.figures[cell] = series{}
		}
		t.figures[cell][round] = value
	}
}

// String returns Markdown with a table of the figures and a table of their ratios.
func (t *jobTable) String() string {
	var b strings.Builder
	l := t.language
	fmt.Fprintf(&b, "\n%s, with %d slots and %s jobs (%s):\n\n", l.title, l.slots, thousands(l.jobs), strings.Join(t.versions, ", "))
	columns := []string{jobRate, workerCPUTime, serverCPUTime, enqueueTime}
	writeRow(&b, "Client", columns, func(figure string) string { return figure })
	b.WriteString("|---|" + strings.Repeat("---:|", len(columns)) + "\n")
	for _, c := range l.contenders {
		writeRow(&b, c.title, columns, func(figure string) string {
			return medianAndRange(t.figures[jobCell{c.title, figure}].sorted())
		})
	}
	b.WriteString("\n| Figure | Compared | Ratio within a round | Target |\n|---|---|---:|---|\n")
	for _, r := range l.ratios {
		divisor, divisorTitle := jobCell{r.to.title, r.figure}, r.to.title
		if r.isPaired {
			divisor, divisorTitle = jobCell{r.of.title, bareEnqueueTime}, bareEnqueueTime
		}
		ratios := t.figures[jobCell{r.of.title, r.figure}].over(t.figures[divisor])
		if len(ratios) > 0 {
			fmt.Fprintf(&b, "| %s | %s / %s | %s | %s |\n", r.figure, r.of.title, divisorTitle, spread(ratios), r.verdict(ratios.median()))
		}
	}
	return b.String()
}

func (r jobRatio) verdict(median float64) string {
	result := map[bool]string{true: "met", false: "**missed**"}
	switch {
	case r.targetMin > 0:
		return fmt.Sprintf("At least %g: %s", r.targetMin, result[median >= r.targetMin])
	case r.targetMax > 0:
		return fmt.Sprintf("At most %g: %s", r.targetMax, result[median <= r.targetMax])
	}
	return ""
}

// memoryTable returns Markdown that shows whether a worker's memory grows with the number of jobs.
func memoryTable(l jobLanguage, c contender, o jobOutcome) string {
	var b strings.Builder
	fmt.Fprintf(&b, "\n%s, %s, with %d slots, at %s jobs per second:\n\n", l.title, c.title, l.slots, number(o.figures()[jobRate]))
	b.WriteString("| Up to job | Peak memory of the worker (MiB) |\n|---:|---:|\n")
	for part, peak := range o.peakBytes(memoryParts) {
		if peak > 0 {
			fmt.Fprintf(&b, "| %s | %.1f |\n", thousands((part+1)*l.jobs/memoryParts), float64(peak)/(1<<20))
		}
	}
	return b.String()
}
