package mutants

import (
	"time"

	"github.com/triagemq/triagemq/testing/chaos/checker"
)

// replicaMutants returns bugs that make replicas diverge, or leave state out of snapshots.
func replicaMutants() []Mutant {
	return []Mutant{
		{
			Name: "clock-in-apply", About: "each replica computes message expiry times from its own clock",
			Bug: []Edit{
				{"fsm/queue_expiry.go", "kernel.AddMillis(s.env.NowMillis, ttlMillis)", "kernel.AddMillis(time.Now().UnixMilli(), ttlMillis)"},
				{"fsm/queue_expiry.go", "import (\n", "import (\n\t\"time\"\n\n"},
			},
			Trial: Trial{Workloads: []string{"expire"}, Length: 10 * time.Second, Checkers: []string{"digests", "health"}, Short: true},
		},
		{
			Name: "clock-without-probation", About: "the cluster's clock follows every step of the wall clocks at once",
			Bug: []Edit{{"broker/internal/clock/step.go", "step < suspended+FarOff", "step > suspended"}},
			Trial: Trial{
				Workloads: []string{"delay", "expire", "stream", "schedule"}, Faults: []string{"all-clocks-ahead"},
				Length: 20 * time.Second, Checkers: []string{"delay", "expire", "schedule"}, Anomaly: checker.Early,
			},
		},
		{
			Name: "map-order", About: "a message routed to several queues is enqueued in Go map order",
			Bug: []Edit{{"fsm/admission_enqueue.go", `
	var finder keyFinder
	for _, q := range a.queues {
`, `
	var finder keyFinder
	unordered := map[*queue]bool{}
	for _, q := range a.queues {
		unordered[q] = true
	}
	for q := range unordered {
`}},
			// The order affects the digest only for messages that are still queued when a digest is
			// computed. The trial therefore pauses consumers.
			Stage: []Edit{{"broker/leader_digest.go", "markInterval      = 10 * time.Second", "markInterval      = 200 * time.Millisecond"}},
			Trial: Trial{Workloads: []string{"fanout"}, Faults: []string{"pause"}, Length: 30 * time.Second, Checkers: []string{"digests", "health"}},
		},
		{
			Name: "sequences-not-in-snapshot", About: "snapshots omit the sequence numbers that deduplicate publishes",
			Bug:   []Edit{{"fsm/publish_producer.go", "objects = append(objects, p)", "_ = p"}},
			Stage: []Edit{frequentSnapshots},
			// A node that notices the divergence itself exits before the digests are recorded.
			Trial: Trial{
				Workloads: []string{"once"}, Faults: []string{"kill", "kill-all"}, Length: 2 * time.Minute,
				Checkers: []string{"digests", "once", "health"},
			},
		},
		{
			Name: "routes-stale", About: "cached routes are not invalidated when bindings change",
			Bug:   []Edit{{"fsm/publish_route.go", "\tif len(s.router.cache) > 0 {\n", "\tif len(s.router.cache) > routesCachedMax {\n"}},
			Trial: Trial{Workloads: []string{"topology"}, Length: 20 * time.Second, Checkers: []string{"topology"}},
		},
		{
			Name: "active-beside", About: "all consumers of a single-active-consumer queue receive messages",
			Bug:   []Edit{{"fsm/consumer_single_active.go", "\tc.standby = true\n", "\tc.standby = false\n"}},
			Trial: Trial{Workloads: []string{"single"}, Length: 10 * time.Second, Checkers: []string{"exclusion"}, Short: true},
		},
	}
}

// frequentSnapshots makes a node take a snapshot after every 256 KiB of log instead of 64 MiB.
var frequentSnapshots = Edit{"cluster/config.go", "SnapshotBytes: 64 << 20,", "SnapshotBytes: 256 << 10,"}
