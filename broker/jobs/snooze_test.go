package jobs

import (
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

// snooze receives the next job of "q", and snoozes it.
func (r *replica) snooze() {
	r.apply(&command.Receive{Ref: session, Queue: "q", Messages: 1, VisibilityMillis: 1000})
	report := command.ReportRequest{Ref: session, Handle: r.handle, Reported: command.Reported{Queue: "q"}}
	r.apply(&command.ExtendedReportRequest{ReportRequest: report, ReportOptions: command.ReportOptions{Snoozed: true}})
	r.nowMillis += 2000
	r.applyItems(command.AppendTick(nil))
}

func newSnoozingReplica(t *testing.T) *replica {
	r := newReplica(t)
	r.applyItems(command.AppendFeatureLevel(nil, feature.Level6))
	r.apply(publishID("a"))
	return r
}

func wantAttempts(t *testing.T, j *Job, count int, lastNumbers ...int) {
	t.Helper()
	var got []int
	for _, a := range j.Attempts[max(len(j.Attempts)-len(lastNumbers), 0):] {
		got = append(got, a.Number)
	}
	if j.AttemptCount != count || !slices.Equal(got, lastNumbers) {
		t.Errorf("the %s job has %d attempts, ending with %v; want %d, ending with %v", j.State, j.AttemptCount, got, count, lastNumbers)
	}
}

func TestSnoozesAreNotAttempts(t *testing.T) {
	r := newSnoozingReplica(t)
	r.snooze()
	wantAttempts(t, r.find("a").Jobs[0], 0, 1)
	r.each(get, retry("boom", 0))
	r.snooze()
	r.apply(get)
	wantAttempts(t, r.find("a").Jobs[0], 2, 1, 1, 2, 2)
	r.apply(ack)
	j := r.find("a").Jobs[0]
	wantAttempts(t, j, 2, 1, 1, 2, 2)
	if last := j.Attempts[3].Delivery; j.Deliveries != 4 || last != 4 {
		t.Errorf("the job has %d deliveries, and the last has the number %d; want 4 for both", j.Deliveries, last)
	}
	if text := j.Timeline()[2].Text; !strings.HasPrefix(text, "The job was snoozed") {
		t.Errorf("the end of the first delivery reads %q, want a snooze", text)
	}
}

func TestSnoozesWithoutEventsAreNotAttempts(t *testing.T) {
	r := newSnoozingReplica(t)
	r.apply(&command.KeepJobs{VHost: "/"})
	r.snooze()
	r.each(get, retry("boom", 0))
	r.snooze()
	r.apply(get)
	wantAttempts(t, r.find("a").Jobs[0], 2, 1, 2)
	r.apply(reject)
	wantAttempts(t, r.find("a").Jobs[0], 0, 1, 2) // It is a dead letter in another queue.
}

func TestMoreSnoozesThanAQueueCounts(t *testing.T) {
	r := newSnoozingReplica(t)
	r.apply(&command.KeepJobs{VHost: "/"})
	for range 300 {
		r.snooze()
	}
	r.apply(keepBodies)
	r.snooze()
	wantAttempts(t, r.find("a").Jobs[0], 0, 1)
	r.apply(get)
	wantAttempts(t, r.find("a").Jobs[0], 1, 1, 1)
}

func TestWhetherARunningDeliveryIsNew(t *testing.T) {
	recorded := Job{Deliveries: 2, Attempts: []Attempt{{Delivery: 2, StartedMillis: 100}}}
	for running, want := range map[Attempt]bool{
		{Delivery: 1, StartedMillis: 101}: false, {Delivery: 3, StartedMillis: 100}: true,
		{Delivery: 2, StartedMillis: 100}: false, {Delivery: 2, StartedMillis: 101}: true,
	} {
		if got := recorded.isBefore(&running); got != want {
			t.Errorf("delivery %d at %d ms is new = %v, want %v", running.Delivery, running.StartedMillis, got, want)
		}
	}
	if onlyReported := (Job{Deliveries: 2}); onlyReported.isBefore(&Attempt{Delivery: 2}) {
		t.Error("a delivery that an event has already counted is new")
	}
}
