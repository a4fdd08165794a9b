package mutants

import "time"

// ofReplicas are bugs by which nodes come to hold different states, or one that its snapshot does not have.
func ofReplicas() []Mutant {
	return []Mutant{
		{
			Name: "clock-in-apply", About: "each replica takes the time at which a message expires from its own clock",
			Bug: []Edit{
				{"fsm/expiry.go", "later(s.nowMillis, ttlMillis)", "later(time.Now().UnixMilli(), ttlMillis)"},
				{"fsm/expiry.go", "import (\n", "import (\n\t\"time\"\n\n"},
			},
			Trial: Trial{Workloads: []string{"expire"}, Length: 10 * time.Second, Checkers: []string{"digests", "health"}, Short: true},
		},
		{
			Name: "map-order", About: "a message that goes to several queues is put into them in the order of a map",
			Bug: []Edit{{"fsm/publish.go", `
	for _, q := range queues {
		p := q.newest()
`, `
	unordered := map[*queue]bool{}
	for _, q := range queues {
		unordered[q] = true
	}
	for q := range unordered {
		p := q.newest()
`}},
			// Only what waits at a Mark shows the order, which is why consumers are paused.
			Stage: []Edit{{"broker/marks.go", "markEvery      = 10 * time.Second", "markEvery      = 200 * time.Millisecond"}},
			Trial: Trial{Workloads: []string{"fanout"}, Faults: []string{"pause"}, Length: 30 * time.Second, Checkers: []string{"digests", "health"}},
		},
		{
			Name: "sequences-not-in-snapshot", About: "snapshots lack which numbered messages were published",
			Bug:   []Edit{{"fsm/encode.go", "\t\tdst = s.producers.encode(dst)\n", "\t\tdst = putUint(dst, 0)\n"}},
			Stage: []Edit{snapshotsOften},
			Trial: Trial{Workloads: []string{"once"}, Faults: []string{"kill", "kill-all"}, Length: 2 * time.Minute, Checkers: []string{"digests", "once"}},
		},
		{
			Name: "routes-stale", About: "a publish goes where its routing key led when it was first used, whatever has been bound since",
			Bug:   []Edit{{"fsm/publish.go", "\tif len(s.router.cache) > 0 {\n", "\tif len(s.router.cache) > routesCachedMax {\n"}},
			Trial: Trial{Workloads: []string{"topology"}, Length: 20 * time.Second, Checkers: []string{"topology"}},
		},
		{
			Name: "active-beside", About: "every consumer of a queue with a single active consumer is served",
			Bug:   []Edit{{"fsm/single_active.go", "\tc.standsBy = true\n", "\tc.standsBy = false\n"}},
			Trial: Trial{Workloads: []string{"single"}, Length: 10 * time.Second, Checkers: []string{"exclusion"}, Short: true},
		},
	}
}

// snapshotsOften has a node take a snapshot with every 256 KiB of log, not 64 MiB.
var snapshotsOften = Edit{"cluster/config.go", "SnapshotBytes: 64 << 20,", "SnapshotBytes: 256 << 10,"}
