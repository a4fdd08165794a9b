package checker

import (
	"cmp"
	"slices"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// timedRun describes 20 seconds in which a message with a delay of 500 ms is published every 10 ms.
type timedRun struct {
	// lateness returns how long after its due time a message is delivered.
	lateness func(id uint64) time.Duration
	confirm  time.Duration      // how long each confirm takes
	every    time.Duration      // between two publishes, if not 10 ms
	faults   [][2]time.Duration // injection and heal times
}

// check generates the run's history, and returns the result of the delay or expire checker.
func (r timedRun) check(kind history.Kind) Result {
	const delay = 500 * time.Millisecond
	var events []history.Event
	add := func(at time.Duration, process uint64, f string, t history.Type, v history.Value) {
		events = append(events, history.Event{Time: int64(at), Process: int(process), Workload: "work", F: f, Type: t, Value: v})
	}
	every := cmp.Or(r.every, 10*time.Millisecond)
	for id := uint64(1); time.Duration(id)*every < 20*time.Second; id++ {
		at, v := time.Duration(id)*every, history.Value{ID: id, DelayMillis: delay.Milliseconds(), ExpiryMillis: delay.Milliseconds()}
		add(at, id, "publish", history.Invoke, v)
		add(at+r.confirm, id, "publish", history.OK, v)
		add(at+r.confirm+delay+r.lateness(id), 0, "deliver", history.OK, history.Value{ID: id, Queue: "a", Reason: reasonExpired})
	}
	for i, span := range r.faults {
		v := history.Value{Fault: &history.Fault{Number: i + 1, HoldMillis: (span[1] - span[0]).Milliseconds()}}
		add(span[0], 0, "strike", history.Invoke, v)
		add(span[0], 0, "strike", history.OK, v)
		add(span[1], 0, "heal", history.Invoke, v)
		add(span[1], 0, "heal", history.OK, v)
	}
	slices.SortStableFunc(events, func(a, b history.Event) int { return cmp.Compare(a.Time, b.Time) })
	c := forWorkload(&history.Workload{Name: "work", Kind: kind, Queues: []string{"a"}}, &history.Header{})[1]
	for i := range events {
		c.Observe(&events[i])
	}
	return c.Finish()
}

// TestPunctuality checks that late deliveries are an anomaly only if many messages are late and
// neither a fault nor overload explains it. oneIn(n, d) makes every nth message late by d.
func TestPunctuality(t *testing.T) {
	const s, ms = time.Second, time.Millisecond
	oneIn := func(n uint64, late time.Duration) func(uint64) time.Duration {
		return func(id uint64) time.Duration {
			if id%n == 0 {
				return late
			}
			return 0
		}
	}
	for name, c := range map[string]struct {
		run  timedRun
		want Verdict
	}{
		"all are 4 s late":               {timedRun{lateness: oneIn(1, 4*s)}, Invalid},
		"all are 1.2 s late":             {timedRun{lateness: oneIn(1, 1200*ms)}, Invalid},
		"half are 4 s late":              {timedRun{lateness: oneIn(2, 4*s)}, Invalid},
		"all are late between faults":    {timedRun{lateness: oneIn(1, 4*s), faults: [][2]time.Duration{{3 * s, 6 * s}, {9 * s, 12 * s}, {15 * s, 20 * s}}}, Invalid},
		"all are 0.9 s late":             {timedRun{lateness: oneIn(1, 900*ms)}, Valid},
		"a few are 4 s late":             {timedRun{lateness: oneIn(10, 4*s)}, Valid},
		"all are late during a fault":    {timedRun{lateness: oneIn(1, 4*s), faults: [][2]time.Duration{{s, 20 * s}}}, Valid},
		"confirms are slow too":          {timedRun{lateness: oneIn(1, 4*s), confirm: 300 * ms}, Valid},
		"the cluster is saturated":       {timedRun{lateness: oneIn(1, 4*s), confirm: 100 * ms, every: ms}, Valid},
		"the clients are starved of CPU": {timedRun{lateness: oneIn(1, 4*s), every: 500 * ms}, Valid},
	} {
		for _, kind := range []history.Kind{history.KindDelay, history.KindExpire} {
			r := c.run.check(kind)
			if r.Verdict != c.want || r.Found != r.Messages[Late] {
				t.Errorf("%s, kind %s: verdict = %s, want %s with only Late anomalies; summary: %s", name, kind, r.Verdict, c.want, r.Summary)
			}
		}
	}
}
