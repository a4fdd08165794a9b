package main

import (
	"fmt"
	"strings"

	"github.com/triagemq/triagemq/testing/bench"
)

// streamResults are the figures of a streamPlan.
type streamResults struct {
	streamPlan
	conditions
	columns     []streamColumn
	largeStream *largeResults // nil if it was not measured
}

// report returns the results as Markdown.
func (r *streamResults) report() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s Messages are %s bytes.", r.conditions, thousands(r.bodyBytes))
	if len(r.columns) > 0 {
		fmt.Fprintf(&b, " The replayed stream has %s messages. The steady publisher sends %s messages per second, beside %d readers. Each cell shows the median and the range of %d rounds.\n\n",
			thousands(r.messages), thousands(r.rate), r.readers, r.rounds)
		r.writeComparison(&b)
	} else {
		b.WriteString("\n")
	}
	if r.largeStream != nil {
		r.writeLarge(&b)
	}
	return b.String()
}

func (r *streamResults) writeComparison(b *strings.Builder) {
	writeHeader(b, r.columns, func(c streamColumn) string { return c.name })
	for _, m := range streamMeasures {
		writeRow(b, m.title, r.columns, func(c streamColumn) string { return medianAndRange(c.values[m]) })
	}
}

func (r *streamResults) writeLarge(b *strings.Builder) {
	l := r.largeStream
	memory := func(use memoryUse) string {
		return fmt.Sprintf("%.0f (%+.0f); RSS %.0f (%+.0f)", use.unreclaimable, use.unreclaimable-l.empty.unreclaimable, use.rss, use.rss-l.empty.rss)
	}
	fmt.Fprintf(b, "\n| A TriageMQ stream with %s messages | Result |\n|---|---:|\n", thousands(r.large))
	for _, row := range [][2]string{
		{"Appends confirmed per second, with a minimal AMQP client", number(l.fillPerSecond)},
		{"Disk space per node, including the log (MB)", number(l.diskMB)},
		{"Memory of a node while the stream is empty (MB)", fmt.Sprintf("%.0f; RSS %.0f", l.empty.unreclaimable, l.empty.rss)},
		{"Peak memory while it is filled at full speed (MB)", fmt.Sprintf("%.0f", l.peakMB)},
		{"Memory with all messages (MB; increase in parentheses)", memory(l.filled)},
		{"Memory after the restarts and seeks (MB; increase in parentheses)", memory(l.restarted)},
		{"Restart of a node after SIGKILL (s)", medianAndRange(l.afterKill)},
		{"Restart of a node after SIGTERM (s)", medianAndRange(l.afterTerminate)},
		{"Seek to a timestamp with a cold page cache (ms)", medianAndRange(l.seeks)},
	} {
		fmt.Fprintf(b, "| %s | %s |\n", row[0], row[1])
	}
}

func medianAndRange(values []float64) string {
	switch len(values) {
	case 0:
		return "n/a"
	case 1:
		return number(values[0])
	}
	d := bench.Sorted(values)
	return fmt.Sprintf("%s (%s to %s)", number(d.Median()), number(d.Min()), number(d.Max()))
}
