package sim

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// fault is one way to break a cluster.
type fault struct {
	name   string
	weight int              // relative frequency
	hold   [2]time.Duration // minimum and maximum duration

	// inject injects the fault into m or into the whole cluster. It returns nil if that is not
	// possible now. Otherwise, heal is called once to end the fault. Both functions run while all
	// other goroutines are blocked.
	inject func(w *World, m *machine) (heal func())
}

// activeFault is a fault that has been injected. Its number identifies its events in the history.
type activeFault struct {
	info   history.Fault
	node   string
	heal   func()
	healed bool
}

// faults lists all faults. A process that is killed or loses power also loses the writes that were
// not durable.
var faults = []fault{
	{"kill", 10, [2]time.Duration{100 * time.Millisecond, 15 * time.Second}, func(_ *World, m *machine) func() { return crashIfRunning(m, true) }},
	{"power loss", 6, [2]time.Duration{time.Second, 30 * time.Second}, func(_ *World, m *machine) func() { return crashIfRunning(m, false) }},
	{"power loss of all", 1, [2]time.Duration{500 * time.Millisecond, 10 * time.Second}, blackout},
	{"restart", 4, [2]time.Duration{0, 5 * time.Second}, restart},
	{"isolation", 10, [2]time.Duration{200 * time.Millisecond, 25 * time.Second}, isolate},
	{"one-way loss", 6, [2]time.Duration{200 * time.Millisecond, 25 * time.Second}, oneWayLoss},
	{"bridge", 5, [2]time.Duration{200 * time.Millisecond, 25 * time.Second}, bridge},
	{"slow network", 5, [2]time.Duration{time.Second, 20 * time.Second}, slowNetwork},
	{"freeze", 6, [2]time.Duration{200 * time.Millisecond, 4 * time.Second}, freeze},
	{"slow disk", 8, [2]time.Duration{time.Second, 15 * time.Second}, slowDisk},
	{"hung disk", 2, [2]time.Duration{5500 * time.Millisecond, 9 * time.Second}, hungDisk},
	{"stale leader", 10, [2]time.Duration{time.Second, 7 * time.Second}, staleLeader},
	{"transfer", 6, [2]time.Duration{}, transfer},
	{"clock", 3, [2]time.Duration{time.Second, time.Minute}, skewClock},
	{"memory alarm", 2, [2]time.Duration{500 * time.Millisecond, 8 * time.Second}, memoryAlarm},
}

// injectOne injects a random fault with a random target and duration.
func (w *World) injectOne() {
	f := w.pickFault()
	m, role := w.pickTarget()
	hold := f.hold[0] + w.randomDuration(f.hold[1]-f.hold[0])
	heal := f.inject(w, m)
	if heal == nil {
		return
	}
	active := w.beginFault(history.Fault{Kind: f.name, Role: role, HoldMillis: hold.Milliseconds()}, m.name, heal)
	w.after(hold, func() { w.heal(active) })
}

// beginFault numbers and records a fault that has just been injected.
func (w *World) beginFault(info history.Fault, node string, heal func()) *activeFault {
	w.faultsByName[info.Kind]++
	w.faultCount++
	info.Number = w.faultCount
	active := &activeFault{info: info, node: node, heal: heal}
	w.activeFaults = append(w.activeFaults, active)
	w.recordFault("strike", active)
	return active
}

func (w *World) heal(active *activeFault) {
	if active.healed {
		return
	}
	active.healed = true
	active.heal()
	w.recordFault("heal", active)
	kept := w.activeFaults[:0]
	for _, other := range w.activeFaults {
		if other != active {
			kept = append(kept, other)
		}
	}
	w.activeFaults = kept
}

// healAll ends all active faults.
func (w *World) healAll() {
	for len(w.activeFaults) > 0 {
		w.heal(w.activeFaults[0])
	}
}

func (w *World) recordFault(f string, active *activeFault) {
	w.logger.Info(f, "fault", active.info.Kind, "node", active.node, "role", active.info.Role, "hold_ms", active.info.HoldMillis)
	for _, t := range []history.Type{history.Invoke, history.OK} {
		w.recorder.Record(history.Event{Type: t, F: f, Node: active.node, Value: history.Value{Fault: &active.info}})
	}
}

func (w *World) pickFault() *fault {
	all := 0
	for i := range w.enabledFaults {
		all += w.enabledFaults[i].weight
	}
	k := w.rng.IntN(all)
	for i := range w.enabledFaults {
		if k -= w.enabledFaults[i].weight; k < 0 {
			return &w.enabledFaults[i]
		}
	}
	panic("not reached")
}

// faultsNamed returns the faults with the given names, or all faults if there are no names.
func faultsNamed(names []string) (some []fault) {
	for _, f := range faults {
		if len(names) == 0 || slices.Contains(names, f.name) {
			some = append(some, f)
		}
	}
	return some
}

// pickTarget returns the leader half of the time, and otherwise a random machine.
func (w *World) pickTarget() (m *machine, role string) {
	if l := w.leader(); l != nil && w.rng.IntN(2) == 0 {
		return l, "leader"
	}
	m = w.machines[w.rng.IntN(len(w.machines))]
	return m, m.name
}

func (w *World) randomDuration(limit time.Duration) time.Duration {
	if limit <= 0 {
		return 0
	}
	return time.Duration(w.rng.Int64N(int64(limit)))
}

// others returns all machines except m.
func (w *World) others(m *machine) (all []*machine) {
	for _, x := range w.machines {
		if x != m {
			all = append(all, x)
		}
	}
	return all
}

// crashIfRunning crashes the process of m, if there is one. power is true if the machine stays
// powered on, as after a SIGKILL, and false for a power loss.
func crashIfRunning(m *machine, power bool) (heal func()) {
	if m.process.Load() == nil {
		return nil
	}
	m.crash(power)
	return m.ensureRunning
}

func blackout(w *World, _ *machine) (heal func()) {
	for _, m := range w.machines {
		crashIfRunning(m, false)
	}
	return func() {
		for _, m := range w.machines {
			w.after(w.randomDuration(3*time.Second), m.ensureRunning)
		}
	}
}

// restart shuts a node down gracefully. The heal starts it again.
func restart(_ *World, m *machine) (heal func()) {
	if m.process.Load() == nil {
		return nil
	}
	m.terminate()
	return m.ensureRunning
}

// cutLinks cuts the links until heal is called. If reject is set, senders get an error at once, as
// from a router.
func cutLinks(w *World, reject bool, links ...link) (heal func()) {
	for _, l := range links {
		w.network.cut(l, reject)
	}
	return func() {
		for _, l := range links {
			w.network.heal(l)
		}
	}
}

// linksOf returns all links from and to a machine.
func linksOf(w *World, m *machine) (links []link) {
	for _, x := range w.others(m) {
		links = append(links, link{m.host, x.host}, link{x.host, m.host})
	}
	return links
}

func isolate(w *World, m *machine) (heal func()) {
	return cutLinks(w, w.rng.IntN(2) == 0, linksOf(w, m)...)
}

// oneWayLoss cuts either all links to a machine or all links from it.
func oneWayLoss(w *World, m *machine) (heal func()) {
	mute := w.rng.IntN(2) == 0
	var links []link
	for _, x := range w.others(m) {
		l := link{x.host, m.host}
		if mute {
			l = l.reverse()
		}
		links = append(links, l)
	}
	return cutLinks(w, w.rng.IntN(2) == 0, links...)
}

// bridge cuts the links between a machine and one other. The remaining machines reach both.
func bridge(w *World, m *machine) (heal func()) {
	others := w.others(m)
	x := others[w.rng.IntN(len(others))]
	return cutLinks(w, w.rng.IntN(2) == 0, link{m.host, x.host}, link{x.host, m.host})
}

// slowNetworkMax is the maximum extra latency of a segment to or from a slow host.
const slowNetworkMax = 700 * time.Millisecond

func slowNetwork(w *World, m *machine) (heal func()) {
	w.network.slowDown(m.host, time.Millisecond+w.randomDuration(slowNetworkMax))
	return func() { w.network.slowDown(m.host, 0) }
}

// freeze blocks a process's network and disk. Unlike with SIGSTOP, its timers keep running.
func freeze(w *World, m *machine) (heal func()) {
	p := m.process.Load()
	if p == nil {
		return nil
	}
	w.network.freeze(m.host, true)
	p.disk.hang(true)
	return func() {
		w.network.freeze(m.host, false)
		p.disk.hang(false)
	}
}

func slowDisk(w *World, m *machine) (heal func()) {
	p := m.process.Load()
	if p == nil {
		return nil
	}
	p.disk.slowDown(10*time.Millisecond + w.randomDuration(2*time.Second))
	return func() { p.disk.slowDown(0) }
}

// hungDisk blocks writes for longer than the write timeout, which makes the process exit.
func hungDisk(_ *World, m *machine) (heal func()) {
	p := m.process.Load()
	if p == nil {
		return nil
	}
	p.disk.hang(true)
	return func() { p.disk.hang(false) }
}

// staleLeader isolates the leader while the other nodes' logs are slow, and reconnects it just
// after a new leader has been elected. The new leader is then still writing its first entry, and
// has already failed to reach the old leader.
func staleLeader(w *World, m *machine) (heal func()) {
	if m != w.leader() {
		return nil
	}
	var slowed []*disk
	for _, x := range w.others(m) {
		if p := x.process.Load(); p != nil {
			p.disk.slowDownLog(200*time.Millisecond+w.randomDuration(2500*time.Millisecond), true)
			slowed = append(slowed, p.disk)
		}
	}
	rejoin := sync.OnceFunc(cutLinks(w, true, linksOf(w, m)...))
	w.onSuccessor(m, func() { w.after(w.randomDuration(1500*time.Millisecond), rejoin) })
	return func() {
		rejoin()
		w.after(w.randomDuration(2*time.Second), func() {
			for _, d := range slowed {
				d.slowDown(0)
			}
		})
	}
}

// onSuccessor calls do once a machine other than former considers itself the leader. It gives up
// after ten seconds.
func (w *World) onSuccessor(former *machine, do func()) {
	const every = 50 * time.Millisecond
	until := time.Now().Add(10 * time.Second)
	var poll func()
	poll = func() {
		for _, x := range w.others(former) {
			if _, g := x.components(); g != nil {
				if l, _ := g.Leadership(); l.Node == g.Self() {
					do()
					return
				}
			}
		}
		if time.Now().Before(until) {
			w.after(every, poll)
		}
	}
	w.after(every, poll)
}

func transfer(w *World, _ *machine) (heal func()) {
	m := w.leader()
	if m == nil {
		return nil
	}
	_, g := m.components()
	w.processes.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
		defer cancel()
		if err := g.TransferLeadership(ctx); err != nil {
			w.logger.Info("leadership not transferred", "error", err)
		}
	})
	return func() {}
}

// skewClock shifts a wall clock by 300 ms, 30 s, an hour or 50 years. Only one clock may be wrong
// at a time, because two wrong clocks out of three leave no reliable time. Other nodes may keep
// using a stale clock sample for clockSampleLifetime, so another machine's clock is not shifted
// until that long after the last heal.
func skewClock(w *World, m *machine) (heal func()) {
	if w.skewedMachine != nil && w.skewedMachine != m && time.Since(w.clockHealed) < clockSampleLifetime {
		return nil
	}
	w.skewedMachine, w.clockHealed = m, time.Now().Add(forever)
	off := []time.Duration{300 * time.Millisecond, 30 * time.Second, time.Hour, 50 * 365 * 24 * time.Hour}[w.rng.IntN(4)]
	if w.rng.IntN(2) == 0 && off <= time.Hour {
		off = -off
	}
	m.clockAhead.Store(int64(off))
	return func() {
		m.clockAhead.Store(0)
		w.clockHealed = time.Now()
	}
}

const (
	clockSampleLifetime = 10 * time.Minute
	forever             = 1000 * time.Hour
)

func memoryAlarm(_ *World, m *machine) (heal func()) {
	m.memoryPressure.Store(true)
	return func() { m.memoryPressure.Store(false) }
}
