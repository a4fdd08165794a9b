package metrics

import (
	"slices"

	"github.com/triagemq/triagemq/fsm/group"
)

// groupFamilies lists the families that have the metrics of single consumer groups.
var groupFamilies = []string{"kafka_groups", "queue_metrics"}

// collectGroupTotals reports totals over all consumer groups, without any names. Only the leader
// calls it.
func (e *Exporter) collectGroupTotals(s *scrape) {
	var states [group.Stable + 1]float64
	var members, lagMax float64
	for _, g := range e.node.Groups("") {
		states[g.State]++
		members += float64(g.MemberCount)
		lagMax = max(lagMax, float64(g.Lag))
	}
	for state, count := range states {
		s.gauge("triagemq_kafka_groups",
			"Consumer groups by state: Stable, Empty, PreparingRebalance or CompletingRebalance.",
			count, "state", group.State(state).String())
	}
	s.gauge("triagemq_kafka_groups_members", "Members of all consumer groups.", members)
	s.gauge("triagemq_kafka_groups_max_lag", "The highest lag of any consumer group, in records.", lagMax)
}

// collectGroups reports the consumer groups of the given virtual hosts, or of all if there are
// none. The state machine limits their number.
func (e *Exporter) collectGroups(s *scrape, vhosts []string) {
	all := len(vhosts) == 0 || slices.Contains(vhosts, "")
	// A quoted name can be equal to another name, and a repeated series would fail the scrape.
	seen := map[[2]string]bool{}
	for _, g := range e.node.Groups("") {
		key := [...]string{labelValue(g.VHost), labelValue(g.Name)}
		if seen[key] || !all && !slices.Contains(vhosts, g.VHost) {
			continue
		}
		seen[key] = true
		l := labels{"vhost", key[0], "group", key[1]}
		s.gauge("triagemq_kafka_group_members", "Members of the consumer group.", float64(g.MemberCount), l...)
		s.gauge("triagemq_kafka_group_lag", "Records that the group has not committed.", float64(g.Lag), l...)
		s.gauge("triagemq_kafka_group_uncommitted_lag",
			"The part of the group's lag that is in partitions without an offset.", float64(g.UncommittedLag), l...)
		s.counter("triagemq_kafka_group_rebalances_total", "Rebalances that the group has completed.",
			float64(g.Generation), l...)
		s.gauge("triagemq_kafka_group_state", "Always 1. The label has the group's state.", 1,
			append(l, "state", g.State.String())...)
	}
}
