package history

import (
	"time"

	"github.com/triagemq/triagemq/broker/logload"
)

// logSlot holds the load on the replicated log during one slot.
type logSlot struct {
	slot   uint32
	totals logload.Totals
}

// RecordLog adds the load on the replicated log to the tick of the last Record or Skip.
func (s *Store) RecordLog(period logload.Totals) {
	s.lock()
	defer s.mu.Unlock()
	for tier := range tierCount {
		slot := s.timeline.tick / ticksPerSlot[tier]
		stored := &s.log[tier][slot%slotsPerTier]
		if stored.slot != slot {
			*stored = logSlot{slot: slot}
		}
		stored.totals.Add(period)
	}
}

// ClusterWithLog is like Cluster, and also returns the load on the replicated log for each point.
// An unknown load is zero.
func (s *Store) ClusterWithLog(span time.Duration) (Chart, []logload.Totals) {
	s.lock()
	defer s.mu.Unlock()
	chart := s.chart(s.cluster, []uint64{clusterSerial}, span)
	tier, slots := tierFor(span)
	first := int64(s.timeline.tick/ticksPerSlot[tier]) - int64(slots) + 1
	loads := make([]logload.Totals, len(chart.Points))
	for i := max(-first, 0); i < int64(len(loads)); i++ {
		slot := uint32(first + i)
		if stored := s.log[tier][slot%slotsPerTier]; stored.slot == slot {
			loads[i] = stored.totals
		}
	}
	return chart, loads
}
