package metrics

import "github.com/triagemq/triagemq/fsm"

// compactionHolds lists the values of the label "cause". Each has a series even while it is 0.
var compactionHolds = []fsm.CompactionHold{
	fsm.CompactionHeldByFeed, fsm.CompactionHeldByTransaction, fsm.CompactionHeldByLag, fsm.CompactionHeldByAlarm,
	fsm.CompactionHeldByLock, fsm.CompactionHeldByLevel, fsm.CompactionHeldByFailure,
}

// collectCompaction reports totals over all compacted topics, without any names. Only the leader
// calls it.
func (e *Exporter) collectCompaction(s *scrape) {
	var partitions []fsm.CompactionView
	e.node.View(func(state *fsm.State) { partitions = state.Compactions(0) })
	held := map[fsm.CompactionHold]float64{}
	var uncleanedBytes, freedBytes float64
	for i := range partitions {
		p := &partitions[i]
		held[p.Hold]++
		uncleanedBytes += float64(p.UncleanedBytes)
		freedBytes += float64(p.FreedBytes)
	}
	s.gauge("triagemq_compaction_partitions", "Partitions of compacted topics.", float64(len(partitions)))
	s.gauge("triagemq_compaction_uncleaned_bytes", "Size of the segments that compaction has not cleaned yet.", uncleanedBytes)
	// This is a gauge, because it falls when a topic is deleted.
	s.gauge("triagemq_compaction_freed_bytes", "Bytes that compaction has removed from the existing compacted topics.", freedBytes)
	for _, hold := range compactionHolds {
		s.gauge("triagemq_compaction_held_partitions",
			"Partitions that have enough to clean, but are not compacted. The cause is feed, transaction, min_lag, "+
				"disk_alarm, vhost_locked, feature_level or error.", held[hold], "cause", string(hold))
	}
}
