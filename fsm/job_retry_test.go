package fsm

import (
	"fmt"
	"testing"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
)

// celeryTask returns a task for "q" in Celery's protocol. Its body differs for each retry.
func celeryTask(id string, retries int32, headers ...any) *command.Publish {
	p := publishWithHeaders("q", table(append(headers, "task", "send", "id", id, "retries", retries)...))
	p.Body = append([]byte(id), '0'+byte(retries))
	return p
}

func withBody(p *command.Publish, body string) *command.Publish {
	p.Body = []byte(body)
	return p
}

func TestRetryNeverReplacesANewerDebouncedJob(t *testing.T) {
	draft := jobWithHeaders("q", "draft", content.HeaderDebounceID, "page")
	final := jobWithHeaders("q", "final", content.HeaderDebounceID, "page")
	delayed := throughExchange("later", jobWithHeaders("q", "draft", content.HeaderDebounceID, "page", headerDelay, int32(10)))
	for name, c := range map[string]struct {
		afterDelivery []command.Command
		want          string
	}{
		"copy":             {[]command.Command{final, draft, ackAll()}, "final waits, draft"},
		"delayed copy":     {[]command.Command{delayed, ackAll(), final}, "final waits, draft"},
		"no newer job":     {[]command.Command{draft, ackAll(), final}, "final waits"},
		"after the end":    {[]command.Command{ackAll(), final, draft}, "draft waits"},
		"Celery, acked":    {[]command.Command{ackAll(), final, celeryTask("t", 1, content.HeaderDebounceID, "page")}, "final waits, t1"},
		"Celery, new task": {[]command.Command{ackAll(), final, celeryTask("t", 0, content.HeaderDebounceID, "page")}, "t0 waits"},
	} {
		t.Run(name, func(t *testing.T) {
			d := newNewestBatchDriver(t)
			d.debounce(1000, 0)
			d.delayTo("q")
			d.apply(draft)
			d.advance(1000)
			d.apply(getFrom("q"))
			d.apply(c.afterDelivery...)
			d.advance(10)
			d.wantQueue("q", c.want)
		})
	}
}

func TestRetryReplacesNoJobIfDebouncingBeginsAfterTheDelivery(t *testing.T) {
	delayed := throughExchange("later", seriesJob("draft", headerDelay, int32(10)))
	for name, c := range map[string]struct{ before, after []command.Command }{
		"running": {nil, []command.Command{seriesJob("final"), seriesJob("draft"), ackAll()}},
		"delayed": {[]command.Command{delayed, ackAll()}, []command.Command{seriesJob("final")}},
	} {
		t.Run(name, func(t *testing.T) {
			d := newNewestBatchDriver(t)
			d.delayTo("q")
			d.apply(seriesJob("draft"), getFrom("q"))
			d.apply(c.before...)
			d.debounce(1000, 0)
			d.apply(c.after...)
			d.advance(10)
			d.wantQueue("q", "final waits, draft")
		})
	}
}

func TestDebouncedJobThatAlsoRunsInAnotherQueue(t *testing.T) {
	worker := driverChannel
	worker.Channel++
	draft, final := throughExchange("amq.fanout", seriesJob("draft")), throughExchange("amq.fanout", seriesJob("final"))
	for name, c := range map[string]struct {
		bothDebounce bool
		runsIn       []string
		want         string
	}{
		"retry":                  {false, []string{"q", "done"}, "final waits, draft"},
		"retry, both debouncing": {true, []string{"q", "done"}, "final waits, draft"},
		"new request":            {false, []string{"done"}, "draft, draft waits"}, // The first one is already due.
	} {
		t.Run(name, func(t *testing.T) {
			d := newNewestBatchDriver(t)
			d.debounce(1000, 0)
			if c.bothDebounce {
				d.setQueuePolicy("done", arguments.PolicyDebounce, int64(1000))
			}
			fanoutStep("q", "done")(d)
			d.apply(&command.OpenChannel{Ref: worker}, draft)
			d.advance(1000)
			for _, queue := range c.runsIn {
				d.apply(&command.Get{Ref: worker, Queue: queue})
			}
			d.apply(final, draft, &command.Ack{Ref: worker, Multiple: true})
			d.wantQueue("q", c.want)
		})
	}
}

func TestMemberWithADebounceIDPassesItsBatchToItsRetry(t *testing.T) {
	d := newNewestBatchDriver(t)
	member := seriesJob("a", content.HeaderBatch, "b")
	d.apply(member, getFrom("q"), member, ackAll())
	d.wantBatch("b", "pending=1")
}

func TestCanceledTaskWithADebounceIDIsNotRetried(t *testing.T) {
	d := newNewestBatchDriver(t)
	d.apply(celeryTask("t", 0, content.HeaderDebounceID, "7"), getFrom("q"))
	d.cancelJob("t", cancelMarked)
	d.apply(celeryTask("t", 1, content.HeaderDebounceID, "7"), ackAll())
	d.wantQueue("q", "")
}

func TestRepeatedJobWithItsOwnPeriodIsNoRetry(t *testing.T) {
	d := newNewestBatchDriver(t)
	draft := seriesJob("draft", content.HeaderDebounceFor, int32(1000))
	d.apply(draft)
	d.advance(1000)
	d.apply(getFrom("q"), seriesJob("final", content.HeaderDebounceFor, int32(1000)), draft, ackAll())
	d.wantQueue("q", "draft waits")
}

// The broker removes x-job-debounce-for before delivery, so a framework's retry lacks that header.
func TestCopyOfAJobWithItsOwnPeriodReplacesNoJob(t *testing.T) {
	d := newNewestBatchDriver(t)
	d.apply(seriesJob("draft", content.HeaderDebounceFor, int32(1000)))
	d.advance(1000)
	retry := seriesJob("draft")
	retry.Properties = messagesByID(d.state, "q")[0].Properties
	d.apply(getFrom("q"), seriesJob("final", content.HeaderDebounceFor, int32(1000)), retry, ackAll())
	d.wantQueue("q", "final waits, draft")
}

func TestOnlyJobsWithADebounceIDAreNoted(t *testing.T) {
	for name, c := range map[string]struct {
		driver *batchDriver
		job    *command.Publish
	}{
		"level 6":      {newSingleBatchDriver(t), seriesJob("a")},
		"other header": {newKeysDriver(t), jobWithHeaders("q", "a", "about", content.HeaderDebounceID)},
	} {
		c.driver.apply(c.job)
		if c.driver.state.store.HasNotes(store.HasDebounceID) {
			t.Errorf("%s: the job has a note", name)
		}
	}
}

func TestCeleryRetryIsNotADuplicate(t *testing.T) {
	d := newNewestBatchDriver(t, argDeduplication, true)
	first := celeryTask("t", 0, content.HeaderDeduplication, "same")
	d.apply(first, getFrom("q"), first, celeryTask("t", 1, content.HeaderDeduplication, "same"), ackAll(), first)
	d.wantQueue("q", "t1")
}

func TestCancellationCoversARetry(t *testing.T) {
	d := newNewestBatchDriver(t)
	d.apply(celeryTask("t", 0), getFrom("q"))
	d.cancelJob("t", cancelMarked)
	d.apply(askingForConfirm(celeryTask("t", 1)))
	if e := d.effects[0]; e.Kind != Published || e.Code != OK {
		t.Errorf("the retry got %+v, want a confirm", e)
	}
	d.apply(ackAll())
	d.wantQueue("q", "")
	if got := d.state.Dropped()["canceled"]; got != 2 {
		t.Errorf("%d messages were canceled, want the task and its retry", got)
	}
}

func TestCanceledJobCanBeSubmittedAgain(t *testing.T) {
	d := newNewestBatchDriver(t)
	d.apply(jobFor("q", "a"), getFrom("q"))
	d.cancelJob("a", cancelMarked)
	d.apply(jobFor("q", "a"), getFrom("q"))
	report := &command.RenewJobs{FoundJobs: placesOf(d.search(JobSearch{Who: inRoot(""), Queue: "q", ID: "a"})...)}
	d.expectCode(report, OK, "")
	d.apply(&command.Ack{Ref: driverChannel, Tag: 2})
	d.expectCode(report, Conflict, TextJobCanceled)
}

func TestCeleryRetryContinuesInAnotherQueue(t *testing.T) {
	d := newNewestBatchDriver(t)
	d.declare("log", streamTable())
	d.bindToFanout("log", "done")
	d.apply(celeryTask("t", 0, content.HeaderBatch, "b"), getFrom("q"), throughExchange("amq.fanout", celeryTask("t", 1)), ackAll())
	d.wantBatch("b", "pending=1")
}

func TestOriginalDoesNotTakeTheReportOfItsRetry(t *testing.T) {
	d := newNewestBatchDriver(t)
	d.apply(celeryTask("t", 0, content.HeaderBatch, "b"), getFrom("q"), celeryTask("t", 1), getFrom("q"))
	d.apply(failureOf("t", "revoked"), ackAll())
	d.wantBatch("b", "failed=1")
}

func TestOnlyTheChannelThatRunsAJobRetriesItDespiteDeduplication(t *testing.T) {
	d := newNewestBatchDriver(t, argDeduplication, true)
	own := jobWithHeaders("q", "a", content.HeaderDeduplication, "same")
	repeated := *own
	repeated.Ref.Channel++
	d.apply(&command.OpenChannel{Ref: repeated.Ref}, jobFor("done", "other"), &command.Get{Ref: repeated.Ref, Queue: "done"})
	d.apply(own, getFrom("q"), &repeated, jobWithHeaders("q", "b", content.HeaderDeduplication, "same"))
	d.requireCounts("q", 0, 1)
	d.apply(own, own, ackAll())
	d.requireCounts("q", 1, 0)
}

func TestRetryOfAJobThatRunsTwiceIsNotADuplicate(t *testing.T) {
	d := newNewestBatchDriver(t, argDeduplication, true)
	job := jobWithHeaders("q", "a", content.HeaderDeduplication, "same")
	d.apply(job, jobWithHeaders("q", "a"), getFrom("q"), getFrom("q"))
	d.requireCounts("q", 0, 2)
	d.apply(job, ackAll())
	d.requireCounts("q", 1, 0)
}

func TestMemberWithoutAnIDFailsInAnErrorQueue(t *testing.T) {
	d := newNewestBatchDriver(t)
	member := func(queue string) command.Command { return publishWithHeaders(queue, table(content.HeaderBatch, "b")) }
	d.apply(durableQueue("q_error", nil), member("q_error"), member("q"), getFrom("q"), member("q_error"))
	d.wantBatch("b", "pending=2 failed=1 dead=1")
	d.apply(getFrom("q_error"), member("q_error")) // A queue that is polled may be a work queue.
	d.wantBatch("b", "pending=3 failed=1 dead=1")
}

func TestRetryOfAJobThatRunsInSeveralQueues(t *testing.T) {
	second := command.Ref{Conn: 1, Channel: 2, Incarnation: driverChannel.Incarnation}
	third := command.Ref{Conn: 1, Channel: 3, Incarnation: driverChannel.Incarnation}
	for name, c := range map[string]struct {
		publisher     command.Ref
		exchange, key string
		want          string
	}{
		"to its queue":           {third, "", "done", "pending=1 failed=1"},
		"on its channel":         {second, "amq.fanout", "", "pending=1 failed=1"},
		"that fits both equally": {third, "amq.fanout", "", "pending=2 succeeded=1 failed=1"},
	} {
		t.Run(name, func(t *testing.T) {
			d := newNewestBatchDriver(t)
			d.bindToFanout("q", "done")
			d.apply(&command.OpenChannel{Ref: second}, &command.OpenChannel{Ref: third})
			d.apply(throughExchange("amq.fanout", celeryTask("t", 0, content.HeaderBatch, "b")), getFrom("q"), &command.Get{Ref: second, Queue: "done"})
			retry := throughExchange(c.exchange, celeryTask("t", 1, content.HeaderBatch, "b"))
			retry.Ref, retry.RoutingKey = c.publisher, []byte(c.key)
			d.apply(retry, &command.Ack{Ref: second, Tag: 1}, nackAll(false))
			d.wantBatch("b", c.want)
		})
	}
}

func TestRetryOfAMemberThatAlsoRunsOutsideItsBatch(t *testing.T) {
	for queue, want := range map[string]string{"q": "pending=1", "other": "failed=1"} {
		d := newNewestBatchDriver(t, argDeduplication, true) // Such a queue watches all of its jobs.
		d.apply(durableQueue("other", table(argDeduplication, true)))
		twin := celeryTask("t", 0)
		twin.RoutingKey = []byte(queue)
		d.apply(twin, celeryTask("t", 0, content.HeaderBatch, "b"), getFrom(queue), getFrom("q"))
		d.apply(celeryTask("t", 1), nackAll(false))
		d.wantBatch("b", want)
	}
}

func TestCanceledMemberDoesNotDropTheRetryOfItsResubmission(t *testing.T) {
	for _, cancel := range []batchStep{
		func(d *batchDriver) { d.cancelJob("t", cancelMarked) },
		func(d *batchDriver) { d.markCanceled("b") },
	} {
		d := newNewestBatchDriver(t, argDeduplication, true)
		d.apply(celeryTask("t", 0, content.HeaderBatch, "b"), getFrom("q"))
		cancel(d)
		d.apply(celeryTask("t", 0), getFrom("q"), celeryTask("t", 1), ackAll())
		d.requireCounts("q", 1, 0)
	}
}

func TestTransactionSettlesAJobBeforeItPublishesTheRetry(t *testing.T) {
	d := newNewestBatchDriver(t)
	d.apply(batchMember("q", "a"), batchMember("q", "b"), batchMember("q", "c"), getFrom("q"), getFrom("q"), getFrom("q"))
	d.apply(committing(&command.Ack{Ref: driverChannel, Tag: 1}, jobFor("q", "a")))
	d.wantBatch("b", "pending=3")
	d.apply(committing(&command.Nack{Ref: driverChannel, Tag: 2}, ackAll(), jobFor("q", "b")))
	d.wantBatch("b", "pending=1 succeeded=1 failed=1")
}

func TestDeadLetterInATangleOfDelayQueuesIsFollowedOnlyBriefly(t *testing.T) {
	d := newDriverAt(t, feature.LevelMax)
	d.declare("q", table("x-dead-letter-exchange", "amq.fanout"))
	for i := range 50 {
		d.declare(fmt.Sprint(i), table("x-dead-letter-exchange", "amq.fanout", "x-message-ttl", int32(1000)))
		d.bindToFanout(fmt.Sprint(i))
	}
	d.apply(batchMember("q", "a"))
	d.reject("q")
	// Each copy of the dead letter costs one unit.
	if spent := d.state.limits.bulkBudget - d.state.env.Budget; spent < 50+forecastVisitsMax/forecastVisitsPerUnit || spent > 150 {
		t.Errorf("the rejection spent %d units of the budget, want those of its copies and of one short forecast", spent)
	}
}

func TestOnlyACeleryTaskDeclaresARetry(t *testing.T) {
	d := newNewestBatchDriver(t, argDeduplication, true)
	for _, headers := range [][]any{nil, {"retries", int32(1), "id", "t"}, {"retries", int32(1), "task", "send"}} {
		d.apply(jobWithHeaders("q", "a", append(headers, content.HeaderDeduplication, "same")...))
	}
	d.wantQueue("q", "a")
}

func TestCopyOfAJobOutsideABatchCanJoinOne(t *testing.T) {
	d := newNewestBatchDriver(t)
	d.debounce(1000, 0)
	d.apply(jobFor("q", "a"), getFrom("q"), batchMember("q", "a"))
	d.wantBatch("b", "pending=1")
}
