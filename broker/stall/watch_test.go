package stall

import (
	"testing"
	"time"
)

// node is a Watch with one task of each kind, and with simulated time and page faults.
type node struct {
	apply, write Task
	pageFaults   uint64
	now          time.Time
	watch        *Watch
	report       Report
}

func newNode() *node {
	n := &node{apply: Task{Name: "apply", Urgent: true}, write: Task{Name: "write"}, now: time.Unix(0, 0)}
	n.watch = NewWatch(5*time.Second, &n.apply, &n.write)
	n.watch.pageFaults = func() uint64 { return n.pageFaults }
	n.watch.Sample(n.now)
	return n
}

// run lets time pass while the process runs.
func (n *node) run(d time.Duration) {
	for range d / Interval {
		n.pause(Interval)
	}
}

// pause lets time pass without a sample, and then takes one.
func (n *node) pause(d time.Duration) {
	n.now = n.now.Add(d)
	n.report = n.watch.Sample(n.now)
}

// repeat calls step every four seconds for a minute.
func (n *node) repeat(step func()) {
	for range 15 {
		step()
		n.run(4 * time.Second)
	}
}

func TestWatch(t *testing.T) {
	const second, ms = time.Second, time.Millisecond
	for name, test := range map[string]struct {
		story func(n *node)
		want  Report
	}{
		"idle":           {func(n *node) { n.run(time.Minute) }, Report{}},
		"a long entry":   {func(n *node) { n.apply.Begin(); n.run(900 * ms) }, Report{Delay: 900 * ms}},
		"a late entry":   {func(n *node) { n.apply.Begin(); n.run(second) }, Report{"apply", false, second}},
		"almost stuck":   {func(n *node) { n.apply.Begin(); n.run(10900 * ms) }, Report{"apply", false, 10900 * ms}},
		"a hung entry":   {func(n *node) { n.apply.Begin(); n.run(11 * second) }, Report{"apply", true, 11 * second}},
		"a long write":   {func(n *node) { n.write.Begin(); n.run(4900 * ms) }, Report{}},
		"a late write":   {func(n *node) { n.write.Begin(); n.run(5 * second) }, Report{"write", false, 5 * second}},
		"a hung write":   {func(n *node) { n.write.Begin(); n.run(15 * second) }, Report{"write", true, 15 * second}},
		"a 16 MiB entry": {func(n *node) { n.apply.BeginSized(16 << 20); n.run(2 * second) }, Report{Delay: 720 * ms}},
		"a small entry that delivers 16 MiB": {
			func(n *node) { n.apply.BeginSized(50); n.apply.Extend(16 << 20); n.run(2 * second) }, Report{Delay: 720 * ms},
		},
		"a large entry that is almost stuck": {
			func(n *node) { n.apply.BeginSized(16 << 20); n.run(12 * second) }, Report{"apply", false, 10720 * ms},
		},
		"a paused process": {func(n *node) { n.apply.Begin(); n.pause(time.Hour) }, Report{Delay: 2 * Interval}},
		"an entry that ends at last": {
			func(n *node) { n.apply.Begin(); n.run(time.Minute); n.apply.End(); n.apply.Begin(); n.run(Interval) }, Report{},
		},
		"a slow disk": {func(n *node) { n.write.Begin(); n.repeat(n.write.Step) }, Report{}},
		"an entry that waits for a slow disk": {
			func(n *node) { n.apply.Begin(); n.write.Begin(); n.repeat(n.write.Step) }, Report{"apply", false, time.Minute},
		},
		"an entry that reads many pages": {
			func(n *node) { n.apply.Begin(); n.repeat(func() { n.pageFaults++ }) }, Report{"apply", false, time.Minute},
		},
		"a hung write while entries are applied": {
			func(n *node) { n.write.Begin(); n.repeat(n.apply.Step) }, Report{"write", true, time.Minute},
		},
		"a hung write, and an entry that has waited longer": {
			func(n *node) { n.apply.Begin(); n.run(second); n.write.Begin(); n.repeat(func() { n.pageFaults++ }) }, Report{"write", true, time.Minute},
		},
		"a late entry before a late write": {
			func(n *node) { n.apply.Begin(); n.run(second); n.write.Begin(); n.run(5 * second) }, Report{"apply", false, 6 * second},
		},
		"a reset": {func(n *node) { n.write.Begin(); n.run(time.Minute); n.watch.Reset(); n.run(5 * second) }, Report{"write", false, 5 * second}},
	} {
		n := newNode()
		test.story(n)
		if n.report != test.want {
			t.Errorf("%s: the report is %+v, want %+v", name, n.report, test.want)
		}
	}
}

// TestStallOutranksDelay uses the shortest step limit, which is below the limit of urgent tasks.
func TestStallOutranksDelay(t *testing.T) {
	n := newNode()
	n.watch.stepLimit = 500 * time.Millisecond
	n.apply.Begin()
	n.run(300 * time.Millisecond)
	n.write.Begin()
	n.run(500 * time.Millisecond)
	if n.report.Stalled != "write" {
		t.Errorf("the report is %+v, want the stalled write", n.report)
	}
}
