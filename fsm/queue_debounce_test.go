package fsm

import (
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/jobkey"
	"github.com/triagemq/triagemq/fsm/store"
)

// debounce sets the policy of "q".
func (d *batchDriver) debounce(quietMillis, maxMillis int64, more ...any) {
	d.t.Helper()
	d.setQueuePolicy("q", append(more, arguments.PolicyDebounce, quietMillis, arguments.PolicyDebounceMax, maxMillis)...)
}

// seriesJob returns a job for "q" with the debounce ID "7".
func seriesJob(id string, headers ...any) *command.Publish {
	return jobWithHeaders("q", id, append(headers, content.HeaderDebounceID, "7")...)
}

// TestDebounce starts each row with a quiet period of a second in "q".
func TestDebounce(t *testing.T) {
	var (
		a, b, c = applyStep(seriesJob("a")), applyStep(seriesJob("b")), applyStep(seriesJob("c"))
		has     = func(want string) batchStep { return hasStep("q", want) }
		withID  = func(id string, value any) *command.Publish {
			return jobWithHeaders("q", id, content.HeaderDebounceID, value)
		}
		toDone   = applyStep(jobWithHeaders("done", "old", content.HeaderDebounceID, "7"))
		toLater  = applyStep(throughExchange("later", seriesJob("b", headerDelay, int32(10))))
		settings = func(quietMillis, maxMillis int64, more ...any) batchStep {
			return func(d *batchDriver) { d.debounce(quietMillis, maxMillis, more...) }
		}
	)
	for name, steps := range map[string][]batchStep{
		"waits for the quiet period":     {a, waitStep(999), has("a waits"), waitStep(1), has("a")},
		"keeps the newest job":           {a, waitStep(999), b, waitStep(999), c, waitStep(999), has("c waits"), waitStep(1), has("c")},
		"keeps other IDs":                {a, applyStep(withID("other", "8")), b, has("other waits, b waits")},
		"takes an integer as its digits": {a, applyStep(withID("b", int32(7))), has("b waits")},
		"ignores a job without an ID":    {applyStep(jobFor("q", "a"), withID("b", ""), withID("c", nil)), has("a, b, c")},
		"ignores the ID without the policy": {
			toDone, applyStep(jobWithHeaders("done", "invalid", content.HeaderDebounceID, true)), toDone, hasStep("done", "old, invalid, old"),
		},
		"keeps queues apart": {
			policyStep("done", arguments.PolicyDebounce, int32(1000)), toDone, a, hasStep("done", "old waits"),
			fanoutStep("q", "done"), applyStep(throughExchange("amq.fanout", seriesJob("b"))), has("b waits"), hasStep("done", "b waits"),
		},
		"is set by an override": {
			applyStep(overrideOf("done", arguments.PolicyDebounce, 1000, arguments.PolicyDebounceMax, 10)), toDone, toDone,
			hasStep("done", "old waits"), waitStep(10), hasStep("done", "old"),
		},

		"ends at the longest wait": {
			settings(1000, 1500), a, waitStep(900), b, waitStep(599), c, has("c waits"), waitStep(1), has("c"),
			a, waitStep(999), has("c, a waits"),
		},
		"applies a lower longest wait at once": {a, waitStep(500), settings(1000, 500), b, has("b"), c, has("b, c waits")},
		"is turned off":                        {a, settings(0, 0), b, has("a waits, b"), waitStep(1000), has("a, b")},
		"applies a new quiet period":           {a, settings(5000, 0), b, waitStep(4999), has("b waits")},
		"waits for a later due time": {
			applyStep(seriesJob("a", content.HeaderRunIn, int32(5000))), waitStep(4999), has("a waits"), b, waitStep(1000), has("b"),
		},
		"does not stop the TTL": {settings(1000, 0, "message-ttl", int32(500)), a, waitStep(500), has(""), b, has("b waits")},

		"keeps a ready job":   {a, waitStep(1000), b, has("a, b waits")},
		"keeps a running job": {a, waitStep(1000), applyStep(getFrom("q")), b, has("a, b waits"), applyStep(ackAll()), c, has("c waits")},
		"keeps a retry": {
			a, waitStep(1000), applyStep(getFrom("q"), &command.NackBecause{Ref: driverChannel, Multiple: true, Requeue: true, PauseMillis: 5000}),
			b, c, has("a waits, c waits"),
		},
		"keeps a job that was run early": {a, moveStep("q", command.WayNow, ""), b, has("a, b waits")},
		"keeps a postponed dead letter": {
			settings(1000, 0, "message-ttl", int32(500), "dead-letter-exchange", "", "dead-letter-routing-key", "log"), declareStep("log", streamTable()), a,
			func(d *batchDriver) { d.setResources(command.Resources{DiskAlarm: true}) }, waitStep(500), b, has("a waits, b waits"),
		},
		"does not dead-letter a replaced job": {
			settings(1000, 0, "dead-letter-exchange", "", "dead-letter-routing-key", "done"), a, b, hasStep("done", ""),
		},
		"starts again after a purge": {settings(1000, 1000), a, waitStep(500), applyStep(purging("q")), b, waitStep(999), has("b waits")},
		"starts again in a new queue": {
			a, applyStep(&command.DeleteQueue{Ref: driverChannel, Name: "q"}, durableQueue("q", nil)), b, c, has("c waits"),
		},
		"leaves a job that was moved away": {a, moveStep("q", command.WayTo, "done"), b, hasStep("done", "a")},

		"applies in a transaction": {a, applyStep(committing(seriesJob("b"), seriesJob("c"))), has("c waits")},
		"needs no room in a transaction": {
			settings(1000, 0, "max-length", int32(1), "overflow", "reject-publish"),
			applyStep(committing(seriesJob("a"), seriesJob("b"), jobFor("q", "c"))), has("b waits, c"),
		},
		"applies to an SQS send":           {a, applyStep(sendWithDelay(seriesJob("b"), 0)), has("b waits")},
		"applies to a schedule":            {a, func(d *batchDriver) { d.runSchedule(seriesJob("b")) }, has("b waits")},
		"applies to a feed":                {a, func(d *batchDriver) { d.runFeed(seriesJob("b")) }, has("0 waits")},
		"applies after a delayed exchange": {delayStep("q"), a, toLater, has("a waits"), waitStep(10), has("b waits")},
		"applies after an early release":   {delayStep("q"), a, toLater, moveStep(DelayedPrefix+"later", command.WayNow, ""), has("b waits")},
		"does not apply to a move":         {a, toDone, moveStep("done", command.WayTo, "q"), b, has("old, b waits")},
		"does not apply to an edit":        {a, editStep("q", "q"), b, has("edited, b waits")},
		"does not apply to an undo":        {a, moveStep("q", command.WayTrash, ""), b, moveStep(DeletedQueue, command.WayBack, ""), has("b waits, a")},
		"does not apply to a replay": {
			settings(1000, 0, "dead-letter-exchange", "", "dead-letter-routing-key", "done"), a, waitStep(1000), rejectStep("q"),
			b, moveStep("done", command.WayHome, ""), has("b waits, a"),
		},
		"does not apply to a dead letter": {
			policyStep("done", "message-ttl", int32(10), "dead-letter-exchange", "", "dead-letter-routing-key", "q"),
			a, toDone, waitStep(10), has("a waits, old"),
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := newBatchDriver(t)
			d.debounce(1000, 0)
			for _, step := range steps {
				step(d)
			}
		})
	}
}

func TestInvalidDebounceIDIsRefused(t *testing.T) {
	const want = "invalid header 'x-debounce-id': expected a string or an integer"
	d, invalid := newSingleBatchDriver(t), jobWithHeaders("q", "a", content.HeaderDebounceID, true)
	d.debounce(1000, 0)
	d.expectCode(sendWithDelay(invalid, 0), PreconditionFailed, want)
	d.wantRefused(invalid, want)
}

func TestDebounceNeedsLevel6(t *testing.T) {
	d := newDriverAt(t, feature.Level5)
	definition := table(arguments.PolicyDebounce, int32(1000)).Append(nil)
	d.expectCode(&command.PutPolicy{VHost: "/", Name: "p", Definition: definition}, PreconditionFailed, "not recognised policy settings")
}

func TestReplacedJobNamesItsSuccessor(t *testing.T) {
	d := newJobDriverAt(t, feature.Level6, nil)
	d.apply(overrideOf("q", arguments.PolicyDebounce, 1000), seriesJob("a"), seriesJob("b"), publishWithHeaders("q", table(content.HeaderDebounceID, "7")))
	d.wantEvents("q a replaced: b", "q b replaced")
	if got := d.state.Dropped()["replaced"]; got != 2 {
		t.Errorf("%d jobs were dropped as replaced, want 2", got)
	}
}

func TestDebouncedJobHoldsUpItsKey(t *testing.T) {
	d := newBatchDriver(t, orderedByRoutingKey()...)
	d.debounce(1000, 0)
	d.apply(consumeAll("q"), seriesJob("a"), jobFor("q", "behind"))
	d.requireCounts("q", 1, 0)
	d.apply(seriesJob("b"))
	d.requireCounts("q", 0, 1)
	d.wantQueue("q", "behind, b waits")
}

func TestQuotaCountsTheDifferenceOfADebouncedJob(t *testing.T) {
	d := newBatchDriver(t)
	d.debounce(1000, 0)
	d.apply(seriesJob("a"))
	d.setQuota(command.QuotaMessages, 1)
	d.setQuota(command.QuotaBytes, d.usage().Bytes)
	d.wantAnswer(askingForConfirm(seriesJob("b")), OK, "")
	d.expectCode(sendWithDelay(seriesJob("c"), 0), OK, "")
	d.wantAnswer(askingForConfirm(seriesJob("longer")), QuotaExceeded, command.QuotaBytes)
	d.wantQueue("q", "c waits")
	d.advance(1000)
	d.wantAnswer(askingForConfirm(seriesJob("e")), QuotaExceeded, "quota exceeded")
}

// An entry whose budget is spent leaves jobs in their place, although they are due or purged.
func TestDebounceSparesAJobThatOnlyAwaitsALaterEntry(t *testing.T) {
	for name, c := range map[string]struct {
		start batchStep
		want  string
	}{
		"due":    {func(d *batchDriver) { d.nowMillis += 1000; d.apply(seriesJob("b")) }, "a, b waits"},
		"purged": {applyStep(purging("q"), seriesJob("b")), "b waits"},
	} {
		t.Run(name, func(t *testing.T) {
			d := newSingleBatchDriver(t)
			d.debounce(1000, 0)
			d.apply(seriesJob("a"))
			d.state.limits.bulkBudget = 0
			c.start(d)
			d.state.limits.bulkBudget = 100
			d.advance(0)
			d.wantQueue("q", c.want)
			if n := d.state.Dropped()["replaced"]; n != 0 {
				t.Errorf("%d jobs were replaced, want none", n)
			}
		})
	}
}

func TestJobsBeyondTheDebounceLimitOnlyWait(t *testing.T) {
	d := withBatchQueues(newLevel6Driver(t))
	d.debounce(1000, 0)
	for i := range uint64(jobkey.PerVHostMax - 1) {
		d.state.debounced.Add("/", jobkey.Key{Queue: i}, jobkey.Job{ID: store.ID{Index: 1<<40 + i}})
	}
	beyond := jobWithHeaders("q", "beyond", content.HeaderDebounceID, "8")
	d.apply(seriesJob("a"), beyond, beyond, seriesJob("b"))
	d.wantQueue("q", "beyond waits, beyond waits, b waits")
	var replaceable []string
	for _, m := range d.messages("q") {
		if m.IsDebounced() {
			replaceable = append(replaceable, string(m.Body))
		}
	}
	if got := strings.Join(replaceable, " "); got != "b" {
		t.Errorf("IsDebounced() is true for %q, want only b", got)
	}
	if got := d.limit("debounced_jobs", "/"); got.Used != jobkey.PerVHostMax || got.Limit != jobkey.PerVHostMax {
		t.Errorf("the limit is %+v, want it reached", got)
	}
}

func TestDebounceInARecovery(t *testing.T) {
	invalid := jobWithHeaders("q", "invalid", content.HeaderDebounceID, true)
	diverge := func(d *batchDriver) { d.state.Diverge() }
	lose := func(d *batchDriver) { d.lose("q") }
	for name, c := range map[string]struct {
		steps []batchStep
		want  string
	}{
		"new cluster":                 {nil, "c waits"},
		"diverged state keeps each":   {batchSteps(diverge, applyStep(seriesJob("b"))), "a waits, c waits"},
		"diverged state refuses none": {batchSteps(diverge, applyStep(invalid, sendWithDelay(invalid, 0))), "invalid, invalid, c waits"},
		"lost job":                    {batchSteps(lose), "c waits"},
		"lost job with its successor": {batchSteps(lose, applyStep(seriesJob("b"))), "c waits"},
	} {
		t.Run(name, func(t *testing.T) {
			d := newSingleBatchDriver(t)
			d.debounce(1000, 0)
			d.apply(seriesJob("a"))
			for _, step := range c.steps {
				step(d)
			}
			d.refound("")
			d.apply(seriesJob("c"))
			d.wantQueue("q", c.want)
		})
	}
}

func TestQuotaDoesNotCountAJobThatAFullQueueKeeps(t *testing.T) {
	for name, limit := range map[string][]any{
		"queue": {"max-length", int32(1)},
		"key":   {"key-from", "header:tenant", "key-max-length", int32(1)},
	} {
		t.Run(name, func(t *testing.T) {
			d := newBatchDriver(t)
			d.debounce(1000, 0, append(limit, "overflow", "reject-publish")...)
			fanoutStep("q", "done")(d)
			large := seriesJob("large", "tenant", "t")
			large.Body = make([]byte, 10_000)
			d.apply(large, jobWithHeaders("q", "reaches the limit", "tenant", "t"))
			d.setQuota(command.QuotaBytes, d.usage().Bytes)
			d.expectCode(throughExchange("amq.fanout", seriesJob("b", "tenant", "t")), QuotaExceeded, command.QuotaBytes)
			d.wantQueue("done", "")
		})
	}
}
