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

// Options say what Run does. Default has all but the seed.
type Options struct {
	Seed     uint64
	Nodes    int           // 3 or more
	Chaos    time.Duration // simulated time in which faults come; a warm-up and a drain are added
	Gap      time.Duration // at most so long between two messages of a publisher
	LogLevel string        // of what is in Report.Log

	Faults []string // that are drawn, by name; none: all that there are

	// Mutate makes every node's state machine wrong in the same way: it may replace an entry by another one. It must not write to it. nil: they are as they are.
	Mutate func(entry []byte) []byte
}

// Default is a quarter of an hour in a cluster of three.
func Default() Options {
	return Options{Nodes: 3, Chaos: 15 * time.Minute, Gap: 6 * time.Second, LogLevel: "info"}
}

// Report is what came of a run.
type Report struct {
	Options   Options
	Simulated time.Duration
	Took      time.Duration  // in real time
	Faults    map[string]int // strikes by kind
	Violation *Violation     // what the driver has seen; nil: nothing wrong
	History   []byte         // for testing/chaos/checker
	Trace     *Trace
	Log       []byte // the end of what the nodes logged
}

// Run runs a cluster with its clients through a schedule of faults. It does not judge the history.
func Run(t *testing.T, o Options) *Report {
	dir, err := os.MkdirTemp(memoryFolder(), "triagemq-sim-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	r := &Report{Options: o, Faults: map[string]int{}}
	var recorded bytes.Buffer
	log := &tail{}
	began, beat := time.Now(), new(atomic.Int64)
	defer watch(o.Seed, beat)()
	faketime.Test(t, func(*testing.T) {
		logger := hclog.New(&hclog.LoggerOptions{Level: hclog.LevelFromString(o.LogLevel), Output: log})
		w := newWorld(o, dir, logger, beat)
		w.recorder = history.NewRecorder(&recorded, w.header())
		w.run()
		r.Simulated, r.Faults, r.Violation, r.Trace = time.Since(w.began), w.struck, w.violated, &w.trace
		if err := w.recorder.Flush(); err != nil {
			t.Error(err)
		}
	})
	r.Took, r.History, r.Log = time.Since(began), recorded.Bytes(), log.bytes()
	return r
}

// memoryFolder is a folder where an fsync costs nothing; "" where the machine has none: the usual one for temporary files.
func memoryFolder() string {
	const shared = "/dev/shm"
	if info, err := os.Stat(shared); err == nil && info.IsDir() {
		return shared
	}
	return ""
}

// hungAfter is how long, in real time, simulated time may stand still: somebody then waits for a mutex whose owner waits for time to pass, or for ever.
const hungAfter = 2 * time.Minute

// watch ends the process, with all stacks, when simulated time stands still.
func watch(seed uint64, beat *atomic.Int64) (stop func()) {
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
			now := beat.Load()
			if now == last {
				_ = pprof.Lookup("goroutine").WriteTo(os.Stderr, 2)
				panic(fmt.Sprintf("sim: seed %d: time has stood still at %v for %v: see who waits for a mutex", seed, time.Duration(now), hungAfter))
			}
			last = now
		}
	}()
	return func() { close(stopped) }
}

func (w *World) header() history.Header {
	h := history.Header{Seed: w.options.Seed, Command: fmt.Sprintf("%s=%d go test -count=1 -run TestSeeds ./testing/sim", seedVariable, w.options.Seed), Version: "sim"}
	for _, m := range w.machines {
		h.Nodes = append(h.Nodes, m.name)
	}
	for _, l := range w.workloads {
		h.Workloads = append(h.Workloads, l.about)
	}
	for i := range w.drawn {
		h.Faults = append(h.Faults, w.drawn[i].name)
	}
	return h
}

// seedVariable is the name of the environment variable that has one seed run alone.
const seedVariable = "TRIAGEMQ_SIM_SEED"

// Save writes what a failed run leaves to a folder of its own, and returns its name.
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
