package jobs

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

func (r *replica) ReadBarrier(context.Context) error { return nil }

func (r *replica) CutOff() (bool, <-chan struct{}) { return false, nil }

func (r *replica) status(id string) Status {
	r.t.Helper()
	status, err := r.Status(r.t.Context(), asAdmin, "q", id, 0)
	if err != nil {
		r.t.Fatalf("Status(%q): %v", id, err)
	}
	return status
}

// wantStatus compares the status of the job "a" in the queue "q", which keeps records.
func (r *replica) wantStatus(want Status) {
	r.t.Helper()
	want.ID, want.Queue, want.Type, want.Records = "a", "q", "email", true
	if got := r.status("a"); got != want {
		r.t.Fatalf("status = %+v, want %+v", got, want)
	}
}

func wantCode(t testing.TB, err error, code StatusCode, text string) {
	t.Helper()
	failure, _ := errors.AsType[*StatusError](err)
	if failure == nil || failure.Code != code || !strings.Contains(failure.Text, text) {
		t.Fatalf("error = %#v, want %s with %q", err, code, text)
	}
}

func TestStatusFollowsAJob(t *testing.T) {
	r := newReplica(t)
	r.each(publishID("a"))
	r.wantStatus(Status{State: Ready})
	r.each(get)
	r.wantStatus(Status{State: Unacked, Attempt: 1})
	r.each(retry("timeout", 1000))
	r.wantStatus(Status{State: Retrying, Attempt: 1, Error: "timeout"})
	r.nowMillis += 2000
	r.applyItems(command.AppendTick(nil))
	r.each(get)
	r.wantStatus(Status{State: Unacked, Attempt: 2, Error: "timeout"})
	r.each(reportByID("a", "sent", false), ack)
	r.wantStatus(Status{State: Succeeded, Finished: true, Attempt: 2, Result: "sent"})
}

func TestStatusOfADeadLetter(t *testing.T) {
	r := newReplica(t)
	r.each(publishID("a"), get, reject)
	r.wantStatus(Status{State: Dead, Finished: true, Attempt: 1, Error: "no such user", Reason: "rejected", WentTo: "dlq"})
}

func TestStatusWithoutRecords(t *testing.T) {
	r := newReplica(t)
	r.each(&command.KeepJobs{VHost: "/"}, publishID("done"), get, ack, publishID("dead"), get, reject, publishID("ready"))
	for id, want := range map[string]State{"done": Unknown, "never": Unknown, "dead": Dead, "ready": Ready} {
		got, err := r.Status(t.Context(), asAdmin, "q", id, StatusWaitMax) // It must not wait.
		if err != nil || got.State != want || got.Records || got.Note != noteNoRecords || got.Finished != (want == Dead) {
			t.Errorf("job %s: status = %+v, %v; want the state %s", id, got, err, want)
		}
	}
}

func TestStatusChoosesAmongJobsWithOneID(t *testing.T) {
	r := newReplica(t)
	r.each(publishID("a"), get, reportByID("a", "first", false), ack, publishID("a"), publishID("a"))
	r.wantStatus(Status{State: Ready})
	r.each(get)
	r.wantStatus(Status{State: Unacked, Attempt: 1})
	r.each(ack, get, reportByID("a", "third", false), ack)
	r.wantStatus(Status{State: Succeeded, Finished: true, Attempt: 1, Result: "third"})
}

func TestStatusIDs(t *testing.T) {
	r := newReplica(t)
	onlyCorrelated := publish(content.Properties{Has: content.HasCorrelationID, CorrelationID: "lone"})
	r.each(publishID("order"), get, ack, publishOrder("follow-up"), publishTask("task"), onlyCorrelated)
	for id, want := range map[string]State{"order": Succeeded, "follow-up": Ready, "task": Ready, "message-task": Ready, "lone": Ready} {
		if got := r.status(id).State; got != want {
			t.Errorf("job %s is %s, want %s", id, got, want)
		}
	}
}

func TestStatusRefusals(t *testing.T) {
	r := newReplica(t)
	r.each(publishID("a"), get, ack, &command.PutUser{Name: "web"},
		&command.PutPermission{VHost: "/", User: "web", Read: "^dlq$"})
	web := Scope{VHost: "/", User: "web"}
	for _, c := range []struct {
		scope     Scope
		queue, id string
		wait      time.Duration
		code      StatusCode
		text      string
	}{
		{asAdmin, "q", "", 0, StatusInvalid, "needs the job's queue and its ID"},
		{asAdmin, "", "a", 0, StatusInvalid, "needs the job's queue and its ID"},
		{asAdmin, "q\n", "a", 0, StatusInvalid, "line break"},
		{asAdmin, "q", "a", -1, StatusInvalid, "from 0 to 60 seconds"},
		{asAdmin, "q", "a", StatusWaitMax + 1, StatusInvalid, "from 0 to 60 seconds"},
		{asAdmin, "typo", "a", 0, StatusNoQueue, "typo"},
		{asAdmin, "q", "b", StatusWaitMax, StatusNoJob, "no job with the ID 'b'"},
		{web, "q", "a", 0, StatusRefused, "queue 'q'"},
		{web, "typo", "a", 0, StatusRefused, "queue 'typo'"},
		{web, "dlq", "a", 0, StatusNoJob, "Queue 'dlq'"},
		{Scope{VHost: "other", User: "admin"}, "q", "a", 0, StatusRefused, "vhost 'other'"},
	} {
		_, err := r.Status(t.Context(), c.scope, c.queue, c.id, c.wait)
		wantCode(t, err, c.code, c.text)
	}
}

func TestFindInQueue(t *testing.T) {
	r := newReplica(t)
	r.each(publishID("a"), get, reject)
	wantJobs(t, r.FindInQueue(t.Context(), asAdmin, "q", "a"), "q dead_lettered 1 no such user")
	wantJobs(t, r.FindInQueue(t.Context(), asAdmin, "dlq", "a"), "dlq dead 1 no such user")
}

func TestDuplicateDoesNotHideItsOriginal(t *testing.T) {
	r := newReplica(t)
	r.applyItems(command.AppendFeatureLevel(nil, feature.Level6))
	arguments := content.Table{{Name: "x-message-deduplication", Value: true}, {Name: "x-cache-ttl", Value: int32(60_000)}}
	same := content.Field{Name: "x-deduplication-header", Value: "same"}
	r.each(&command.DeleteQueue{Ref: channel, Name: "q"},
		&command.DeclareQueue{Ref: channel, Name: "q", Durable: true, Arguments: arguments.Append(nil)},
		publishLater("", "q", "a", same), get, ack, publishLater("", "q", "a", same), publishLater("", "q", "b", same))
	r.wantStatus(Status{State: Succeeded, Finished: true, Attempt: 1})
	if got := r.status("b"); got.State != Duplicate || !got.Finished {
		t.Errorf("status = %+v, want a duplicate", got)
	}
}

func TestStatusReadsOnlyTheRecordsThatItNeeds(t *testing.T) {
	r := newReplica(t)
	r.runMany(0, blockEventsMax+100) // They have no index, so a search would read them all.
	r.each(publishID("a"), get)
	r.wantStatus(Status{State: Unacked, Attempt: 1})
	if r.reads != 0 {
		t.Errorf("a first attempt took %d reads", r.reads)
	}
	r.each(ack, reportByID("a", "late", false))
	r.wantStatus(Status{State: Succeeded, Finished: true, Attempt: 1, Result: "late"})
	if r.reads != 1 {
		t.Errorf("a job that has just ended took %d reads", r.reads)
	}
}

func TestStatusKeepsAnEarlierError(t *testing.T) {
	r := newReplica(t)
	r.each(publishID("a"), get, retry("timeout", 0), get, &command.NackBecause{Ref: channel, Multiple: true})
	r.wantStatus(Status{State: Dead, Finished: true, Attempt: 2, Error: "timeout", Reason: "rejected", WentTo: "dlq"})
}
