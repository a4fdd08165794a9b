package offline

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"testing"

	"github.com/triagemq/triagemq/testing/harness"
	"github.com/triagemq/triagemq/testing/seeds"
)

var (
	firstHistory = flag.Uint64("first-history", 1, "the seed of the first history of TestCopyLosesNoJob")
	historyCount = flag.Uint64("histories", 6, "the number of histories of TestCopyLosesNoJob")
)

// TestCopyLosesNoJob runs random histories before a fork and on both sides of it. After the copy,
// the new site must have every job that nobody has finished, and must keep the order of each key.
// To repeat the history with the seed N, use -first-history N -histories 1.
func TestCopyLosesNoJob(t *testing.T) {
	t.Run("whole log", func(t *testing.T) { testCopyLosesNoJob(t, loadOldSite, true) })
	t.Run("compacted log", func(t *testing.T) { testCopyLosesNoJob(t, loadCompacted, false) })
}

func testCopyLosesNoJob(t *testing.T, load loader, exact bool) {
	t.Parallel()
	var histories []*history
	first := seeds.First(t, *firstHistory, "first-history")
	for i := range *historyCount {
		seed := first + i
		histories = append(histories, &history{t: t, seed: seed, random: rand.New(rand.NewPCG(seed, 0))})
	}
	east := newTestSite(t).start()
	for _, h := range histories {
		h.enter(east)
		h.declare()
		h.run(40)
		for _, job := range h.jobs {
			job.shared = true
		}
	}
	west := east.split().start()
	for _, h := range histories {
		h.enter(east)
		h.run(40)
	}
	expireEvents(east, histories)
	if !exact {
		east.takeSnapshot()
	}
	west.expectCopy(east, load, 0)

	// The old site has not been fenced, and goes on after the first copy.
	for _, h := range histories {
		h.run(20)
		h.noteTrash()
	}
	for _, h := range histories {
		h.enter(west)
		for range 5 {
			h.consume(h.pick(historyQueues...))
		}
		h.publish("work")
		check(t, h.ch.Close())
	}
	west.expectCopy(east, load, 0)
	west.expectCopy(east, load, 0, "Copied 0 messages")
	for _, h := range histories {
		h.enter(west)
		h.verify(exact)
	}
}

// expireEvents lets retention remove the records of every other history, whose jobs remain.
func expireEvents(site *testSite, histories []*history) {
	const policy = `{"pattern": "[13579]\\.events$", "apply-to": "streams", "definition": {"max-age": "1s"}}`
	site.call(http.MethodPut, "policies/%2F/retention", policy, nil)
	for _, h := range histories {
		check(site.t, harness.Poll(site.ctx, func() error {
			var page struct{ Messages []struct{} }
			site.call(http.MethodGet, "streams/%2F/"+h.name("events")+"/messages", "", &page)
			if h.seed%2 == 1 && len(page.Messages) > 0 {
				return fmt.Errorf("%s still has records", h.name("events"))
			}
			return nil
		}))
	}
	site.call(http.MethodDelete, "policies/%2F/retention", "", nil)
}
