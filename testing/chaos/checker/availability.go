package checker

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// availabilityChecker measures the impact of each kind of fault on publishers. It checks that no
// operation hangs and that throughput recovers.
//
// The outage of a fault is the longest gap between confirms from the injection until throughput has
// recovered. The first confirm does not end the measurement, because that confirm may already have
// been in transit. If the next fault or the drain phase begins during a gap, the gap lasts until
// the next confirm or, without one, until the last publisher gives up.
//
// Throughput has recovered when two consecutive seconds each have 90% of the baseline, which is the
// confirm rate before the fault. One second is not enough, because the publishes that were in
// flight are confirmed at once and fill it. The recovery time is measured from the heal, or from
// the last heal if faults overlap. It is unknown if the next fault is injected before throughput
// has recovered.
//
// A cluster with a healthy majority must not have an outage longer than outageMax. This check is
// skipped if something else can explain the outage:
//   - Faults affect too many nodes, or a fault may block publishers on all nodes.
//   - The baseline is so low that a gap means nothing.
//   - The test machine, which the nodes share with this program, stalled this program for a tenth
//     of the outage.
type availabilityChecker struct {
	findings
	nodes           int // size of the active site
	operations      openOperations
	now             int64
	throughput      throughput
	baseline        int // confirms per second; 0 if unknown
	initialBaseline int // baseline before the first fault
	// healthySince is the index of the throughput bucket since which no fault has been active.
	healthySince int

	// recovering holds the faults after which throughput has not recovered yet.
	recovering []*outage
	// awaitingConfirm holds the faults whose recovery is no longer measured, but whose outage lasts
	// until the next confirm.
	awaitingConfirm []*outage
	lastConfirm     time.Duration
	// faultyNodes holds the nodes that had a fault since the last recovery. They may still be down.
	faultyNodes map[string]bool
	// outageAllowed is set if a fault since the last recovery may block publishers on all nodes.
	outageAllowed bool
	// harnessStall is how long the machine has stalled this program since the last confirm.
	harnessStall time.Duration
	// steadyLoad is set if a workload publishes at a steady rate. Otherwise, gaps mean nothing.
	steadyLoad bool
	// draining is set in the last phase of the run, in which publishers send nothing new and only
	// wait for outstanding confirms.
	draining bool

	outages        map[string][]*outage // by fault kind
	slowest        *outage
	slowRecoveries int

	longestOutage time.Duration // with a healthy majority
	// ignoredOutages counts the outages above outageMax that happened on an overloaded machine.
	ignoredOutages int
}

const (
	recoveredPercent = 90              // of the baseline
	recoverySlow     = 5 * time.Second // the summary counts slower recoveries
	recoveryMax      = 30 * time.Second
	operationMax     = 60 * time.Second

	outageMax   = 2 * time.Second
	baselineMin = 20 // confirms per second

	forever = time.Duration(math.MaxInt64)
)

func newAvailabilityChecker(nodes int) *availabilityChecker {
	return &availabilityChecker{nodes: nodes, findings: newFindings("availability", ""), outages: map[string][]*outage{}, faultyNodes: map[string]bool{}}
}

// Observe implements Checker.
func (a *availabilityChecker) Observe(e *history.Event) {
	a.now = e.Time
	a.checkHang(a.operations.observe(e))
	at := time.Duration(e.Time)
	a.steadyLoad = a.steadyLoad || e.F == "publish"
	for a.throughput.advance(at) {
		a.detectRecovery()
	}
	switch {
	case e.F == "publish" && e.Type == history.OK:
		a.extendOutages(at)
		a.checkOutage(at)
		a.lastConfirm, a.awaitingConfirm, a.harnessStall = at, nil, 0
		a.throughput.addConfirm()
	case e.F == "publish" && a.draining:
		a.extendOutages(at) // A publisher was still waiting until now.
	case e.F == "phase" && e.Value.Phase == history.PhaseWarmUp:
		// The baseline excludes the time before the warm-up, when no client publishes.
		a.healthySince = a.throughput.completed()
	case e.F == "phase" && e.Value.Phase == history.PhaseDrain:
		a.awaitingConfirm, a.draining = append(a.awaitingConfirm, a.recovering...), true
		a.abandonRecovery(at)
	case e.F == "strike" && e.Value.Fault != nil && !a.draining:
		a.observeInjection(e, at)
	case e.F == "heal" && e.Value.Fault != nil:
		a.observeHeal(e, at)
	case e.F == "late":
		a.harnessStall += time.Duration(e.Value.Count) * time.Millisecond
	}
}

func (a *availabilityChecker) checkHang(o operation) {
	if d := o.duration(a.now); o.index != 0 && d > operationMax {
		a.addAnomaly(Anomaly{Kind: Hang, ID: o.id, Index: o.index}, "%s did not complete for %v", o.f, d.Round(time.Second))
	}
}

// observeInjection processes a "strike" event, which is the start or the completion of a fault
// injection. The hold time of a fault is its planned duration. A fault without one ends when the
// injection completes. Any other fault ends with its heal, or by itself after the hold time.
func (a *availabilityChecker) observeInjection(e *history.Event, at time.Duration) {
	f := e.Value.Fault
	switch e.Type {
	case history.Invoke:
		a.beginOutage(e.Node, f, at)
	case history.OK:
		a.setHealTime(f.Number, at+time.Duration(f.HoldMillis)*time.Millisecond)
	default:
		a.setHealTime(f.Number, at)
	}
}

func (a *availabilityChecker) observeHeal(e *history.Event, at time.Duration) {
	if e.Type == history.Invoke {
		at = forever
	}
	a.setHealTime(e.Value.Fault.Number, at)
}

func (a *availabilityChecker) setHealTime(number int, at time.Duration) {
	for _, o := range a.recovering {
		if o.number == number {
			o.healed = at
		}
	}
}

func (a *availabilityChecker) beginOutage(node string, f *history.Fault, at time.Duration) {
	if a.lastHealTime() <= at {
		// A gap of at most bucketWidth is the normal time between two confirms. In that case, any
		// outage that follows belongs only to the new fault.
		if at-a.lastConfirm > bucketWidth {
			a.awaitingConfirm = append(a.awaitingConfirm, a.recovering...)
		}
		a.abandonRecovery(at)
		if baseline := a.throughput.baseline(a.healthySince); baseline > 0 {
			a.initialBaseline = cmp.Or(a.initialBaseline, baseline)
			// A higher rate means that clients are catching up after the last fault.
			a.baseline = min(baseline, a.initialBaseline)
		}
	}
	o := &outage{name: f.Kind, number: f.Number, injected: at, healed: forever}
	if f.Role == "leader" {
		o.name += " leader"
	}
	a.recovering = append(a.recovering, o)
	a.outageAllowed = a.outageAllowed || !f.Spares
	if !f.Standby {
		a.faultyNodes[node] = true
	}
	a.outages[o.name] = append(a.outages[o.name], o)
}

// lastHealTime returns the time at which the last of the recovering faults is healed.
func (a *availabilityChecker) lastHealTime() (last time.Duration) {
	for _, o := range a.recovering {
		last = max(last, o.healed)
	}
	return last
}

// extendOutages accounts for the gap between the last confirm and at.
func (a *availabilityChecker) extendOutages(at time.Duration) {
	if !a.steadyLoad {
		return
	}
	for _, all := range [][]*outage{a.recovering, a.awaitingConfirm} {
		for _, o := range all {
			o.longestGap = max(o.longestGap, at-max(o.injected, a.lastConfirm))
		}
	}
}

// checkOutage checks the gap that ended with a confirm at the given time.
func (a *availabilityChecker) checkOutage(at time.Duration) {
	gap, healthy := at-a.lastConfirm, a.nodes-len(a.faultyNodes)
	if a.draining || a.outageAllowed || a.baseline < baselineMin || 2*healthy <= a.nodes {
		return
	}
	if gap > outageMax && 10*a.harnessStall >= gap {
		a.ignoredOutages++
		return
	}
	a.longestOutage = max(a.longestOutage, gap)
	if gap > outageMax {
		a.addAnomaly(Anomaly{Kind: Silent}, "no publish was confirmed for %v, although %d of %d nodes were healthy", gap.Round(time.Millisecond), healthy, a.nodes)
	}
}

// detectRecovery records the recovery time of the open faults if throughput has recovered.
func (a *availabilityChecker) detectRecovery() {
	from, healed := a.throughput.completed()-2*bucketsPerSecond, a.lastHealTime()
	began := time.Duration(from) * bucketWidth
	if len(a.recovering) == 0 || a.baseline == 0 || from < 0 || began < healed {
		return
	}
	if slower := min(a.throughput.inSecond(from), a.throughput.inSecond(from+bucketsPerSecond)); slower*100 < a.baseline*recoveredPercent {
		return
	}
	for _, o := range a.recovering {
		o.recovery, o.measured = began-healed, true
		a.checkRecovery(o)
	}
	a.recovering, a.healthySince, a.outageAllowed = nil, from, false
	clear(a.faultyNodes)
}

// abandonRecovery stops waiting for throughput to recover.
func (a *availabilityChecker) abandonRecovery(at time.Duration) {
	a.extendOutages(at)
	healed := a.lastHealTime()
	for _, o := range a.recovering {
		// The recovery time is negative if a fault is still active.
		if o.recovery = at - healed; a.baseline > 0 && o.recovery > recoveryMax {
			a.checkRecovery(o)
		}
	}
	if len(a.recovering) > 0 {
		a.recovering, a.healthySince = nil, a.throughput.completed()
	}
}

func (a *availabilityChecker) checkRecovery(o *outage) {
	if o.recovery > recoverySlow {
		a.slowRecoveries++
		if a.slowest == nil || o.recovery > a.slowest.recovery {
			a.slowest = o
		}
	}
	if o.recovery > recoveryMax {
		a.addAnomaly(Anomaly{Kind: Slow}, "%v after fault %d (%s) was healed, throughput was still below %d%% of the usual %d confirms per second", o.recovery, o.number, o.name, recoveredPercent, a.baseline)
	}
}

// Finish implements Checker.
func (a *availabilityChecker) Finish() Result {
	for _, o := range a.operations.all() {
		a.checkHang(*o)
	}
	if !a.draining {
		a.abandonRecovery(time.Duration(a.now))
	}
	var parts []string
	for _, name := range slices.SortedFunc(maps.Keys(a.outages), a.byFrequency) {
		parts = append(parts, summarizeOutages(name, a.outages[name]))
	}
	if a.slowest != nil {
		parts = append(parts, fmt.Sprintf("recoveries slower than %v: %d (slowest: fault %d)", recoverySlow, a.slowRecoveries, a.slowest.number))
	}
	if len(parts) == 0 {
		parts = []string{"no faults"}
	} else if !a.steadyLoad {
		parts = []string{"outages were not measured, because no workload publishes at a steady rate"}
	}
	if a.baseline > 0 {
		parts = append(parts, fmt.Sprintf("baseline %d confirms per second", a.baseline))
	}
	if a.longestOutage > 0 {
		parts = append(parts, fmt.Sprintf("longest outage with a healthy majority %v", a.longestOutage.Round(time.Millisecond)))
	}
	if a.ignoredOutages > 0 {
		parts = append(parts, fmt.Sprintf("%d outages were ignored because the machine was overloaded", a.ignoredOutages))
	}
	return a.result("%s", strings.Join(parts, "; "))
}

func (a *availabilityChecker) byFrequency(x, y string) int {
	return cmp.Or(cmp.Compare(len(a.outages[y]), len(a.outages[x])), cmp.Compare(x, y))
}

// outage records the impact of one fault.
type outage struct {
	name       string
	number     int
	injected   time.Duration
	healed     time.Duration // forever until the end of the fault is known
	longestGap time.Duration
	recovery   time.Duration
	measured   bool // recovery is valid
}

// summarizeOutages describes the outages of one kind of fault for the summary.
func summarizeOutages(name string, outages []*outage) string {
	var gaps, recoveries durations
	for _, o := range outages {
		gaps = append(gaps, o.longestGap)
		if o.measured {
			recoveries = append(recoveries, o.recovery)
		}
	}
	text := fmt.Sprintf("%d × %s: outage %s", len(outages), name, gaps.medianAndMax())
	if len(recoveries) == 0 {
		return text
	}
	return text + ", recovery " + recoveries.medianAndMax()
}

// Cost is the impact of one fault on publishers. See availabilityChecker for how it is measured.
type Cost struct {
	// Silence is the outage: the longest gap between confirms from the injection until throughput
	// had recovered.
	Silence time.Duration
	// Recovery is the time from the heal until throughput had recovered, or -1 if it is unknown.
	Recovery time.Duration
}

// Costs measures the Cost of each fault of a run.
type Costs struct{ checker *availabilityChecker }

// NewCosts returns a Costs for one run.
func NewCosts() Costs { return Costs{newAvailabilityChecker(0)} }

// Observe is called with each event of the run, in order.
func (c Costs) Observe(e *history.Event) { c.checker.Observe(e) }

// Finish returns the costs by fault number. It is called once, after the last event.
func (c Costs) Finish() map[int]Cost {
	c.checker.Finish()
	costs := map[int]Cost{}
	for _, outages := range c.checker.outages {
		for _, o := range outages {
			costs[o.number] = Cost{o.longestGap, -1}
			if o.measured {
				costs[o.number] = Cost{o.longestGap, o.recovery}
			}
		}
	}
	return costs
}
