package fsm

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
)

func deduplicatingExchange(name string) *command.DeclareExchange {
	arguments := table(argDeduplication, true, argCacheTTL, int32(60_000)).Append(nil)
	return &command.DeclareExchange{Ref: driverChannel, Name: name, Type: "fanout", Durable: true, Arguments: arguments}
}

// dedupPlace describes where the jobs for "q" are deduplicated.
type dedupPlace struct {
	exchange  string
	arguments []any
}

func dedupPlaces() map[string]dedupPlace {
	return map[string]dedupPlace{
		"queue":    {"", []any{argDeduplication, true}},
		"window":   {"", []any{argDeduplication, true, argCacheTTL, int32(60_000)}},
		"exchange": {"unique", nil},
	}
}

func (p dedupPlace) newDriver(t *testing.T, arguments ...any) *batchDriver {
	d := newNewestBatchDriver(t, append(arguments, p.arguments...)...)
	d.apply(deduplicatingExchange("unique"), &command.Bind{Ref: driverChannel, Source: "unique", Destination: "q"})
	return d
}

func TestCancellationFreesTheDeduplicationID(t *testing.T) {
	for name, c := range dedupPlaces() {
		start := func(t *testing.T) (*batchDriver, func(id string)) {
			d := c.newDriver(t)
			return d, func(id string) {
				d.apply(throughExchange(c.exchange, jobWithHeaders("q", id, content.HeaderDeduplication, "same")))
			}
		}
		t.Run(name+", waiting", func(t *testing.T) {
			d, submit := start(t)
			submit("a")
			d.cancelJob("a", cancelRemoved)
			submit("b")
			submit("c")
			d.wantQueue("q", "b")
			d.advance(60_001)
			d.work("q")
			submit("d")
			d.wantQueue("q", "d")
		})
		t.Run(name+", running", func(t *testing.T) {
			d, submit := start(t)
			submit("a")
			d.apply(getFrom("q"))
			d.cancelJob("a", cancelMarked)
			submit("b")
			d.cancelJob("a", cancelMarked) // Neither this nor its end frees the ID of b.
			d.apply(nackAll(true))
			submit("c")
			d.wantQueue("q", "b")
		})
	}
}

func TestDuplicateMemberOfAFIFOTopic(t *testing.T) {
	d := newNewestBatchDriver(t)
	d.apply(deduplicatingExchange("topic"), &command.Bind{Ref: driverChannel, Source: "topic", Destination: "q"})
	for _, name := range []string{"b", "b", "c"} {
		copies := []command.SendCopy{{Queues: []string{"q"}, Properties: jobWithHeaders("", "a", content.HeaderBatch, name).Properties}}
		d.apply(&command.Send{Ref: driverSession, Topic: true, Name: "topic", Entries: []command.SendEntry{{DeduplicationID: "same", Copies: copies}}})
	}
	d.wantBatch("b", "pending=1")
	d.wantBatch("c", "failed=1")
}

func TestCompletionJobsOfTwoBatchesAreNotDuplicates(t *testing.T) {
	d := newNewestBatchDriver(t, argDeduplication, true)
	for _, name := range []string{"b", "c", "c"} {
		d.apply(jobWithHeaders("q", "end", content.HeaderAfterBatch, name, content.HeaderDeduplication, "same"))
	}
	d.wantQueue("q", "end b succeeded 0/0/0/0, end c succeeded 0/0/0/0")
}

func TestCancellationFreesTheIDInTheQueueFromWhichAJobWasMoved(t *testing.T) {
	d := newNewestBatchDriver(t, argDeduplication, true, argCacheTTL, int32(60_000))
	job := jobWithHeaders("q", "a", content.HeaderDeduplication, "same")
	d.apply(job)
	d.moveFirst("q", command.WayTo, "done")
	d.wantCancellation(cancellationOf(d.findJob("done", "a")), cancelRemoved)
	d.apply(job)
	d.wantQueue("q", "a")
}

func TestCancellationsNeitherFillNorLengthenAWindow(t *testing.T) {
	d := newNewestBatchDriver(t, argDeduplication, true, argCacheTTL, int32(1000), argCacheSize, int32(4))
	unique := func(id string) command.Command { return jobWithHeaders("q", id, content.HeaderDeduplication, id) }
	d.apply(unique("a"), unique("b"), unique("c"), unique("d"))
	for _, id := range []string{"a", "b", "c", "d"} {
		d.cancelJob(id, cancelRemoved)
	}
	d.apply(unique("x"))
	d.advance(1001)
	d.apply(unique("x"))
	d.wantQueue("q", "x, x")
}

func TestDuplicateWithAnEmptyBatchNameCreatesNoBatch(t *testing.T) {
	d := newNewestBatchDriver(t)
	d.apply(deduplicatingExchange("unique"), &command.Bind{Ref: driverChannel, Source: "unique", Destination: "q"})
	job := throughExchange("unique", jobWithHeaders("", "a", content.HeaderBatch, "", content.HeaderDeduplication, "same"))
	d.apply(job, job)
	d.wantBatch("", "unknown")
}

func TestCostOfFindingAnIDInAWindow(t *testing.T) {
	w := newIDWindow(newKeysDriver(t).state.vhosts["/"], 1, 1, requestWindowSettings())
	for i, untilMillis := range []int64{1, 1, 2, 2, 2} {
		w.add(expiringID{id: dedupID{byte(i)}, untilMillis: untilMillis}, Receipt{})
	}
	w.add(w.order[4], Receipt{}) // The search of earlier versions finds the first of the two.
	w.removeOldest()
	for level, wantWork := range map[uint32]int{feature.Level6: 2, feature.IndexedIDs: 0} {
		env := kernel.Env{Level: level}
		if i := w.indexOf(&env, dedupID{4}); i != 3 || env.Work != wantWork {
			t.Errorf("level %d: found element %d in %d steps, want 3 in %d", level, i, env.Work, wantWork)
		}
	}
}
