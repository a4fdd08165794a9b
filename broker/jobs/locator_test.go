package jobs

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/store"
)

// publishMany publishes the jobs with the numbers from first up to but not including next.
func (r *replica) publishMany(first, next int) {
	for ; first < next; first += 1000 {
		var commands []command.Command
		for i := first; i < min(first+1000, next); i++ {
			commands = append(commands, publishID(jobID(i)))
		}
		r.apply(commands...)
	}
}

// restore replaces the state by a copy from a snapshot, in which messages have other slots.
func (r *replica) restore() {
	var b bytes.Buffer
	snapshot := r.state.Freeze()
	if _, err := snapshot.WriteTo(&b); err != nil {
		r.t.Fatal(err)
	}
	state, err := fsm.Load(fsm.Options{Streams: r.segments, Sink: r}, nil, &b)
	if err != nil {
		r.t.Fatal(err)
	}
	state.SetLocal(origin)
	r.state = state
}

// changingNode changes the state before each view of it.
type changingNode struct {
	*replica
	change func()
}

func (n *changingNode) View(f func(s *fsm.State)) {
	n.change()
	f(n.state)
}

// Jobs are delivered, delayed, requeued and published between the steps of a lookup, and their
// slots are reused.
func TestLocatorMissesNoJobThatMoves(t *testing.T) {
	for seed := range uint64(40) {
		r, random := newReplica(t), rand.New(rand.NewPCG(seed, 0))
		r.apply(&command.KeepJobs{VHost: "/"}, &command.DeclareQueue{Ref: channel, Name: "other", Durable: true})
		published, held := 20, false
		r.publishMany(0, published)
		node := &changingNode{replica: r}
		node.change = func() {
			switch action := random.IntN(6); {
			case action == 0:
				r.publishMany(published, published+1)
				published++
			case action == 1 && held:
				r.apply(retry("", uint32(random.IntN(2)*50)))
				held = false
			case action == 2:
				r.apply(publishLater("", "other", "passing"), &command.Get{Ref: channel, Queue: "other", NoAck: true})
			case r.ready("q") > 0:
				r.apply(get)
				held = true
			}
		}
		l := newLocator(node)
		l.stepMessages = 3
		for range 30 {
			id := jobID(random.IntN(published))
			seen, err := l.locate(t.Context(), &query{asAdmin, "q", id})
			if err != nil || seen.job == nil || seen.job.MessageID != id {
				t.Fatalf("seed %d: job %s was not found: %+v, %v", seed, id, seen.job, err)
			}
			l.maintain(t.Context(), time.Now())
		}
	}
}

func (r *replica) ready(queue string) int {
	view, _ := r.state.Queue("/", queue)
	return view.Ready
}

func TestLocatorReadsEachMessageOnce(t *testing.T) {
	r := newReplica(t)
	r.publishMany(0, 100)
	visited := func() (count int) {
		r.locator.inStep(r.locator.indexOf("/"), func(step *locatorStep) {
			_, _, _ = step.locate(&query{asAdmin, "q", "none"})
			count = step.visited
		})
		return count
	}
	r.each(get, get, get)
	r.status(jobID(0))
	// The delivery that the cursor remembers ends, and so it must find its position again.
	r.each(&command.Ack{Ref: channel, Tag: 3}, get, publishID("new"))
	if got := visited(); got != 2 {
		t.Errorf("a lookup visited %d messages, want the new delivery and the new job", got)
	}
	if got := visited(); got != 0 {
		t.Errorf("a lookup in an unchanged queue visited %d messages", got)
	}
}

func TestLocatorMemory(t *testing.T) {
	const jobs = 20_000
	r := newReplica(t)
	r.apply(&command.KeepJobs{VHost: "/"})
	wantBytes := func(when string, least, most int) {
		t.Helper()
		if got := r.StatusBytes(); got < least || got > most {
			t.Fatalf("%s, the index has %d bytes, want %d to %d", when, got, least, most)
		}
	}
	r.publishMany(0, 10)
	r.locator.maintain(t.Context(), time.Now())
	wantBytes("before any lookup", 0, 0)
	r.status(jobID(0))
	r.publishMany(10, jobs)
	r.locator.maintain(t.Context(), time.Now())
	wantBytes("with a backlog", 8*jobs, 10*jobs)
	for _, list := range r.locator.indexOf("/").lists {
		if list.isCrowded() {
			t.Errorf("%d cells share %d buckets", list.cells, len(list.buckets))
		}
	}

	// The new jobs get the slots of the old ones.
	for first := jobs; first < jobs+jobs/2; first += 1000 {
		var gets []command.Command
		for range 1000 {
			gets = append(gets, &command.Get{Ref: channel, Queue: "q", NoAck: true})
		}
		r.apply(gets...)
		r.publishMany(first, first+1000)
	}
	r.locator.maintain(t.Context(), time.Now())
	wantBytes("after half of the jobs were replaced", 8*jobs, 10*jobs)
	for i := 0; i < jobs+jobs/2; i += 97 {
		if got := r.status(jobID(i)).State; (got == Ready) != (i >= jobs/2) {
			t.Fatalf("job %d is %s", i, got)
		}
	}

	later := time.Now().Add(indexIdleMax + time.Second)
	r.locator.maintain(t.Context(), later)
	wantBytes("when it is idle", 0, 0)
	r.locator.maintain(t.Context(), later)
	if len(r.locator.vhosts) > 0 {
		t.Error("the virtual host is still listed")
	}
}

func TestLocatorForgetsADeletedQueue(t *testing.T) {
	r := newReplica(t)
	r.each(publishID("a"))
	r.status("a")
	r.each(&command.DeleteQueue{Ref: channel, Name: "q"})
	r.locator.maintain(t.Context(), time.Now())
	if got := r.StatusBytes(); got != 0 {
		t.Errorf("the index has %d bytes", got)
	}
}

func TestStatusAfterARestore(t *testing.T) {
	r := newReplica(t)
	r.each(publishID("gone"), publishID("a"), publishID("b"), get, ack)
	r.wantStatus(Status{State: Ready})
	kept := r.state
	r.state = fsm.New(fsm.Options{})
	_, err := r.Status(t.Context(), asAdmin, "q", "a", 0)
	wantCode(t, err, StatusUnavailable, "loading a snapshot")
	r.state = kept
	r.wantStatus(Status{State: Ready})
	r.restore()
	r.wantStatus(Status{State: Ready})

	r.inRead = r.restore
	_, err = r.Status(t.Context(), asAdmin, "q", "gone", 0)
	wantCode(t, err, StatusUnavailable, "loading a snapshot")
}

// An undo gives a job of an ordered key its old place back, which the cursor has passed.
func TestStatusAfterAnUndo(t *testing.T) {
	r := newReplica(t)
	ordered := content.Table{{Name: "x-key-from", Value: "routing-key"}, {Name: "x-key-ordered", Value: true}}
	r.each(&command.DeleteQueue{Ref: channel, Name: "q"},
		&command.DeclareQueue{Ref: channel, Name: "q", Durable: true, Arguments: ordered.Append(nil)}, publishID("a"), publishID("b"))
	move := func(queue string, way command.Way) {
		jobs := r.FindInQueue(t.Context(), asAdmin, queue, "a").Jobs
		place := command.Place{Index: jobs[0].Place.Index, Ordinal: jobs[0].Place.Ordinal}
		r.apply(&command.MoveMessages{Ref: channel, Queue: queue, Way: way, Name: "oops", Places: command.AppendPlace(nil, place)})
	}
	move("q", command.WayTrash)
	r.wantStatus(Status{State: Deleted, Finished: true})
	move(fsm.DeletedQueue, command.WayBack)
	r.wantStatus(Status{State: Ready})
}

func TestStatusOfJobsThatWaitElsewhere(t *testing.T) {
	r := newBusyReplica(t)
	for _, c := range []struct {
		queue, id string
		want      State
	}{
		{"q", "in-1h", Scheduled}, {"q", "in-3h", Scheduled}, {"other", "in-2h", Scheduled}, {"q", "failed", Retrying},
		{"q", "first", Unacked}, {"q", "in-2h", ""}, {"other", "in-3h", ""},
	} {
		got, _ := r.Status(t.Context(), asAdmin, c.queue, c.id, 0)
		if got.State != c.want || got.Finished {
			t.Errorf("job %s of queue %s: status = %+v, want the state %q", c.id, c.queue, got, c.want)
		}
	}
}

// The queue "dlq" becomes a delay queue that returns failed jobs to "q".
func TestJobInARetryLoopHasNotEnded(t *testing.T) {
	r := newReplica(t)
	back := content.Table{
		{Name: "x-message-ttl", Value: int32(60_000)},
		{Name: "x-dead-letter-exchange", Value: ""}, {Name: "x-dead-letter-routing-key", Value: "q"},
	}
	r.each(&command.DeleteQueue{Ref: channel, Name: "dlq"},
		&command.DeclareQueue{Ref: channel, Name: "dlq", Durable: true, Arguments: back.Append(nil)}, publishID("a"), get, reject)
	r.wantStatus(Status{State: Retrying, Attempt: 1, Error: "no such user"})
}

// BenchmarkStatus measures a lookup without its read barrier and its request.
func BenchmarkStatus(b *testing.B) {
	const million = 1_000_000
	run := func(r *replica, name string, idOf func(i int) string) {
		b.Run(name, func(b *testing.B) {
			_, _ = r.Status(b.Context(), asAdmin, "q", idOf(0), 0) // It builds the index.
			for i := 0; b.Loop(); i++ {
				_, _ = r.Status(b.Context(), asAdmin, "q", idOf(i), 0)
			}
			b.ReportMetric(float64(r.StatusBytes()), "index-bytes")
		})
	}
	anyJob := func(i int) string { return jobID(i * 7919 % million) }
	unknown := func(i int) string { return fmt.Sprint("unknown-", i) }
	r := newReplica(b)
	r.publishMany(0, 1)
	run(r, "alone", func(int) string { return jobID(0) })
	r.publishMany(1, million)
	run(r, "waiting", anyJob)
	run(r, "waiting/unknown", unknown)
	for range 200 {
		var gets []command.Command
		for range 1000 {
			gets = append(gets, get)
		}
		r.apply(gets...)
	}
	run(r, "running", anyJob)

	r = newReplica(b)
	r.runMany(0, million)
	r.updateIndex(b.Context())
	r.status(jobID(0))
	r.maintainTables(b.Context(), time.Now())
	run(r, "finished", anyJob)
	run(r, "finished/unknown", unknown)
}

func TestLocatorChecksItsCandidates(t *testing.T) {
	r := newReplica(t)
	r.each(publishID("a"))
	r.status("a")
	for _, x := range r.locator.indexOf("/").lists {
		x.add(x.buckets[0][0]&cellOffsetMask | newCell(r.locator.ofID([]byte("b")), store.ID{}, 0)&^cellOffsetMask)
	}
	_, err := r.Status(t.Context(), asAdmin, "q", "b", 0)
	wantCode(t, err, StatusNoJob, "'b'")
}

// A large purge removes its messages over several log entries.
func TestStatusDuringAPurge(t *testing.T) {
	const jobs = 50_000
	r := newReplica(t)
	r.publishMany(0, jobs)
	r.each(get)
	r.status(jobID(0))
	r.apply(purge)
	if lists := r.state.JobListsOf(r.sourceOf("q")); len(lists) != 2 || lists[0].Len() < 2 {
		t.Fatal("the purge has already finished")
	}
	if got := r.status(jobID(0)).State; got != Unacked {
		t.Errorf("the running job is %s", got)
	}
	_, err := r.Status(t.Context(), asAdmin, "q", jobID(jobs-1), 0)
	wantCode(t, err, StatusNoJob, "no job")
}

func (r *replica) sourceOf(queue string) uint64 {
	places, _, _ := r.state.JobPlaces(asAdmin, queue)
	return places.Own[0].Source()
}
