package findings

import (
	"slices"
	"testing"
	"time"

	"github.com/triagemq/triagemq/fsm"
)

func TestProgressFindings(t *testing.T) {
	backlog := oldBacklog(5, 0)
	renewing := func(q *queueFacts) { q.RenewingUntilMillis = millisAt(time.Minute) }
	lease := holding(fsm.JobView{Leased: true, HeldMillis: millisAt(-20 * time.Minute)})
	heldBy := func(consumer string) queueChange {
		return holding(fsm.JobView{Consumer: consumer, HeldMillis: millisAt(-5 * time.Minute)})
	}
	received := func(d time.Duration) queueChange { return returned(fsm.JobView{ReceivedMillis: millisAt(d)}) }
	oldestIsLimited := func(q *queueFacts) { q.OldestMillis = millisAt(-time.Second) }
	runQueueCases(t, []queueCase{
		{name: "a polling worker between two jobs", rounds: once(backlog, ackedAt(-5*time.Second))},
		{name: "a polling worker that has gone", rounds: once(backlog, ackedAt(-time.Minute)), codes: "no_consumer"},
		{name: "a polling worker with a job", rounds: once(backlog, holding(fsm.JobView{HeldMillis: millisAt(0)}))},
		{name: "a recent SQS worker", rounds: once(backlog, received(-30*time.Second)), codes: "not_advancing"},
		{name: "an SQS worker that has gone", rounds: once(backlog, received(-2*time.Minute)), codes: "no_consumer"},
		{
			name:   "a rate holds back every message",
			rounds: once(oldBacklog(5, 5), func(q *queueFacts) { q.work.OldestWait = fsm.WaitsForQueueRate }),
		},
		{name: "every message is held back without a cause", rounds: once(oldBacklog(5, 5), consumed), codes: "not_advancing"},
		{name: "a limited message has just become deliverable", rounds: once(oldBacklog(5, 2), consumed)},
		{
			name:   "a deliverable message stays beside limited ones",
			rounds: []queueChange{together(oldBacklog(5, 2), consumed), unchanged}, codes: "not_advancing",
		},
		{
			name:   "only the limited messages are old",
			rounds: []queueChange{together(oldBacklog(5, 2), consumed, oldestIsLimited), unchanged},
		},
		{name: "a backlog behind a hung job", rounds: once(backlog, consumed, heldBy("w")), codes: "stuck"},
		{
			name:   "one job hangs while others finish",
			rounds: slices.Repeat(once(consumed, lease, ackedAt(0)), 22), codes: "long_job?", text: "much longer than the others",
		},
		{
			name: "a job outlasts a short late-after", codes: "long_job?",
			rounds: once(
				func(q *queueFacts) { q.work.LateAfterMillis = 1000 },
				holding(fsm.JobView{HeldMillis: millisAt(-5 * time.Second)}),
			),
		},
		{name: "a long polled job", rounds: once(heldBy("")), codes: "long_job?"},
		{
			name:   "a key waits for a job that is renewed",
			rounds: once(heldBy(""), renewing, func(q *queueFacts) { q.work.Blockers = []fsm.Blocker{{Job: q.work.Unacked[0]}} }),
		},
		{name: "a long lease", rounds: once(lease), codes: "long_job?"},
		{name: "a long lease that is extended", rounds: once(lease, renewing)},
		{name: "a polled job while a worker renews", rounds: once(heldBy(""), renewing)},
		{name: "a job while only another consumer renews", rounds: once(heldBy("w"), renewing), codes: "long_job?"},
	})
}
