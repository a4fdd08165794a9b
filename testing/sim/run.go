package sim

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"runtime/pprof"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/testing/chaos/history"
	"github.com/triagemq/triagemq/testing/faketime"
)

// Options configures Run. Default sets everything except the seed.
type Options struct {
	Seed     uint64
	Nodes    int           // 3 or more
	Chaos    time.Duration // simulated duration of the fault phase
	Gap      time.Duration // maximum time between two messages of a publisher
	LogLevel string        // level of Report.Log

	// Standbys is the number of nodes in a second site. If Switches is not empty, the fault phase
	// consists of these switches between the sites, and Chaos is ignored.
	Standbys int
	Switches []Switch

	Faults []string // names of the faults to inject; empty for all

	// Mutate, if not nil, injects the same bug into every node's state machine. It returns the
	// entry to apply instead, and must not modify its argument.
	Mutate func(entry []byte) []byte

	// scenario, if not nil, is the fault phase.
	scenario func(*World)
}

// Default returns options for 15 minutes of faults in a cluster of three nodes.
func Default() Options {
	return Options{Nodes: 3, Chaos: 15 * time.Minute, Gap: 6 * time.Second, LogLevel: "info"}
}

// Report is the result of a run.
type Report struct {
	Options   Options
	Simulated time.Duration
	Took      time.Duration   // in real time
	Faults    map[string]int  // number of injections by kind
	Pauses    []time.Duration // longest time without a confirm during each of Options.Switches
	Violation *Violation      // first failure during the run; nil if none
	History   []byte          // for testing/chaos/checker
	Trace     *Trace
	Log       []byte // the last part of the nodes' logs
}

// Run runs a cluster and its clients through a schedule of faults. It does not check the history.
func Run(t *testing.T, o Options) *Report {
	dir, err := os.MkdirTemp(ramDir(), "triagemq-sim-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	r := &Report{Options: o, Faults: map[string]int{}}
	var recorded bytes.Buffer
	log := &tailBuffer{}
	began, progress := time.Now(), new(atomic.Int64)
	defer startWatchdog(o.Seed, progress)()
	faketime.Test(t, func(*testing.T) {
		logger := hclog.New(&hclog.LoggerOptions{Level: hclog.LevelFromString(o.LogLevel), Output: log})
		w := newWorld(o, dir, logger, progress)
		w.recorder = history.NewRecorder(&recorded, w.header())
		w.run()
		r.Simulated, r.Faults, r.Violation, r.Trace = time.Since(w.began), w.faultsByName, w.violation, &w.trace
		r.Pauses = w.sites.pauses
		if err := w.recorder.Flush(); err != nil {
			t.Error(err)
		}
	})
	r.Took, r.History, r.Log = time.Since(began), recorded.Bytes(), log.bytes()
	return r
}

// ramDir returns a directory in RAM, where an fsync costs nothing. If there is none, it returns "",
// which selects the default temporary directory.
func ramDir() string {
	const shared = "/dev/shm"
	if info, err := os.Stat(shared); err == nil && info.IsDir() {
		return shared
	}
	return ""
}

// hungAfter is how long simulated time may stop, in real time. A longer stop means a deadlock, or
// that a goroutine waits for a mutex whose owner waits for time to pass.
const hungAfter = 2 * time.Minute

// startWatchdog starts a goroutine that prints all stacks and panics if simulated time stops
// advancing.
func startWatchdog(seed uint64, progress *atomic.Int64) (stop func()) {
	stopped := make(chan struct{})
	go func() {
		tick := time.NewTicker(hungAfter)
		defer tick.Stop()
		for last := int64(-1); ; {
			select {
			case <-stopped:
				return
			case <-tick.C:
			}
			now := progress.Load()
			if now == last {
				_ = pprof.Lookup("goroutine").WriteTo(os.Stderr, 2)
				panic(fmt.Sprintf("sim: seed %d: simulated time has been stuck at %v for %v; look for a goroutine that waits for a mutex", seed, time.Duration(now), hungAfter))
			}
			last = now
		}
	}()
	return func() { close(stopped) }
}

func (w *World) header() history.Header {
	h := history.Header{Seed: w.options.Seed, Command: fmt.Sprintf("%s=%d go test -count=1 -run TestClustersOverSeeds ./testing/sim", seedVariable, w.options.Seed), Version: "sim"}
	for _, m := range w.machines {
		h.Nodes = append(h.Nodes, m.name)
	}
	for _, wl := range w.workloads {
		h.Workloads = append(h.Workloads, wl.info)
	}
	for i := range w.enabledFaults {
		h.Faults = append(h.Faults, w.enabledFaults[i].name)
	}
	return h
}

// seedVariable is the environment variable that selects a single seed.
const seedVariable = "TRIAGEMQ_SIM_SEED"

// Save writes the history, trace and log of a run to a new directory, and returns its path.
func (r *Report) Save() (dir string, err error) {
	if dir, err = os.MkdirTemp("", fmt.Sprintf("triagemq-sim-seed%d-", r.Options.Seed)); err != nil {
		return "", err
	}
	var trace bytes.Buffer
	if err := r.Trace.Write(&trace); err != nil {
		return dir, err
	}
	for name, content := range map[string][]byte{"history.jsonl": r.History, "trace.jsonl": trace.Bytes(), "nodes.log": r.Log} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			return dir, err
		}
	}
	return dir, nil
}
