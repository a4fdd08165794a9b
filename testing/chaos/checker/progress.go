package checker

import (
	"time"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// progressChecker checks that no key stays closed after the faults have ended. A queue that still
// has messages at the end of the drain may only be slow. It is stuck if it has also delivered
// nothing for stuckAfter, although it has consumers.
type progressChecker struct {
	findings
	drain    drainState
	idle     idleTimer
	messages table[awaitedMessage]
	acked    int
}

type awaitedMessage struct {
	key              string
	confirmed, acked bool
}

// stuckAfter is how long a key, a schedule or a consumer name may make no progress on a healthy
// cluster.
const stuckAfter = time.Minute

// idleTimer measures the time without progress since the cluster recovered from the last fault.
type idleTimer struct {
	running bool
	since   int64
}

// observe starts the timer when the drain begins on a recovered cluster.
func (t *idleTimer) observe(e *history.Event) {
	if e.F == "phase" && e.Value.Phase == history.PhaseDrain && e.Type == history.OK {
		t.running, t.since = true, e.Time
	}
}

func (t *idleTimer) isStuck(at int64) bool {
	return t.running && time.Duration(at-t.since) > stuckAfter
}

func newProgressChecker(w *history.Workload) *progressChecker {
	return &progressChecker{findings: newFindings("progress", w.Name), drain: newDrainState(w)}
}

// Observe implements Checker.
func (p *progressChecker) Observe(e *history.Event) {
	p.idle.observe(e)
	switch {
	case e.Workload != p.workload:
	case e.F == "publish" && e.Type == history.OK:
		m := p.messages.at(e.Value.ID)
		m.key, m.confirmed = e.Value.Key, true
	case e.F == "deliver":
		p.idle.since = e.Time
	case (e.F == "ack" || e.F == "delete") && e.Type == history.Invoke:
		p.messages.at(e.Value.ID).acked = true
		p.acked++
	case e.F == "left":
		if p.drain.observe(e); e.Value.Count > 0 && p.idle.isStuck(e.Time) {
			p.reportStuck(e)
		}
	}
}

// reportStuck reports the oldest waiting message of each key.
func (p *progressChecker) reportStuck(left *history.Event) {
	idle, reported := time.Duration(left.Time-p.idle.since).Round(time.Second), map[string]bool{}
	for id, m := range p.messages.all() {
		if m.confirmed && !m.acked && !reported[m.key] {
			reported[m.key] = true
			p.addAnomaly(Anomaly{Kind: Stuck, ID: id, Index: left.Index}, "of key %q was still waiting after its queue had delivered nothing for %v without a fault", m.key, idle)
		}
	}
	if len(reported) == 0 { // The publishes or acks of the remaining messages were indeterminate.
		p.addAnomaly(Anomaly{Kind: Stuck, Index: left.Index}, "%s has %d messages, but delivered nothing for %v without a fault", left.Value.Queue, left.Value.Count, idle)
	}
}

// Finish implements Checker.
func (p *progressChecker) Finish() Result {
	p.requireDrained(&p.drain)
	return p.result("%d acks or deletes sent", p.acked)
}
