package metrics

import (
	"maps"
	"slices"

	"github.com/triagemq/triagemq/broker"
)

// collectSites reports the node's role, a standby's last contact, and the leader's view of the
// standbys.
func collectSites(s *scrape, own *broker.NodeDetails) {
	if own.Role == "" { // The node is not a member yet.
		return
	}
	s.gauge("triagemq_node_info", "The node's site and its role: voter, spare or standby. Always 1.", 1,
		"site", own.Site, "role", string(own.Role))
	s.gauge("triagemq_node_standby", "1 if this node is a standby, otherwise 0.", boolValue(own.IsStandby()))
	s.gauge("triagemq_node_fenced", "1 if this node's cluster is fenced and serves no clients, otherwise 0.",
		boolValue(own.Fenced))
	if own.IsStandby() {
		s.gauge("triagemq_standby_last_contact_seconds",
			"Time since this standby last heard from a leader, or since it started if it has heard from none. "+
				"Each standby reports its own, so it is still available if the active site is lost.",
			float64(silenceMillis(own))/1000)
	}
	for _, name := range slices.Sorted(maps.Keys(own.Lags)) {
		lag := own.Lags[name]
		s.gauge("triagemq_standby_lag_seconds",
			"Age of the oldest committed entry that a standby has not stored. Only the leader reports it.",
			float64(lag.Millis)/1000, "standby", name)
		s.gauge("triagemq_standby_lag_bytes",
			"Size of the committed entries that a standby has not stored. Only the leader reports it.",
			float64(lag.Bytes), "standby", name)
		s.gauge("triagemq_standby_log_headroom_bytes",
			"How much more a standby can miss before it may need a snapshot. Only the leader reports it.",
			float64(lag.HeadroomBytes), "standby", name)
	}
}

func silenceMillis(own *broker.NodeDetails) int64 {
	if own.LeaderContactMillis == nil {
		return own.UptimeMillis
	}
	return *own.LeaderContactMillis
}
