package jobs

import (
	"context"
	"testing"
	"time"

	"github.com/triagemq/triagemq/fsm/command"
)

func TestEventTableSavesReads(t *testing.T) {
	const jobs = 3 * blockEventsMax
	r := newReplica(t)
	r.runMany(0, jobs) // They have no Bloom filters.
	wantReads := func(id string, want int) {
		t.Helper()
		r.reads = 0
		got, _ := r.Status(t.Context(), asAdmin, "q", id, 0)
		if (got.State == Succeeded) == (id == "unknown") {
			t.Fatalf("job %s: status = %+v", id, got)
		}
		// A false match of the hash costs another read.
		if r.reads < want || r.reads > want+1 {
			t.Fatalf("job %s took %d reads, want %d", id, r.reads, want)
		}
	}
	r.maintainTables(t.Context(), time.Now())
	if got := r.StatusBytes(); got != 0 {
		t.Errorf("the indexes have %d bytes before any lookup", got)
	}
	wantReads(jobID(0), 3)
	r.maintainTables(t.Context(), time.Now())
	wantReads(jobID(0), 1)
	wantReads("unknown", 0)

	r.runMany(jobs, jobs+10)
	wantReads(jobID(jobs), 2)
	wantReads("unknown", 0)

	r.tables.eventsMax = 100
	r.maintainTables(t.Context(), time.Now())
	if got := r.StatusBytes(); got < 800 || got > 1200 {
		t.Errorf("a table of 100 events has %d bytes", got)
	}
	wantReads(jobID(jobs-90), 1)
	wantReads(jobID(jobs-91), 1)
	wantReads(jobID(0), 3)

	r.maintainTables(t.Context(), time.Now().Add(indexIdleMax+time.Second))
	if len(r.tables.byVHost) > 0 {
		t.Error("an idle table was kept")
	}
}

func TestStatusBehindManyEventsWithItsID(t *testing.T) {
	r := newReplica(t)
	r.each(publishID("a"), get, ack)
	r.wantStatus(Status{State: Succeeded, Finished: true, Attempt: 1})
	var reports []command.Command
	for range tableOffsetsMax + 10 {
		reports = append(reports, reportByID("a", "late", false))
	}
	r.apply(reports...)
	r.maintainTables(t.Context(), time.Now())
	r.wantStatus(Status{State: Succeeded, Finished: true, Attempt: 1, Result: "late"})
}

func TestEventTableFollowsNewRecords(t *testing.T) {
	r := newReplica(t)
	r.runMany(0, 10)
	r.status(jobID(0))
	r.maintainTables(t.Context(), time.Now())
	r.each(&command.ForgetJobs{VHost: "/"}, publishID("a"), get, ack)
	r.wantStatus(Status{State: Succeeded, Finished: true, Attempt: 1})
}

func TestEventTableSkipsNothingThatItCouldNotRead(t *testing.T) {
	r := newReplica(t)
	r.runMany(0, 1)
	r.status(jobID(0))
	r.each(publishID("a"), get, ack)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	r.maintainTable(ctx, r.tables.use("/"), "/", tableEventsMax)
	r.wantStatus(Status{State: Succeeded, Finished: true, Attempt: 1})
}
