package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/triagemq/triagemq/testing/bench"
)

// The generated part of a page lies between these markers.
const (
	begin        = "<!-- peers: begin (make bench-peers UPDATE=1 writes it) -->\n"
	beginBacklog = "<!-- peers with a backlog: begin -->\n"
	beginStreams = "<!-- streams: begin (make bench-streams UPDATE=1 writes it) -->\n"
	end          = "<!-- peers: end -->"
)

// report returns the Markdown for standard output, which has more detail than the page.
func (r *results) report() string {
	var b strings.Builder
	b.WriteString(r.method() + " Parentheses show the ratio to the first column within a round, as a median and a range.\n")
	for _, c := range r.comparisons() {
		fmt.Fprintf(&b, "\n## %s\n\n%s", c.title(), c.table(c.detailedRows))
	}
	for k, about := range r.Brokers {
		if about.Kind == kindTriageMQ {
			b.WriteString(r.targetTable(k) + r.behindRabbitMQ(k))
		}
	}
	return b.String()
}

// method says how the figures were measured.
func (r *results) method() string {
	text := r.conditions.String()
	if r.rounds() == 1 {
		text += " Each figure is from one round"
	} else {
		text += fmt.Sprintf(" Each figure is the median of %d rounds", r.rounds())
	}
	if r.Backlog == 0 {
		text += fmt.Sprintf(" of %g s, after a warm-up of %g s", r.Duration.Seconds(), r.WarmUp.Seconds())
	}
	var fsyncs []string
	for _, d := range r.Disks {
		if len(d.FsyncMillis) > 0 {
			millis := bench.Sorted(d.FsyncMillis).Median()
			fsyncs = append(fsyncs, fmt.Sprintf("%.2f ms on the %s", millis, d.name()))
		}
	}
	return text + ". Writing 1 KiB and calling fdatasync took " + strings.Join(fsyncs, ", and ") + "."
}

// update replaces the generated part of a page. Except after a run with -backlog, it also writes
// the chart into the images directory beside the page.
func (r *results) update(page string) error {
	marker, body := begin, r.method()
	if r.Backlog > 0 {
		marker = beginBacklog
		body += " Parentheses show the ratio to TriageMQ in the same round.\n"
	} else {
		body += "\n\n![Bar chart of the median confirm latency for each broker, workload and disk](images/peers.svg)\n"
	}
	comparisons := r.comparisons()
	for _, c := range comparisons {
		if len(comparisons) > 1 {
			body += "\n#### " + c.title() + "\n"
		}
		rows := c.compactRows
		if r.Backlog > 0 {
			rows = c.detailedRows
		}
		body += "\n" + c.table(rows)
	}
	if err := replaceTables(page, marker, body); err != nil || r.Backlog > 0 {
		return err
	}
	return os.WriteFile(filepath.Join(filepath.Dir(page), "images", "peers.svg"), []byte(r.plot()), 0o644)
}

// replaceTables replaces the part of a page that lies between marker and the next end marker.
func replaceTables(page, marker, body string) error {
	text, err := os.ReadFile(page)
	if err != nil {
		return err
	}
	before, rest, ok1 := strings.Cut(string(text), marker)
	_, after, ok2 := strings.Cut(rest, end)
	if !ok1 || !ok2 {
		return fmt.Errorf("%s does not contain the table markers", page)
	}
	return os.WriteFile(page, []byte(before+marker+body+end+after), 0o644)
}
