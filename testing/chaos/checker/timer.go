package checker

import (
	"time"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// timer checks that delayed messages arrive, and expiring messages leave, neither before their time
// nor long after it. It also reports how late clients saw them.
type timer struct {
	opinion
	queue    string // where they come when it is time
	expiry   bool
	messages table[deadline]
	late     durations
	punctual punctuality
}

// newDelay judges kind delay.
func newDelay(w *history.Workload) *timer {
	return &timer{opinion: newOpinion("delay", w.Name), queue: w.Queues[0], punctual: punctuality{calm: newCalmClock(w.Name)}}
}

// newExpire judges kind expire.
func newExpire(w *history.Workload) *timer {
	return &timer{opinion: newOpinion("expire", w.Name), queue: w.Queues[len(w.Queues)-1], expiry: true, punctual: punctuality{calm: newCalmClock(w.Name)}}
}

// Observe implements Checker.
func (t *timer) Observe(e *history.Event) {
	t.punctual.observe(e)
	switch {
	case e.Workload != t.workload:
	case e.F == "publish" && e.Type == history.Invoke:
		d := deadline{e.Time, e.Value.DelayMillis}
		if t.expiry {
			d.millis = e.Value.ExpiryMillis
		}
		*t.messages.at(e.Value.ID) = d
	case e.F == "deliver" && e.Value.Queue == t.queue:
		if d := t.messages.find(e.Value.ID); d != nil && d.millis > 0 {
			t.deliver(e, d)
		}
	}
}

func (t *timer) deliver(e *history.Event, d *deadline) {
	about := Anomaly{ID: e.Value.ID, Index: e.Index}
	if d.isEarly(e.Time) {
		about.Kind = Early
		t.object(about, "was due %d ms after it was published, and came from %s %v before that", d.millis, t.queue, -d.lateness(e.Time).Round(time.Millisecond))
	}
	if t.expiry && e.Value.Reason != expired {
		about.Kind = Misreasoned
		t.object(about, "can only have expired, and came with the reason %q", e.Value.Reason)
	}
	if !e.Value.Redelivered {
		t.late = append(t.late, max(0, d.lateness(e.Time)))
		t.punctual.deliver(e, time.Duration(d.millis)*time.Millisecond)
	}
}

// Finish implements Checker.
func (t *timer) Finish() Result {
	if len(t.late) == 0 {
		t.doubt("nothing that was due came")
	}
	t.punctual.report(&t.opinion)
	late := t.late.sorted()
	return t.result("%d came, late by %v in the median, %v at p99, %v at most; %v", len(late),
		late.quantile(50).Round(time.Millisecond), late.quantile(99).Round(time.Millisecond), late.quantile(100).Round(time.Millisecond), &t.punctual)
}
