package fsm

import (
	"fmt"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

func TestCancellationFreesTheIdempotencyKey(t *testing.T) {
	var (
		a, b, c = applyStep(keyedJob("a", "7")), applyStep(keyedJob("b", "7")), applyStep(keyedJob("c", "7"))
		has     = func(want string) batchStep { return hasStep("q", want) }
		running = func(d *batchDriver) { d.cancelJob("a", cancelMarked) }
		toLater = applyStep(throughExchange("later", keyedJob("l", "7", headerDelay, int32(10))))
		toBoth  = applyStep(throughExchange("amq.fanout", keyedJob("f", "7")))
		reused  = applyStep(throughExchange("amq.fanout", keyedJob("g", "7")))
	)
	cancel := func(queue, id string) batchStep {
		return func(d *batchDriver) { d.wantCancellation(cancellationOf(d.findJob(queue, id)), cancelRemoved) }
	}
	runKeySteps(t, map[string][]batchStep{
		"of a ready job":     {a, cancel("q", "a"), b, c, has("b")},
		"of a scheduled job": {applyStep(keyedJob("a", "7", content.HeaderRunIn, int32(10))), cancel("q", "a"), b, has("b")},
		"of a running job":   {a, applyStep(getFrom("q")), running, b, has("a, b")},
		"of a sent job":      {applyStep(sendWithDelay(keyedJob("a", "7"), 0)), cancel("q", "a"), b, has("b")},
		"of a committed job": {applyStep(committing(keyedJob("a", "7"))), cancel("q", "a"), b, has("b")},
		"of a moved job":     {a, moveStep("q", command.WayTo, "done"), cancel("done", "a"), b, has("b")},
		"of an edited job":   {a, editStep("q", "q"), cancel("q", "a"), b, has("b")},
		"of a dead letter": {
			policyStep("q", "dead-letter-exchange", "", "dead-letter-routing-key", "done"), a, rejectStep("q"),
			cancel("done", "a"), b, has("b"),
		},
		"of one copy": {fanoutStep("q", "done"), toBoth, cancel("done", "f"), toBoth, has("f, f"), hasStep("done", "f")},
		"in a delayed exchange": {
			delayStep("q"), toLater, cancel(DelayedPrefix+"later", "l"), toLater, waitStep(10), has("l"),
		},
		"after a delayed exchange": {delayStep("q"), toLater, waitStep(10), cancel("q", "l"), toLater, waitStep(10), has("l")},
		"again and again":          {a, cancel("q", "a"), b, cancel("q", "b"), c, a, has("c")},
		"for a day from its reuse": {a, cancel("q", "a"), waitStep(10), b, waitStep(idempotencyMillis - 1), c, has("b")},
		"only once":                {a, applyStep(getFrom("q")), running, b, running, c, has("a, b")},
		"not for an older copy": {
			fanoutStep("q", "done"), toBoth, cancel("q", "f"), reused, cancel("done", "f"), reused, has("g"),
		},
		"of a released completion job": {
			applyStep(batchMember("done", "m"), keyedJob("a", "7", content.HeaderAfterBatch, "b")), workStep("done"),
			has("a b succeeded 1/0/0/0"), cancel("q", "a"), b, has("b"),
		},
		"of a job that has replaced another": {
			applyStep(ownSeriesJob("first"), ownSeriesJob("a", content.HeaderIdempotencyKey, "7")), cancel("q", "a"), b, has("b"),
		},
		"only of that job": {
			a, applyStep(jobFor("q", "plain"), keyedJob("other", "8")), cancel("q", "plain"), cancel("q", "other"), b, has("a"),
		},
	})
}

func TestWindowShrinksAfterCancellationsHaveOverfilledIt(t *testing.T) {
	d := newKeysDriver(t)
	d.state.limits.requests = 2
	d.apply(jobFor("q", "plain"), keyedJob("a", "1"), keyedJob("b", "2"))
	for _, id := range []string{"plain", "a", "b"} {
		d.cancelJob(id, cancelRemoved)
	}
	d.advance(idempotencyMillisMin)
	var sizes []int
	for i := range 2 {
		sizes = append(sizes, len(d.state.vhosts["/"].requests.order))
		d.apply(keyedJob("new", fmt.Sprint("new-", i)))
	}
	sizes = append(sizes, len(d.state.vhosts["/"].requests.order))
	if got, want := fmt.Sprint(sizes), "[4 3 2]"; got != want {
		t.Errorf("sizes of the window = %s, want %s", got, want)
	}
}
