package fsm

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

func TestOperatorsKeepAJobWaiting(t *testing.T) {
	move := moveStep("q", command.WayTo, "done")
	trash := moveStep("q", command.WayTrash, "")
	for action, c := range map[string]struct {
		steps []batchStep
		queue string
	}{
		"move":             {batchSteps(move), "done"},
		"undo of a move":   {batchSteps(move, moveStep("done", command.WayBack, "")), "q"},
		"undo of deletion": {batchSteps(trash, moveStep(DeletedQueue, command.WayBack, "")), "q"},
		"move of deleted":  {batchSteps(trash, moveStep(DeletedQueue, command.WayTo, "done")), "done"},
		"edit":             {batchSteps(editStep("q", "done")), "done"},
	} {
		for way, schedule := range scheduledWays {
			t.Run(action+", "+way, func(t *testing.T) {
				d := newNewestBatchDriver(t)
				schedule(d)
				d.advance(1000)
				for _, step := range c.steps {
					step(d)
				}
				d.expectWaits(c.queue, 4000)
			})
		}
	}
}

func TestMoveOutOfADelayedExchangeKeepsTheDueTime(t *testing.T) {
	d := newNewestBatchDriver(t)
	d.delayTo("q")
	d.apply(throughExchange("later", jobWithHeaders("", "a", headerDelay, int32(5000))))
	d.moveFirst(DelayedPrefix+"later", command.WayTo, "done")
	d.expectWaits("done", 5000)
}

func TestMoveEndsABackOff(t *testing.T) {
	d := newNewestBatchDriver(t)
	d.apply(jobFor("q", "a"), getFrom("q"), &command.NackBecause{Ref: driverChannel, Tag: 1, Requeue: true, PauseMillis: 5000})
	d.moveFirst("q", command.WayTo, "done")
	d.wantQueue("done", "a")
}

func TestEditOfTheDueTimeReschedulesAJob(t *testing.T) {
	d := newNewestBatchDriver(t)
	scheduledWays["x-run-in"](d)
	edit := editTo(&d.messages("q")[0], "q", "m", "a")
	edit.Properties = jobWithHeaders("q", "a", content.HeaderRunAt, d.nowMillis+2000).Properties
	d.expectCode(edit, OK, "")
	d.expectWaits("q", 2000)
}

func TestCompletionJobIsNotMovedToAnOrderedQueue(t *testing.T) {
	d := newNewestBatchDriver(t, orderedByRoutingKey()...)
	d.apply(batchMember("q", "a"), batchSeal())
	d.moveFirst("done", command.WayTo, "q")
	d.wantQueue("done", "end waits")
}

func TestUndoIntoADelayedExchangeReplacesNoNewerJob(t *testing.T) {
	d := newNewestBatchDriver(t)
	d.debounce(5000, 0)
	d.delayTo("q")
	d.apply(throughExchange("later", jobWithHeaders("", "draft", headerDelay, int32(1000), content.HeaderDebounceID, "page")))
	d.moveFirst(DelayedPrefix+"later", command.WayTrash, "")
	d.advance(2000)
	d.apply(jobWithHeaders("q", "final", content.HeaderDebounceID, "page"))
	d.moveFirst(DeletedQueue, command.WayBack, "")
	d.wantQueue("q", "final waits, draft")
}

func TestRunNowLeavesAReadyJobOfARetryLoop(t *testing.T) {
	d := newNewestBatchDriver(t, "x-message-ttl", int32(1000), "x-dead-letter-exchange", "", "x-dead-letter-routing-key", "wait")
	d.apply(durableQueue("wait", deadLettersTo("q", "x-message-ttl", int32(1000))), jobFor("q", "a"))
	d.moveFirst("q", command.WayNow, "")
	d.wantQueue("q", "a")
}

func TestEditToAnInvalidDueTimeKeepsTheOldOne(t *testing.T) {
	d := newNewestBatchDriver(t)
	scheduledWays["due-from"](d)
	edit := editTo(&d.messages("q")[0], "q", "m", "a")
	edit.Properties = jobWithHeaders("q", "a", "when", "tomorrow").Properties
	d.expectCode(edit, OK, "")
	d.expectWaits("q", 5000)
}

func TestMoveLeavesScheduledJobsThatWouldOverflowTheirNewQueue(t *testing.T) {
	d := newNewestBatchDriver(t)
	d.declare("small", table("x-max-length", int32(2)))
	d.apply(jobFor("small", "ready"))
	for _, id := range []string{"a", "b"} {
		d.apply(jobWithHeaders("q", id, content.HeaderRunIn, int32(5000)))
		d.moveFirst("q", command.WayTo, "small")
	}
	d.wantQueue("q", "b waits")
}

func TestChangeOfHeadersIntoAMissingQueueReschedulesNothing(t *testing.T) {
	d := newNewestBatchDriver(t)
	later := jobWithHeaders("q", "a", content.HeaderRunAt, "2030-01-31T09:00Z").Properties
	if changesDueTime(d.state, d.state.vhosts["/"].queues["q"], nil, jobFor("q", "a").Properties, later) {
		t.Error("changesDueTime() = true without a destination")
	}
}
