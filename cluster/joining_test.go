package cluster

import (
	"slices"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/faketime"
)

func TestWhatWaitsForMore(t *testing.T) {
	const ms = time.Millisecond
	flood := proposal{items: 12, bytes: 300 << 10, took: 3 * ms, behind: 2}
	few := proposal{items: 3, bytes: 3 << 10, took: ms, behind: 1, behindBytes: 1 << 10}
	for name, c := range map[string]struct {
		last       proposal
		ago        time.Duration
		waitingKiB int64
		want       time.Duration
	}{
		"a lone publisher and its consumer": {proposal{items: 2, bytes: 2000, took: 9 * ms, behind: 1}, 0, 1, 0},
		"large messages, one at a time":     {proposal{items: 1, bytes: 100 << 10, took: 3 * ms}, 0, 100, 0},
		"some clients":                      {proposal{items: 4, bytes: 8000, took: 3 * ms, behind: 1}, 0, 1, ms},
		"many with little under way":        {proposal{items: 12, bytes: 8000, took: 3 * ms, behind: 1}, 0, 1, ms},
		"all that there was":                {proposal{items: 12, bytes: 30_000, took: 3 * ms}, 8 * ms, 1, ms},
		"a flood":                           {flood, 0, 100, 3 * ms},
		"a flood and a slow disk":           {proposal{items: 12, bytes: 300 << 10, took: 15 * ms, behind: 2}, 0, 100, 4 * ms},
		"enough for an entry":               {flood, 0, 512, 0},
		"some that wait are back":           {few, ms, 4, 0},
		"most of them":                      {few, ms, 3, ms},
		"as much from steady clients":       {few, 5 * ms, 4, ms},
		"many that wait are back":           {proposal{items: 20, bytes: 40 << 10, took: 3 * ms, behind: 9, behindBytes: 24 << 10}, 0, 60, 0},
		"as much of a flood":                {flood, 0, 300, 3 * ms},
		"after a flood":                     {flood, 60 * ms, 1, 0},
	} {
		var j joining
		now := time.Now()
		j.applied(now, c.last)
		got, enough := j.wait(now.Add(c.ago))
		if c.waitingKiB<<10 >= enough {
			got = 0
		}
		if got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

func TestEntriesGrowWhileTheyAreQuick(t *testing.T) {
	var j joining
	for i, step := range []struct{ kib, millis, wantKiB int }{
		{32, 1, 256}, // what a thin link lets pass at once proves nothing
		{256, 30, 256},
		{256, 4, 512},
		{1, 2, 512},
		{512, 8, 1024},
		{1024, 16, 1024},
		{1024, 30, 1024},
		{1024, 1700, 256},
	} {
		j.applied(time.Now(), proposal{items: 1, bytes: step.kib << 10, took: time.Duration(step.millis) * time.Millisecond})
		if got := j.entryBytes() >> 10; got != step.wantKiB {
			t.Errorf("step %d, %+v: %d KiB", i, step, got)
		}
	}
}

// TestAFloodIsAwaitedWhileItComes: many clients that each wait for their confirm make entries like a flood's, and send nothing more until they have it.
func TestAFloodIsAwaitedWhileItComes(t *testing.T) {
	for name, c := range map[string]struct {
		later, kib int // items, one in each millisecond
		want       time.Duration
	}{
		"nothing waits":        {0, 0, 0},
		"all wait for answers": {0, 1, joinWait},
		"one straggler":        {1, 1, 2 * joinWait},
		"more keeps coming":    {9, 1, joinWaitMax},
		"all are back":         {9, 10, 3 * joinWait / 2},
	} {
		t.Run(name, func(t *testing.T) {
			faketime.Test(t, func(t *testing.T) {
				g := newGroup(testConfig(t, "n1"), newTestMachine())
				defer g.cancel()
				p := proposer{reign: newReign(g, nil, 1), timer: time.NewTimer(time.Hour)}
				p.open()
				p.joining.applied(time.Now(), proposal{items: 12, bytes: 30_000, took: 9 * time.Millisecond, behind: 2})
				admit := func() {
					if err := p.admit(nil, nil, item{data: make([]byte, c.kib<<10)}); err != nil {
						t.Error(err)
					}
				}
				admit()
				for k := range time.Duration(c.later) {
					defer time.AfterFunc(k*joinWait+joinWait/2, admit).Stop()
				}
				began := time.Now()
				if p.join(); time.Since(began) != c.want {
					t.Errorf("waited for %v, want %v", time.Since(began), c.want)
				}
			})
		})
	}
}

func TestWhatWasSentAheadHasAnEntryOfItsOwn(t *testing.T) {
	r := &reign{space: make(chan struct{})}
	for _, kiB := range []int{1, 2, 512, 3, 511, 500, 600, 4} {
		r.queue = append(r.queue, item{data: make([]byte, kiB<<10)})
	}
	var items []int
	for len(r.queue) > 0 {
		items = append(items, len(r.take(nil, entryBytesMax)))
	}
	if want := []int{2, 1, 3, 1, 1}; !slices.Equal(items, want) {
		t.Errorf("entries of %v items, want %v", items, want)
	}
}
