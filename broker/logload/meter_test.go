package logload

import (
	"maps"
	"math"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
)

const (
	ms         = time.Millisecond
	limitBytes = 1000
)

var start = time.Unix(1_800_000_000, 0)

// entry describes an entry that begins and ends at times after start.
type entry struct {
	began, ended, apply time.Duration
	sizeBytes           int
	leftWaiting         bool
}

// commit passes an entry to m, and returns the busy time that it adds.
func commit(m *Meter, e entry) time.Duration {
	before := m.Counts().BusySeconds
	m.Applied(e.sizeBytes, e.apply)
	m.Committed(replicated.EntryReport{
		Entry: make([]byte, e.sizeBytes), Began: start.Add(e.began), Ended: start.Add(e.ended),
		LimitBytes: limitBytes, LeftWaiting: e.leftWaiting,
	})
	return time.Duration(math.Round(1e6*(m.Counts().BusySeconds-before))) * time.Microsecond
}

func TestBusyTimeOfAnEntry(t *testing.T) {
	for name, c := range map[string]struct {
		entry
		want time.Duration
	}{
		"small, on a slow disk":    {entry{ended: 100 * ms, sizeBytes: 10}, ms},
		"half full":                {entry{ended: 10 * ms, apply: 2 * ms, sizeBytes: 500}, 6 * ms},
		"larger than the limit":    {entry{ended: 10 * ms, sizeBytes: 16 * limitBytes}, 10 * ms},
		"with heavy commands":      {entry{ended: 30 * ms, apply: 29 * ms}, 29 * ms},
		"small, with more waiting": {entry{ended: 10 * ms, sizeBytes: 10, leftWaiting: true}, 10 * ms},
		"after a slower entry":     {entry{ended: 10 * ms, apply: time.Second}, 10 * ms},
	} {
		if got := commit(NewMeter(), c.entry); got != c.want {
			t.Errorf("an entry that is %s keeps the log busy for %v, want %v", name, got, c.want)
		}
	}
}

func TestAllTimeIsBusyWhileCommandsWaitOnANode(t *testing.T) {
	m := NewMeter()
	expect := func(when string, began, want time.Duration) {
		t.Helper()
		if got := commit(m, entry{began: began, ended: began + 10*ms}); got != want {
			t.Errorf("%s, an empty entry adds %v of busy time, want %v", when, got, want)
		}
	}
	expect("before any report", 0, 0)
	m.SetWaiting(start.Add(100*ms), "n2", true)
	m.SetWaiting(start.Add(102*ms), "n2", true)
	m.SetWaiting(start.Add(103*ms), "n3", false)
	expect("after a report", 105*ms, 15*ms)
	expect("after a pause", 120*ms, 15*ms)
	m.SetWaiting(start.Add(131*ms), "n2", false)
	expect("after the wait has ended", 140*ms, 0)
	m.SetWaiting(start.Add(205*ms), "n2", true)
	expect("with a report during the entry", 200*ms, 10*ms)
	expect("after the node has failed", 200*ms+reportLifetime, 0)
	if len(m.waiting) > 0 {
		t.Errorf("the meter keeps the expired reports %v", m.waiting)
	}
}

func TestPeriods(t *testing.T) {
	m := NewMeter()
	commit(m, entry{ended: time.Second, apply: 250 * ms, sizeBytes: limitBytes})
	want := Totals{Seconds: 4, BusySeconds: 1, CommitSeconds: 0.75, ApplySeconds: 0.25, Entries: 1, Bytes: limitBytes}
	if got := m.EndPeriod(4 * time.Second); got != want || got.BusyShare() != 0.25 {
		t.Errorf("the first period is %+v, want %+v", got, want)
	}
	if got := m.EndPeriod(0); got != (Totals{}) || got.BusyShare() != 0 || got.Mean(0) != 0 {
		t.Errorf("an empty period is %+v with the share %v, want zeros", got, got.BusyShare())
	}
	if got := (Totals{Seconds: 5, BusySeconds: 20}).BusyShare(); got != 1 {
		t.Errorf("an entry that outlasts its period gives the share %v, want 1", got)
	}
}

func TestHistogram(t *testing.T) {
	h := Histogram{bounds: []float64{1, 10}}
	for _, value := range []float64{0, 1, 2, 11} {
		h.add(value)
	}
	want := map[float64]uint64{1: 2, 10: 3}
	if got := h.Buckets(); !maps.Equal(got, want) || h.Count != 4 || h.Sum != 14 {
		t.Errorf("got the buckets %v of %d values with the sum %v, want %v of 4 with the sum 14", got, h.Count, h.Sum, want)
	}
	m := NewMeter()
	m.Applied(1<<30, time.Hour)
	if counts := m.Counts(); counts.ApplyTimes.Buckets()[1] != 0 || counts.ApplyTimes.Count != 1 {
		t.Errorf("a value above all bounds is counted as %+v", counts.ApplyTimes)
	}
}
