package main

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// comparison is the content of one table: brokers with the same number of nodes, on one disk.
type comparison struct {
	*results
	disk    disk
	single  bool
	columns []int // indexes of the brokers that were measured
}

// comparisons returns those of three nodes first, and then those of a single node.
func (r *results) comparisons() (all []comparison) {
	for _, single := range []bool{false, true} {
		for _, d := range r.Disks {
			c := comparison{results: r, disk: d, single: single}
			for k, b := range r.Brokers {
				if b.single() == single && slices.ContainsFunc(r.Samples, func(s sample) bool { return s.Disk == d.ID && s.Broker == k }) {
					c.columns = append(c.columns, k)
				}
			}
			if len(c.columns) > 0 {
				all = append(all, c)
			}
		}
	}
	return all
}

func (c comparison) title() string {
	if c.single {
		return "Single node, " + c.disk.name()
	}
	return "Three nodes, " + c.disk.name()
}

// A broker that cannot sustain a fixed rate gets a mark, because its latencies are not comparable
// between runs of different durations.
const (
	behindMark = " †"
	behindNote = "† The broker did not keep up with the offered rate. Its latencies include the time that messages waited in the publisher, which grows throughout the measurement."
)

// row is a line of a table. It has a function that formats the cell of a broker.
type row struct {
	title string
	cell  func(broker int) string
}

// table returns a Markdown table with a group of rows for each workload that was measured.
func (c comparison) table(rows func(workload) []row) string {
	var b strings.Builder
	writeHeader(&b, c.columns, func(k int) string { return c.Brokers[k].Name })
	for _, w := range c.workloads() {
		if !c.has(w) {
			continue
		}
		fmt.Fprintf(&b, "| **%s** |%s\n", w.name, strings.Repeat(" |", len(c.columns)))
		for _, line := range rows(w) {
			writeRow(&b, line.title, c.columns, line.cell)
		}
	}
	if strings.Contains(b.String(), behindMark) {
		b.WriteString("\n" + behindNote + "\n")
	}
	return b.String()
}

// writeHeader begins a Markdown table with one right-aligned column of figures for each column.
func writeHeader[C any](b *strings.Builder, columns []C, name func(C) string) {
	writeRow(b, "Metric", columns, name)
	b.WriteString("|---|" + strings.Repeat("---:|", len(columns)) + "\n")
}

func writeRow[C any](b *strings.Builder, title string, columns []C, cell func(C) string) {
	fmt.Fprintf(b, "| %s |", title)
	for _, column := range columns {
		fmt.Fprintf(b, " %s |", cell(column))
	}
	b.WriteString("\n")
}

func (c comparison) has(w workload) bool {
	return slices.ContainsFunc(c.Samples, func(s sample) bool {
		return s.Disk == c.disk.ID && s.Workload == w.id && slices.Contains(c.columns, s.Broker)
	})
}

// value formats the median of a figure.
func (c comparison) value(broker int, w workload, m measure) string {
	s := c.series(c.disk.ID, broker, w.id, m)
	if len(s) == 0 {
		return "n/a"
	}
	if m == confirmed && w.rate > 0 && !w.keepsUp(s.median()) {
		return number(s.median()) + behindMark
	}
	return number(s.median())
}

// detailedRows has a row for each measure, with the ratio to the first column.
func (c comparison) detailedRows(w workload) (rows []row) {
	for _, m := range w.measures {
		rows = append(rows, row{m.title, func(k int) string {
			ratios := c.series(c.disk.ID, k, w.id, m).over(c.series(c.disk.ID, c.columns[0], w.id, m))
			if k == c.columns[0] || len(ratios) == 0 {
				return c.value(k, w, m)
			}
			return fmt.Sprintf("%s (%s)", c.value(k, w, m), spread(ratios))
		}})
	}
	return rows
}

// compactRows has no ratios, and puts both percentiles of a latency in one row.
func (c comparison) compactRows(w workload) (rows []row) {
	both := func(title string, p50, p99 measure) row {
		return row{title, func(k int) string { return c.value(k, w, p50) + " / " + c.value(k, w, p99) }}
	}
	for _, m := range w.measures {
		switch m {
		case confirm50:
			rows = append(rows, both("Confirm latency, p50 / p99 (ms)", confirm50, confirm99))
		case delivery50:
			rows = append(rows, both("End-to-end latency, p50 / p99 (ms)", delivery50, delivery99))
		case confirm99, delivery99:
		default:
			rows = append(rows, row{m.title, func(k int) string { return c.value(k, w, m) }})
		}
	}
	return rows
}

// spread formats the median of ratios, and their range if they differ.
func spread(ratios series) string {
	text := func(ratio float64) string {
		if ratio < 10 {
			return fmt.Sprintf("%.2f", ratio)
		}
		return number(ratio)
	}
	middle := text(ratios.median()) + " ×"
	least, greatest := text(ratios.sorted().Min()), text(ratios.sorted().Max())
	if least != greatest {
		return middle + "; " + least + " to " + greatest
	}
	return middle
}

// number formats a figure with at least two significant digits and with thousands separators.
func number(v float64) string {
	switch {
	case v < 1:
		return fmt.Sprintf("%.2f", v)
	case v < 99.95:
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
