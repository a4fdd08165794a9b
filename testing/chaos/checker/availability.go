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

// availability tells what each kind of fault cost those who publish, and judges that no client waits for ever and that service comes back.
//
// The silence of a fault is the longest time without a confirm, from its strike until the pace is back: it is not enough to look at the first confirm, which may have been on
// its way already. A silence that goes on when the next fault strikes, or when the time to publish is over, lasts until the next confirm; without one, until nobody waits for it any more.
// The pace is back when each of two seconds in a row has 90 % of the confirms that were usual before the fault: two, as what was in flight meanwhile is confirmed
// at once and fills the first. That is counted from the heal; where faults overlap, from the last one's. If the next fault strikes before the pace is back, nobody can tell when it
// would have been.
//
// A majority of healthy nodes is never silent for more than silenceMax. That is judged where nothing else explains a silence: nobody struck so many nodes, or in a way that
// holds publishers everywhere; there are enough confirms for a pause to mean something; and the machine, which the nodes share with this program, did not keep this program waiting for a tenth
// of the time.
type availability struct {
	opinion
	nodes       int // of the cluster
	operations  operations
	now         int64
	pace        pace
	usual       int // confirms in a second; 0: not known
	undisturbed int // the same before the first fault
	quiet       int // the tenth since which nothing was broken

	struck    []*outage       // and the pace is not back
	silent    []*outage       // nobody waits for the pace any more, but nothing was confirmed since
	confirmed time.Duration   // when something was last
	hurt      map[string]bool // nodes that were struck since the pace was last as usual: they may not be back
	excused   bool            // since then something struck that others wait for
	late      time.Duration   // that the machine has kept this program waiting since
	paced     bool            // some workload publishes at a steady pace; without one, silence means nothing
	over      bool            // publishers end what they have begun, and begin nothing new

	outages map[string][]*outage // all, by what struck
	slowest *outage
	slow    int

	longest time.Duration // silence of a healthy majority
	untold  int           // silences beyond silenceMax that say nothing, as the machine was busy
}

const (
	paceBack     = 90              // per cent
	recoverySlow = 5 * time.Second // from here on the summary counts them
	recoveryMax  = 30 * time.Second
	operationMax = 60 * time.Second

	silenceMax  = 2 * time.Second
	silenceTold = 20 // confirms a second, at least

	forever = time.Duration(math.MaxInt64)
)

func newAvailability(nodes int) *availability {
	return &availability{nodes: nodes, opinion: newOpinion("availability", ""), outages: map[string][]*outage{}, hurt: map[string]bool{}}
}

// Observe implements Checker.
func (a *availability) Observe(e *history.Event) {
	a.now = e.Time
	a.judge(a.operations.observe(e))
	at := time.Duration(e.Time)
	a.paced = a.paced || e.F == "publish"
	for a.pace.reach(at) {
		a.recover()
	}
	switch {
	case e.F == "publish" && e.Type == history.OK:
		a.hear(at)
		a.judgeSilence(at)
		a.confirmed, a.silent, a.late = at, nil, 0
		a.pace.count()
	case e.F == "publish" && a.over:
		a.hear(at) // that somebody still waits
	case e.F == "phase" && e.Value.Phase == history.PhaseDrain:
		a.silent, a.over = append(a.silent, a.struck...), true
		a.giveUp(at)
	case e.F == "strike" && e.Value.Fault != nil && !a.over:
		a.strike(e, at)
	case e.F == "heal" && e.Value.Fault != nil:
		a.heal(e, at)
	case e.F == "late":
		a.late += time.Duration(e.Value.Count) * time.Millisecond
	}
}

func (a *availability) judge(o operation) {
	if d := o.lasted(a.now); o.index != 0 && d > operationMax {
		a.object(Anomaly{Kind: Hang, ID: o.id, Index: o.index}, "%s was open for %v", o.f, d.Round(time.Second))
	}
}

// strike observes that a fault begins, or has struck. It is over then if it has nothing to hold, and else by a heal, or by itself when its time is up.
func (a *availability) strike(e *history.Event, at time.Duration) {
	f := e.Value.Fault
	switch e.Type {
	case history.Invoke:
		a.begin(e.Node, f, at)
	case history.OK:
		a.mend(f.Number, at+time.Duration(f.HoldMillis)*time.Millisecond)
	default:
		a.mend(f.Number, at)
	}
}

func (a *availability) heal(e *history.Event, at time.Duration) {
	if e.Type == history.Invoke {
		at = forever
	}
	a.mend(e.Value.Fault.Number, at)
}

func (a *availability) mend(number int, at time.Duration) {
	for _, o := range a.struck {
		if o.number == number {
			o.mended = at
		}
	}
}

func (a *availability) begin(node string, f *history.Fault, at time.Duration) {
	if a.mended() <= at {
		if at-a.confirmed > tenth { // else it is the usual time between two confirms, and what comes is the next fault's
			a.silent = append(a.silent, a.struck...)
		}
		a.giveUp(at)
		if usual := a.pace.usual(a.quiet); usual > 0 {
			a.undisturbed = cmp.Or(a.undisturbed, usual)
			a.usual = min(usual, a.undisturbed) // more is clients making up for the last fault
		}
	}
	o := &outage{name: f.Kind, number: f.Number, struck: at, mended: forever}
	if f.Role == "leader" {
		o.name += " leader"
	}
	a.struck = append(a.struck, o)
	a.hurt[node], a.excused = true, a.excused || !f.Spares
	a.outages[o.name] = append(a.outages[o.name], o)
}

// mended is when the last of those that struck is.
func (a *availability) mended() (last time.Duration) {
	for _, o := range a.struck {
		last = max(last, o.mended)
	}
	return last
}

// hear measures the silence until now.
func (a *availability) hear(at time.Duration) {
	if !a.paced {
		return
	}
	for _, all := range [][]*outage{a.struck, a.silent} {
		for _, o := range all {
			o.silence = max(o.silence, at-max(o.struck, a.confirmed))
		}
	}
}

// judgeSilence judges the one that a confirm has ended.
func (a *availability) judgeSilence(at time.Duration) {
	silence, healthy := at-a.confirmed, a.nodes-len(a.hurt)
	if a.over || a.excused || a.usual < silenceTold || 2*healthy <= a.nodes {
		return
	}
	if silence > silenceMax && 10*a.late >= silence {
		a.untold++
		return
	}
	a.longest = max(a.longest, silence)
	if silence > silenceMax {
		a.object(Anomaly{Kind: Silent}, "nothing was confirmed for %v, while %d of %d nodes were healthy", silence.Round(time.Millisecond), healthy, a.nodes)
	}
}

// recover looks whether the pace is back.
func (a *availability) recover() {
	from, mended := a.pace.over()-2*second, a.mended()
	began := time.Duration(from) * tenth
	if len(a.struck) == 0 || a.usual == 0 || from < 0 || began < mended {
		return
	}
	if slower := min(a.pace.inSecond(from), a.pace.inSecond(from+second)); slower*100 < a.usual*paceBack {
		return
	}
	for _, o := range a.struck {
		o.recovery, o.measured = began-mended, true
		a.judgeRecovery(o)
	}
	a.struck, a.quiet, a.excused = nil, from, false
	clear(a.hurt)
}

// giveUp stops waiting for the pace.
func (a *availability) giveUp(at time.Duration) {
	a.hear(at)
	mended := a.mended()
	for _, o := range a.struck {
		if o.recovery = at - mended; a.usual > 0 && o.recovery > recoveryMax { // less than nothing, if it is not mended
			a.judgeRecovery(o)
		}
	}
	if len(a.struck) > 0 {
		a.struck, a.quiet = nil, a.pace.over()
	}
}

func (a *availability) judgeRecovery(o *outage) {
	if o.recovery > recoverySlow {
		a.slow++
		if a.slowest == nil || o.recovery > a.slowest.recovery {
			a.slowest = o
		}
	}
	if o.recovery > recoveryMax {
		a.object(Anomaly{Kind: Slow}, "%v after fault %d (%s) was healed, fewer than %d %% of %d publishes a second were confirmed", o.recovery, o.number, o.name, paceBack, a.usual)
	}
}

// Finish implements Checker.
func (a *availability) Finish() Result {
	for _, o := range a.operations.all() {
		a.judge(*o)
	}
	if !a.over {
		a.giveUp(time.Duration(a.now))
	}
	var told []string
	for _, name := range slices.SortedFunc(maps.Keys(a.outages), a.oftenFirst) {
		told = append(told, describe(name, a.outages[name]))
	}
	if a.slowest != nil {
		told = append(told, fmt.Sprintf("%d took more than %v to recover, the longest was fault %d", a.slow, recoverySlow, a.slowest.number))
	}
	if len(told) == 0 {
		told = []string{"no faults"}
	} else if !a.paced {
		told = []string{"outages were not measured, because no workload publishes at a steady pace"}
	}
	if a.usual > 0 {
		told = append(told, fmt.Sprintf("usual are %d confirms a second", a.usual))
	}
	if a.longest > 0 {
		told = append(told, fmt.Sprintf("a healthy majority was silent for %v at most", a.longest.Round(time.Millisecond)))
	}
	if a.untold > 0 {
		told = append(told, fmt.Sprintf("%d silences were not judged, as the machine was too busy", a.untold))
	}
	return a.result("%s", strings.Join(told, "; "))
}

func (a *availability) oftenFirst(x, y string) int {
	return cmp.Or(cmp.Compare(len(a.outages[y]), len(a.outages[x])), cmp.Compare(x, y))
}
