package findings

import (
	"testing"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/store"
)

func TestEachBlockedKeyCountsOnce(t *testing.T) {
	blocker := func(key byte, behind int) fsm.Blocker {
		job := fsm.JobView{Consumer: "w", HeldMillis: millisAt(-time.Minute)}
		return fsm.Blocker{Job: job, Key: fsm.KeyView{ID: store.KeyID{key}}, Behind: behind}
	}
	runQueueCases(t, []queueCase{{
		name:   "two jobs block one of two keys",
		rounds: once(func(q *queueFacts) { q.work.Blockers = []fsm.Blocker{blocker(1, 3), blocker(1, 3), blocker(2, 4)} }),
		codes:  "key_blocked", text: "At least 2 keys are blocked, with 7 messages behind them",
	}})
}
