package findings

import "testing"

func TestSpikeFindings(t *testing.T) {
	working := func(ready int) queueChange { return together(oldBacklog(ready, 0), consumed, ackedAt(0)) }
	runQueueCases(t, []queueCase{
		{name: "drains slowly", rounds: []queueChange{working(1000), working(990)}, codes: "spike", text: "in about 1h39m"},
		{name: "drains soon", rounds: []queueChange{working(1000), working(900)}},
		{name: "has never drained", rounds: []queueChange{working(1000), unchanged}},
		{
			name: "stops draining", rounds: []queueChange{working(1000), working(990), unchanged, unchanged},
			codes: "spike", absent: "They will catch up",
		},
	})
}
