package sim

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/testing/chaos/history"
)

// run executes all phases of a run.
func (w *World) run() {
	consuming, stopConsumers := context.WithCancel(context.Background())
	publishing, stopPublishers := context.WithCancel(consuming)
	defer stopPublishers()
	defer w.close(stopConsumers)
	w.phase(history.PhaseWarmUp)
	for _, m := range w.machines {
		m.start()
	}
	if !w.prepare(consuming) {
		return
	}
	publishers := w.startClients(publishing, consuming)
	w.phase(history.PhaseChaos)
	switch {
	case w.options.scenario != nil:
		w.options.scenario(w)
	case len(w.options.Switches) > 0:
		w.runSwitches()
	default:
		w.injectFor(w.options.Chaos)
	}
	w.phase(history.PhaseDrain)
	w.healAll()
	stopPublishers()
	if w.awaitService() && w.drain(publishers) {
		w.phase(history.PhaseEnd)
	}
}

func (w *World) phase(name string) {
	w.recorder.Record(history.Event{Type: history.OK, F: "phase", Value: history.Value{Phase: name}})
}

// These timeouts are in simulated time, and apply while no fault is active.
const (
	readyTimeout    = time.Minute
	drainTimeout    = 10 * time.Minute
	convergeTimeout = 2 * time.Minute
)

// prepare declares the topology of all workloads, and reports whether that succeeded.
func (w *World) prepare(ctx context.Context) bool {
	var ready atomic.Int64
	for _, wl := range w.workloads {
		c := w.client(wl)
		w.clients.Go(func() {
			c.prepare(ctx)
			ready.Add(1)
		})
	}
	if !w.advanceUntil(readyTimeout, func() bool { return int(ready.Load()) == len(w.workloads) }) {
		w.fail("availability", "a new cluster takes no clients within %v", readyTimeout)
		return false
	}
	return true
}

// startClients starts all publishers and consumers. The returned channel is closed when the
// publishers have stopped.
func (w *World) startClients(publishing, consuming context.Context) (published <-chan struct{}) {
	done := make(chan struct{})
	var left atomic.Int64
	left.Store(int64(publishersPerWorkload * len(w.workloads)))
	for _, wl := range w.workloads {
		for i := range publishersPerWorkload {
			c := w.client(wl)
			w.clients.Go(func() {
				c.publishAll(publishing, i+1)
				if left.Add(-1) == 0 {
					close(done)
				}
			})
		}
		for i := range wl.consumers {
			c := w.client(wl)
			w.clients.Go(func() { c.consumeAll(consuming, &wl.consumers[i]) })
		}
	}
	return done
}

const publishersPerWorkload = 2

// injectFor injects random faults for the duration d, several at a time. Occasionally, it heals all
// faults and waits for the cluster to recover.
func (w *World) injectFor(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		if len(w.activeFaults) < activeFaultsMax {
			w.injectOne()
		}
		gaps := []time.Duration{300 * time.Millisecond, 3 * time.Second, 15 * time.Second}
		if !w.advance(w.randomDuration(gaps[w.rng.IntN(len(gaps))])) {
			return
		}
		if w.rng.IntN(healAllOneIn) == 0 {
			w.healAll()
			if !w.awaitService() {
				return
			}
		}
	}
}

const (
	activeFaultsMax = 3
	healAllOneIn    = 15
)

// awaitService waits until all nodes have caught up and there is a leader.
func (w *World) awaitService() bool {
	working := func() bool {
		for _, m := range w.machines {
			if b, _ := m.components(); b == nil || b.CaughtUp() != nil {
				return false
			}
		}
		return w.leader() != nil
	}
	if w.advanceUntil(readyTimeout, working) {
		return true
	}
	w.fail("availability", "the cluster does not work %v after all faults have ended: %s", readyTimeout, w.describeUnready())
	return false
}

// describeUnready lists the machines that are not ready, each with the reason.
func (w *World) describeUnready() (text string) {
	for _, m := range w.machines {
		b, _ := m.components()
		if b == nil {
			text += m.name + " is not started; "
		} else if err := b.CaughtUp(); err != nil {
			text += m.name + ": " + err.Error() + "; "
		}
	}
	return text
}

// drain waits until the queues are empty and all nodes have the same state.
func (w *World) drain(published <-chan struct{}) bool {
	isDone := func() bool {
		select {
		case <-published:
			return w.remaining() == 0
		default:
			return false
		}
	}
	if !w.advanceUntil(drainTimeout, isDone) {
		w.fail("drain", "%d messages are left after %v", w.remaining(), drainTimeout)
	}
	for _, wl := range w.workloads {
		for _, name := range wl.info.Queues {
			w.recorder.Record(history.Event{Type: history.OK, F: "left", Workload: wl.info.Name, Value: history.Value{Queue: name, Count: int64(w.remainingIn(name))}})
		}
	}
	if !w.advanceUntil(convergeTimeout, w.sameAppliedIndex) {
		w.fail("state", "the nodes do not come to the same state within %v", convergeTimeout)
	}
	return !w.failed()
}

// remaining returns the number of messages in the queues and delayed exchanges of all workloads,
// according to the leader.
func (w *World) remaining() (n int) {
	for _, wl := range w.workloads {
		for _, name := range wl.info.Queues {
			n += w.remainingIn(name)
		}
	}
	if m := w.leader(); m != nil {
		b, _ := m.components()
		for _, x := range b.Exchanges("/") {
			n += x.Delayed
		}
	}
	return n
}

func (w *World) remainingIn(name string) int {
	m := w.leader()
	if m == nil {
		return 1
	}
	b, _ := m.components()
	q, _ := b.Queue("/", name)
	return q.Ready + q.Held + q.Delayed
}

// sameAppliedIndex reports whether all nodes have applied the same entries. If so, compareDigests
// has also checked that their states are equal.
func (w *World) sameAppliedIndex() bool {
	indexes := map[uint64]bool{}
	for _, m := range w.machines {
		b, _ := m.components()
		if b == nil {
			return false
		}
		b.View(func(s *fsm.State) { indexes[s.Applied()] = true })
	}
	return len(indexes) == 1
}
