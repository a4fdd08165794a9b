package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/logstore"
	"github.com/triagemq/triagemq/testing/chaos/history"
)

// World is a simulated cluster with its clients. One goroutine, the driver, injects and heals
// faults. It does so only while all other goroutines are blocked.
type World struct {
	options         Options
	rng             *rand.Rand // used only by the driver
	network         *network
	machines        []*machine
	workloads       []*workload
	processes       sync.WaitGroup
	clients         sync.WaitGroup
	recorder        *history.Recorder
	logger          hclog.Logger
	dir             string // parent of the data directories
	dataDirCount    int
	scheduled       []action
	enabledFaults   []fault
	faultCount      int
	faultsByName    map[string]int // number of injections
	activeFaults    []*activeFault
	wake            chan struct{} // wakes the driver; capacity 1
	progress        *atomic.Int64 // simulated nanoseconds, for the watchdog
	began           time.Time
	digestsRecorded time.Time // when digests were last added to the history
	leadership      replicated.Leadership

	sites siteChecker

	skewedMachine *machine  // last machine whose clock was shifted, or nil
	clockHealed   time.Time // when that clock was corrected

	mu          sync.Mutex // guards the fields below
	trace       Trace
	fatalErrors []fatalError
	violation   *Violation
}

// action is a function that the driver runs at a given time.
type action struct {
	at time.Time
	do func()
}

// fatalError is an unrecoverable error that a process has reported.
type fatalError struct {
	process *process
	cause   error
}

func (w *World) reportFatal(e fatalError) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.fatalErrors = append(w.fatalErrors, e)
	signal(w.wake)
}

// newDataDir returns an unused path for a data directory.
func (w *World) newDataDir() string {
	w.dataDirCount++
	return filepath.Join(w.dir, strconv.Itoa(w.dataDirCount))
}

func newWorld(o Options, dir string, logger hclog.Logger, progress *atomic.Int64) *World {
	w := &World{
		options: o, rng: rand.New(rand.NewPCG(o.Seed, 1)), logger: logger, progress: progress, dir: dir, workloads: workloads(), enabledFaults: faultsNamed(o.Faults), faultsByName: map[string]int{}, wake: make(chan struct{}, 1),
		began: time.Now(), trace: Trace{Seed: o.Seed, Digests: map[uint64]Digest{}},
	}
	latencies := []time.Duration{0, 200 * time.Microsecond, 2 * time.Millisecond}
	w.network = newNetwork(rand.New(rand.NewPCG(o.Seed, 2)), latencies[w.rng.IntN(len(latencies))])
	writes := latencies[w.rng.IntN(len(latencies))]
	for i := range o.Nodes + o.Standbys {
		m := &machine{world: w, name: fmt.Sprintf("n%d", i+1), host: w.network.addHost(fmt.Sprintf("127.0.0.%d", i+1)), dir: w.newDataDir()}
		m.disk = newDisk(rand.New(rand.NewPCG(o.Seed, uint64(10+i))), writes)
		m.host.site = o.siteOf(i)
		m.votes = voteChecker{machine: m, voted: map[uint64][]byte{}}
		w.machines = append(w.machines, m)
	}
	return w
}

// after schedules do to run on the driver after the delay d.
func (w *World) after(d time.Duration, do func()) {
	a := action{time.Now().Add(d), do}
	i, _ := slices.BinarySearchFunc(w.scheduled, a, func(x, y action) int { return x.at.Compare(y.at) })
	w.scheduled = slices.Insert(w.scheduled, i, a)
}

// compareEvery is the maximum interval between two comparisons of the nodes' states.
const compareEvery = time.Second

// advance lets the simulated time d pass, and runs the actions that become due. It returns false if
// the run has failed.
func (w *World) advance(d time.Duration) bool {
	for end := time.Now().Add(d); ; {
		next := time.Now().Add(min(compareEvery, time.Until(end)))
		if len(w.scheduled) > 0 && w.scheduled[0].at.Before(next) {
			next = w.scheduled[0].at
		}
		awaitUntil(w.wake, next)
		synctest.Wait()
		w.progress.Store(int64(time.Since(w.began)))
		w.leader()
		w.compareDigests()
		w.handleFatalErrors()
		if w.failed() {
			return false
		}
		for len(w.scheduled) > 0 && !w.scheduled[0].at.After(time.Now()) {
			do := w.scheduled[0].do
			w.scheduled = w.scheduled[1:]
			do()
			synctest.Wait()
		}
		if !time.Now().Before(end) {
			return !w.failed()
		}
	}
}

// advanceUntil lets time pass until ok returns true. It returns false on a timeout or if the run
// has failed.
func (w *World) advanceUntil(timeout time.Duration, ok func() bool) bool {
	for end := time.Now().Add(timeout); time.Now().Before(end); {
		if ok() {
			return true
		}
		if !w.advance(100 * time.Millisecond) {
			return false
		}
	}
	return false
}

// handleFatalErrors crashes and restarts the processes that reported a fatal error. A hung disk is
// an expected cause, and any other is a bug in the product.
func (w *World) handleFatalErrors() {
	w.mu.Lock()
	errs := w.fatalErrors
	w.fatalErrors = nil
	w.mu.Unlock()
	for _, e := range errs {
		m := e.process.machine
		if m.process.Load() != e.process {
			continue // The process had already crashed.
		}
		if !errors.Is(e.cause, logstore.ErrHung) {
			w.fail("fatal", "%s ended itself: %v", m.name, e.cause)
		}
		m.crash(true)
		w.after(restartAfter, m.ensureRunning)
		synctest.Wait()
	}
}

const restartAfter = time.Second // like a service manager

// ensureRunning starts a process unless one is running. If the previous process is still stopping,
// it tries again later, because that process still uses the data directory.
func (m *machine) ensureRunning() {
	if m.process.Load() != nil {
		return
	}
	if m.stopping != nil && !m.stopping.hasEnded() {
		m.world.after(100*time.Millisecond, m.ensureRunning)
		return
	}
	m.start()
}

// anyProcess returns the process of a random machine, or nil if that machine is down. Any goroutine
// may call it.
func (w *World) anyProcess(rng *rand.Rand) *process {
	return w.machines[rng.IntN(len(w.machines))].process.Load()
}

// close stops all clients and processes, and waits for them.
func (w *World) close(stopClients context.CancelFunc) {
	stopClients()
	for _, m := range w.machines {
		if m.process.Load() != nil {
			m.terminate()
		}
	}
	ended := make(chan struct{})
	go func() {
		w.clients.Wait()
		w.processes.Wait()
		close(ended)
	}()
	timer := time.NewTimer(closeTimeout)
	defer timer.Stop()
	select {
	case <-ended:
	case <-timer.C:
		w.fail("close", "processes or clients do not end")
		fmt.Fprintln(os.Stderr, "sim: seed", w.options.Seed, "has goroutines that do not end:", w.violation)
	}
	time.Sleep(closeGrace)
}

const (
	closeTimeout = 10 * time.Minute
	closeGrace   = time.Minute // for memberlist's probes, which Close does not wait for
)
