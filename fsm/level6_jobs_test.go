package fsm

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// Level 7 corrects these results. Level 6 must keep them, or replicas of two versions would diverge
// during a rolling upgrade.
func TestLevel6KeepsItsRulesForJobs(t *testing.T) {
	schedule := scheduledWays["x-run-in"]
	unique := jobWithHeaders("q", "a", content.HeaderDeduplication, "same")
	deduplicating := []any{argDeduplication, true}
	for name, c := range map[string]struct {
		arguments   []any
		steps       []batchStep
		queue, want string
	}{
		"a TTL runs during the wait": {[]any{"x-message-ttl", int32(1000)}, batchSteps(schedule, waitStep(1000)), "q", ""},
		"retention runs during the wait": {nil, batchSteps(applyStep(attributeChange("q", AttributeRetention, "60"),
			jobWithHeaders("q", "a", content.HeaderRunIn, int32(90_000))), waitStep(90_000)), "q", ""},
		"a key's TTL runs behind a scheduled job": {append(orderedByRoutingKey(), "x-message-ttl", int32(1000)),
			batchSteps(schedule, applyStep(jobFor("q", "b")), waitStep(1000)), "q", ""},
		"a move ends the wait": {nil, batchSteps(schedule, moveStep("q", command.WayTo, "done")), "done", "a"},
		"an undo ends an SQS delay": {nil, batchSteps(scheduledWays["SQS delay"],
			moveStep("q", command.WayTrash, ""), moveStep(DeletedQueue, command.WayBack, "")), "q", "a"},
		"an edit ignores the scheduled jobs of a full queue": {[]any{"x-max-length", int32(1)},
			batchSteps(schedule, schedule, editStep("q", "q")), "q", "a waits, edited waits"},
		"a completion job moves to an ordered queue": {orderedByRoutingKey(),
			batchSteps(applyStep(batchMember("q", "a"), batchSeal()), moveStep("done", command.WayTo, "q")), "q", "a, end waits"},
		"a time needs seconds": {nil, batchSteps(policyStep("q", "due-from", "header:when"),
			applyStep(jobWithHeaders("q", "a", "when", "2030-01-31T09:00Z"))), "q", "a"},
		"a Celery retry is a duplicate": {deduplicating,
			batchSteps(applyStep(unique, celeryTask("t", 1, content.HeaderDeduplication, "same"))), "q", "a"},
		"a completion job is a duplicate": {deduplicating,
			batchSteps(applyStep(unique, jobWithHeaders("q", "end", content.HeaderAfterBatch, "b", content.HeaderDeduplication, "same"))), "q", "a"},
		"a canceled job keeps its ID": {append(deduplicating, argCacheTTL, int32(60_000)),
			batchSteps(applyStep(unique), func(d *batchDriver) { d.cancelJob("a", cancelRemoved) }, applyStep(unique)), "q", ""},
		"a running canceled job keeps its ID": {deduplicating,
			batchSteps(applyStep(unique, getFrom("q")), func(d *batchDriver) { d.cancelJob("a", cancelMarked) }, applyStep(unique, ackAll())), "q", ""},
	} {
		t.Run(name, func(t *testing.T) {
			d := newBatchDriver(t, c.arguments...)
			for _, step := range c.steps {
				step(d)
			}
			d.wantQueue(c.queue, c.want)
		})
	}
}

func TestLevel6RecordsNoDueTimeOfAMovedJob(t *testing.T) {
	d := newBatchDriver(t)
	scheduledWays["x-run-in"](d)
	d.moveFirst("q", command.WayTo, "done")
	p, _ := content.DecodeProperties(d.messages("done")[0].Properties)
	if _, has := lastMoveNote(&p).Get(noteDue); has {
		t.Errorf("the note of the move is %v, want no due time", lastMoveNote(&p))
	}
}
