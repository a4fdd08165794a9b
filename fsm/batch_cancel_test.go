package fsm

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

func (d *batchDriver) markCanceled(name string) {
	d.t.Helper()
	d.expectCode(&command.CancelBatch{Ref: driverSession, Serial: d.view(name).Serial}, OK, "")
}

func innerMember(id string) *command.Publish {
	return jobWithHeaders("q", id, content.HeaderBatch, "inner")
}

func TestCanceledBatchCancelsLaterMembers(t *testing.T) {
	d := newNewestBatchDriver(t)
	d.declare("log", streamTable())
	d.bindToFanout("q", "log")
	d.apply(batchMember("q", "page 1"), batchSeal(), getFrom("q"))
	d.markCanceled("b")
	d.apply(askingForConfirm(throughExchange("amq.fanout", batchMember("", "page 2"))))
	if e := d.effects[0]; e.Kind != Published || e.Code != OK {
		t.Errorf("the later member got %+v, want a confirm", e)
	}
	d.apply(ackAll())
	d.wantQueue("done", "end b incomplete 1/0/1/0")
	d.apply(batchMember("q", "page 3"))
	d.wantQueue("q", "")
	d.wantBatch("b", "incomplete succeeded=1 canceled=1 late=1")
}

func TestCanceledBatchCountsTheDroppedCopiesOfALaterMember(t *testing.T) {
	d := newNewestBatchDriver(t, argDeduplication, true, argCacheTTL, int32(60_000))
	d.declare("other", nil)
	d.bindToFanout("q", "other")
	d.apply(jobWithHeaders("q", "outside", content.HeaderDeduplication, "same"), batchMember("q", "a"))
	d.markCanceled("b")
	changedMillis := d.view("b").ChangedMillis
	d.nowMillis += 1000
	d.apply(throughExchange("amq.fanout", batchMember("", "later", content.HeaderDeduplication, "same")))
	d.wantBatch("b", "pending=1 failed=1 canceled=1")
	if got := d.view("b").ChangedMillis; got != changedMillis {
		t.Errorf("the later member extended the batch's lifetime by %d ms", got-changedMillis)
	}
}

func TestCanceledBatchNeverSucceeds(t *testing.T) {
	d := newNewestBatchDriver(t)
	d.apply(batchMember("q", "a"), batchSeal(), getFrom("q"))
	d.markCanceled("b")
	d.apply(ackAll())
	d.wantQueue("done", "end b incomplete 1/0/0/0")
}

func TestBatchThatHasSucceededCannotBeCanceled(t *testing.T) {
	d := newNewestBatchDriver(t)
	d.apply(batchSeal())
	d.markCanceled("b")
	d.apply(batchMember("q", "a"))
	d.wantQueue("q", "a")
}

func TestCanceledBatchCancelsARetry(t *testing.T) {
	d := newNewestBatchDriver(t)
	d.apply(batchMember("q", "a"), batchSeal(), getFrom("q"))
	d.markCanceled("b")
	d.apply(jobFor("q", "a"), ackAll())
	d.wantQueue("q", "")
	d.wantBatch("b", "incomplete canceled=1")
}

func TestCanceledMemberKeepsItsProducerSequenceAndNoDeduplicationID(t *testing.T) {
	d := newNewestBatchDriver(t, argDeduplication, true, argCacheTTL, int32(60_000))
	d.apply(batchMember("q", "a"))
	d.markCanceled("b")
	later := batchMember("q", "later", content.HeaderDeduplication, "same",
		content.HeaderProducerID, "p", content.HeaderProducerSeq, int64(1))
	d.apply(askingForConfirm(later), askingForConfirm(later), jobWithHeaders("q", "new", content.HeaderDeduplication, "same"))
	d.wantBatch("b", "pending=1 canceled=1")
	d.wantQueue("q", "a, new")
}

func TestInnerBatchIsCanceledWithoutASearch(t *testing.T) {
	sealInner := batchMember("done", "inner end", content.HeaderAfterBatch, "inner")
	for name, cancel := range map[string]batchStep{
		"sealed before": func(d *batchDriver) {
			d.apply(sealInner)
			d.markCanceled("b")
			d.wantCancellation(cancellationOf(d.findJob("done", "inner end")), cancelRemoved)
		},
		"sealed later": func(d *batchDriver) {
			d.markCanceled("b")
			d.apply(sealInner)
		},
	} {
		for way, take := range map[string]command.Command{
			"consumer": consumeAll("q"),
			"get":      getFrom("q"),
			"receive":  &command.Receive{Ref: driverSession, Queue: "q", Messages: 1, VisibilityMillis: 1000},
		} {
			t.Run(name+", "+way, func(t *testing.T) {
				d := newNewestBatchDriver(t)
				d.apply(batchMember("done", "first"), innerMember("1"), innerMember("2"), innerMember("3"), jobFor("q", "other"))
				cancel(d)
				d.wantBatch("inner", "abandoned canceled=3")
				d.apply(innerMember("4"), take)
				d.wantQueue("q", "other")
				d.requireCounts("q", 0, 1)
			})
		}
	}
}

func TestLargeInnerBatchIsCanceledOverSeveralEntries(t *testing.T) {
	d := newNewestBatchDriver(t)
	d.apply(batchMember("done", "first"), innerMember("1"), innerMember("2"), innerMember("3"), jobFor("q", "other"))
	d.markCanceled("b")
	d.apply(batchMember("done", "inner end", content.HeaderAfterBatch, "inner"))
	d.setBudget(2)
	d.apply(consumeAll("q"))
	d.requireCounts("q", 2, 0)
	d.tickAll()
	d.requireCounts("q", 0, 1)
}

func TestCancelingOneCompletionJobLeavesItsMembers(t *testing.T) {
	d := newNewestBatchDriver(t)
	d.apply(innerMember("1"), batchMember("done", "inner end", content.HeaderAfterBatch, "inner"))
	d.wantCancellation(cancellationOf(d.findJob("done", "inner end")), cancelRemoved)
	d.apply(getFrom("q"))
	d.requireCounts("q", 0, 1)
}

func TestDeadLetterOfACanceledInnerBatchCanBeReplayed(t *testing.T) {
	d := newNewestBatchDriver(t, "x-dead-letter-exchange", "", "x-dead-letter-routing-key", "dlq")
	d.apply(durableQueue("dlq", nil), batchMember("done", "first"), innerMember("1"))
	d.reject("q")
	d.markCanceled("b")
	d.apply(batchMember("done", "inner end", content.HeaderAfterBatch, "inner"))
	d.moveFirst("dlq", command.WayHome, "")
	d.apply(getFrom("q"))
	d.requireCounts("q", 0, 1)
}

func TestOnlyAReaderOfItsMembersCancelsABatch(t *testing.T) {
	d := newNewestBatchDriver(t)
	d.apply(innerMember("1"), batchMember("done", "first"), jobWithHeaders("q", "x", content.HeaderBatch, "sealed"),
		jobWithHeaders("done", "end", content.HeaderAfterBatch, "sealed"))
	d.apply(&command.InitUsers{Name: "admin"}, &command.PutVHost{Name: "other", Creator: "admin"})
	d.addUser("eve", "^done$")
	eve, elsewhere := command.Ref{Conn: 2}, command.Ref{Conn: 3}
	evesChannel := command.Ref{Conn: 2, Channel: 1, Incarnation: 1}
	d.apply(&command.OpenSession{Ref: eve, VHost: "/", User: "eve"}, &command.OpenChannel{Ref: evesChannel},
		&command.OpenSession{Ref: elsewhere, VHost: "other", User: "admin"})
	d.expectCode(&command.CancelBatch{Ref: eve, Serial: d.view("inner").Serial}, NotFound, "may not see")
	d.expectCode(&command.CancelBatch{Ref: elsewhere, Serial: d.view("inner").Serial}, NotFound, "may not see")
	d.expectCode(&command.CancelBatch{Ref: eve, Serial: 1}, NotFound, "no longer exists")
	d.expectCode(&command.CancelBatch{Ref: eve, Serial: d.view("sealed").Serial}, OK, "")
	d.expectCode(&command.CancelBatch{Ref: eve, Serial: d.view("b").Serial}, OK, "")
	sealInner := batchMember("done", "inner end", content.HeaderAfterBatch, "inner")
	sealInner.Ref = evesChannel
	d.apply(sealInner)
	for name, want := range map[string]string{"b": "eve", "sealed": "", "inner": ""} {
		if got := d.view(name).CanceledBy; got != want {
			t.Errorf("batch %s was canceled by %q, want %q", name, got, want)
		}
	}
}

func TestCompletionJobIgnoresATemporaryQueue(t *testing.T) {
	d := newNewestBatchDriver(t)
	d.apply(&command.DeclareQueue{Ref: driverChannel, Name: "debug", AutoDelete: true})
	d.bindToFanout("debug", "done")
	d.apply(batchMember("q", "a"), committing(throughExchange("amq.fanout", batchSeal())))
	d.wantQueue("done", "end waits")
	d.wantQueue("debug", "")
}

func TestCanceledBatchThatIsNeverSealedIsForgotten(t *testing.T) {
	d := newNewestBatchDriver(t)
	d.apply(batchMember("q", "a"))
	d.markCanceled("b")
	d.cancelJob("a", cancelRemoved)
	for _, id := range []string{"dropped", "runs"} {
		d.advance(BatchKeepMillis - 1000)
		d.apply(batchMember("q", id))
	}
	d.wantQueue("q", "runs")
}

func TestDelayedMemberOfACanceledInnerBatchDoesNotRun(t *testing.T) {
	d := newNewestBatchDriver(t)
	d.delayTo("q")
	d.apply(batchMember("done", "first"), throughExchange("later", jobWithHeaders("", "1", content.HeaderBatch, "inner", headerDelay, int32(1000))))
	d.markCanceled("b")
	d.apply(batchMember("done", "inner end", content.HeaderAfterBatch, "inner"))
	d.advance(1000)
	d.apply(getFrom("q"))
	d.requireCounts("q", 0, 0)
}
