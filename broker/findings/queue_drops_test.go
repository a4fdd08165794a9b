package findings

import (
	"testing"
	"time"

	"github.com/triagemq/triagemq/fsm"
)

func TestDropFindings(t *testing.T) {
	drops := func(first, last time.Duration) queueChange {
		return func(q *queueFacts) {
			q.work.Drops = fsm.Drops{Count: 9, Reason: "rejected", FirstMillis: millisAt(first), LastMillis: millisAt(last)}
		}
	}
	runQueueCases(t, []queueCase{
		{name: "a series that continues", rounds: once(drops(-time.Hour, -time.Minute)), codes: "dropping"},
		{name: "a series that has ended", rounds: once(drops(-time.Hour, -3*time.Minute))},
		{name: "a short series", rounds: once(drops(-5*time.Second, 0))},
		{name: "a queue of the broker", rounds: once(drops(-time.Hour, 0), queueNamed(fsm.DeletedQueue))},
	})
}
