package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"
)

// results are the figures of all rounds: by round, then broker, then workload.
type results struct {
	brokers   []broker
	workloads []workload
	duration  time.Duration
	load      string // of the machine before the first round
	rounds    [][][]figures
}

// round gives each broker its turn.
func (r *results) round(ctx context.Context) error {
	var round [][]figures
	for _, b := range r.brokers {
		f, err := measure(ctx, b, r.workloads, r.duration)
		if err != nil {
			return err
		}
		round = append(round, f)
	}
	r.rounds = append(r.rounds, round)
	return nil
}

// column is one of the figures.
type column struct {
	title string
	value func(figures) float64
	ratio bool // the first broker's is what others are compared with
}

var (
	acknowledged = column{"acknowledged a second", func(f figures) float64 { return f.acked }, true}
	confirmed    = column{"confirmed a second; more is a growing backlog", func(f figures) float64 { return f.confirmed }, false}
	processor    = column{"nodes' processor time a message, µs", func(f figures) float64 { return f.cpu }, true}
	delivery50   = column{"publish to delivery, p50, ms", func(f figures) float64 { return f.end50 }, false}
	delivery99   = column{"publish to delivery, p99, ms", func(f figures) float64 { return f.end99 }, false}
	confirm50    = column{"publish to confirm, p50, ms", func(f figures) float64 { return f.confirm50 }, false}
	confirm99    = column{"publish to confirm, p99, ms", func(f figures) float64 { return f.confirm99 }, false}
)

var backlogColumns = []column{
	{"filled, a second", func(f figures) float64 { return f.confirmed }, true},
	confirm99,
	{"a node's memory that can't be dropped, at most, MB", func(f figures) float64 { return f.memoryPeak }, true},
	{"… at rest, MB", func(f figures) float64 { return f.memory }, true},
	{"a node's disk, MB", func(f figures) float64 { return f.disk }, true},
	{"start of all nodes to the first delivery, s", func(f figures) float64 { return f.restart }, true},
	{"drained by one consumer, a second", func(f figures) float64 { return f.acked }, true},
}

// columns are what tells something of a workload. Where clients send as much as goes through, latency is the length of the queues.
func (w workload) columns() []column {
	if w.backlog > 0 {
		return backlogColumns
	}
	if w.rate == 0 {
		return []column{acknowledged, confirmed, processor}
	}
	return []column{processor, confirm50, confirm99, delivery50, delivery99}
}

// median is that of a figure over the rounds, and its ratios to the first broker's of the same round.
func (r *results) median(broker, workload int, c column) (value float64, ratios []float64) {
	var values []float64
	for _, round := range r.rounds {
		own, first := c.value(round[broker][workload]), c.value(round[0][workload])
		values, ratios = append(values, own), append(ratios, own/first)
	}
	return middle(values), ratios
}

func middle(values []float64) float64 {
	slices.Sort(values)
	return (values[(len(values)-1)/2] + values[len(values)/2]) / 2
}

// table is Markdown.
func (r *results) table() string {
	var b strings.Builder
	b.WriteString("| |")
	for _, broker := range r.brokers {
		fmt.Fprintf(&b, " %s |", broker.name())
	}
	b.WriteString("\n|---|" + strings.Repeat("---:|", len(r.brokers)) + "\n")
	for w, workload := range r.workloads {
		fmt.Fprintf(&b, "| **%s** |%s\n", workload.name, strings.Repeat(" |", len(r.brokers)))
		for _, c := range workload.columns() {
			fmt.Fprintf(&b, "| %s |", c.title)
			for k := range r.brokers {
				value, ratios := r.median(k, w, c)
				b.WriteString(" " + number(value))
				if c.ratio && k > 0 {
					fmt.Fprintf(&b, " (%s)", spread(ratios))
				}
				b.WriteString(" |")
			}
			b.WriteString("\n")
		}
	}
	return b.String()
}

// spread is the median of ratios, and the least and the greatest where they differ.
func spread(ratios []float64) string {
	text := func(ratio float64) string {
		if ratio < 1 {
			return fmt.Sprintf("%.2f", ratio)
		}
		return fmt.Sprintf("%.1f", ratio)
	}
	median := text(middle(ratios)) + " ×"
	if least, greatest := text(slices.Min(ratios)), text(slices.Max(ratios)); least != greatest {
		return median + "; " + least + " to " + greatest
	}
	return median
}

// number has two digits or more, thousands apart.
func number(v float64) string {
	if v < 100 {
		return fmt.Sprintf("%.1f", v)
	}
	return thousands(int(math.Round(v)))
}

func thousands(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return fmt.Sprintf("%s,%03d", thousands(n/1000), n%1000)
}

// backlog tells whether this is the series with a backlog, which has a table of its own.
func (r *results) backlog() bool { return r.workloads[0].backlog > 0 }

// method is the sentence above the table.
func (r *results) method(commit string) string {
	rounds := fmt.Sprintf("the median of %d rounds", len(r.rounds))
	if len(r.rounds) == 1 {
		rounds = "one round"
	}
	if !r.backlog() {
		rounds += fmt.Sprintf(" of %v for each workload", r.duration)
	}
	return fmt.Sprintf("At commit %s, %s, %d cores, load average %s before it began; %s. In brackets what others have of ours in the same round.",
		commit, time.Now().Format(time.DateOnly), runtime.NumCPU(), r.load, rounds)
}

func loadAverage() string {
	text, _ := os.ReadFile("/proc/loadavg")
	first, _, _ := strings.Cut(string(text), " ")
	return first
}

// What is written lies between these lines of the page.
const (
	begin        = "<!-- peers: begin (make bench-peers UPDATE=1 writes it) -->\n"
	beginBacklog = "<!-- peers with a backlog: begin -->\n"
	end          = "<!-- peers: end -->"
)

// update writes the table into a page, and the plot beside it.
func (r *results) update(page string) error {
	text, err := os.ReadFile(page)
	if err != nil {
		return err
	}
	marker := begin
	if r.backlog() {
		marker = beginBacklog
	}
	before, rest, ok1 := strings.Cut(string(text), marker)
	_, after, ok2 := strings.Cut(rest, end)
	if !ok1 || !ok2 {
		return errors.New(page + " lacks the markers of the table")
	}
	commit, err := exec.Command("git", "rev-parse", "--short", "HEAD").Output()
	if err != nil {
		return err
	}
	body := r.method(strings.TrimSpace(string(commit))) + "\n\n"
	if !r.backlog() {
		if err := os.WriteFile(filepath.Join(filepath.Dir(page), "images", "peers.svg"), []byte(r.plot()), 0o644); err != nil {
			return err
		}
		body += "![The same as bars](images/peers.svg)\n\n"
	}
	return os.WriteFile(page, []byte(before+marker+body+r.table()+end+after), 0o644)
}
