package main

import (
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/triagemq/triagemq/testing/faketime"
)

// load is what a machine does, in processors.
type load struct {
	used, idle float64
	hidden     bool          // the idle time
	stall      time.Duration // of each look
}

// machine sums up a load that the test changes.
type machine struct {
	mu               sync.Mutex // guards what follows
	load             load
	at               time.Time
	usedSum, idleSum time.Duration
}

func (m *machine) advance() (l load, used, idle time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	passed := float64(time.Since(m.at))
	m.at, m.usedSum, m.idleSum = time.Now(), m.usedSum+time.Duration(passed*m.load.used), m.idleSum+time.Duration(passed*m.load.idle)
	return m.load, m.usedSum, m.idleSum
}

func (m *machine) used() time.Duration {
	l, used, _ := m.advance()
	time.Sleep(l.stall) //test:faketime onMachine has opened the bubble
	return used
}

func (m *machine) idle() (time.Duration, bool) {
	l, _, idle := m.advance()
	return idle, !l.hidden
}

// run has a load for so long, and tells whether goroutines then have one processor.
func (m *machine) run(l load, d time.Duration) (one bool) {
	m.advance()
	m.mu.Lock()
	m.load = l
	m.mu.Unlock()
	time.Sleep(d)
	synctest.Wait()
	return runtime.GOMAXPROCS(0) == 1
}

// onMachine runs a test beside adaptProcessors, and wants all processors back after it.
func onMachine(t *testing.T, setting string, test func(*testing.T, *machine)) {
	t.Helper()
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	runtime.SetDefaultGOMAXPROCS()
	all := runtime.GOMAXPROCS(0)
	if all == 1 {
		t.Skip("this machine has one processor")
	}
	faketime.Test(t, func(t *testing.T) {
		runtime.SetDefaultGOMAXPROCS() // which faketime takes away from the race detector
		m := &machine{at: time.Now()}
		stop := adaptProcessors(m, func(name string) string { return map[string]string{"GOMAXPROCS": setting}[name] })
		defer stop()
		test(t, m)
		if stop(); runtime.GOMAXPROCS(0) != all {
			t.Errorf("%d of %d processors after the stop", runtime.GOMAXPROCS(0), all)
		}
	})
}

var fullMachine = load{used: 0.3, idle: 0.2}

func TestOneProcessorOnAFullMachine(t *testing.T) {
	for name, c := range map[string]struct {
		load    load
		setting string
		one     bool
	}{
		"full":              {load: fullMachine, one: true},
		"a processor idles": {load: load{used: 0.3, idle: 0.7}},
		"the node idles":    {load: load{used: 0.01}},
		"the node is busy":  {load: load{used: 0.7}},
		"nobody tells":      {load: load{used: 0.3, hidden: true}},
		"the operator's":    {load: fullMachine, setting: "2"},
	} {
		t.Run(name, func(t *testing.T) {
			onMachine(t, c.setting, func(t *testing.T, m *machine) {
				if m.run(c.load, judgeEvery/2) {
					t.Fatal("one processor at once")
				}
				for range 5 {
					if got := m.run(c.load, judgeEvery); got != c.one {
						t.Fatalf("one processor: %v", got)
					}
				}
			})
		})
	}
}

func TestAllProcessorsComeBack(t *testing.T) {
	for name, c := range map[string]struct {
		load   load
		within time.Duration
	}{
		"the node computes":  {load{used: 1}, lookEvery},
		"the node stalls":    {load{used: 0.3, stall: 2 * lookLate}, 2 * lookEvery},
		"the node gets busy": {load{used: 0.7}, judgeEvery},
		"a processor idles":  {load{used: 0.3, idle: 1}, judgeEvery},
		"the node idles":     {load{}, judgeEvery},
	} {
		t.Run(name, func(t *testing.T) {
			onMachine(t, "", func(t *testing.T, m *machine) {
				if !m.run(fullMachine, judgeEvery+stayLeast) {
					t.Fatal("all processors on a full machine")
				}
				if m.run(c.load, c.within) {
					t.Fatalf("one processor after %v", c.within)
				}
				if !m.run(fullMachine, 2*judgeEvery) {
					t.Fatal("all processors when the machine is as before")
				}
			})
		})
	}
}

func TestOneProcessorIsTriedMoreAndMoreRarely(t *testing.T) {
	stalling := load{used: 0.3, stall: 2 * lookLate}
	onMachine(t, "", func(t *testing.T, m *machine) {
		tries := func(d time.Duration) (count int) {
			for began, was := time.Now(), true; time.Since(began) < d; {
				one := m.run(stalling, lookLate)
				if one && !was {
					count++
				}
				was = one
			}
			return count
		}
		tries(5 * time.Minute)
		if got := tries(5 * time.Minute); got < 4 || got > 5 {
			t.Errorf("%d tries in five minutes", got)
		}
		if !m.run(fullMachine, 2*retryMax) {
			t.Fatal("all processors when the stalls are over")
		}
		if got := tries(3 * stayLeast); got != 2 {
			t.Errorf("%d tries in the first seconds after a long stay", got)
		}
	})
}
