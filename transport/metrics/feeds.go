package metrics

import "github.com/triagemq/triagemq/fsm"

// collectFeeds reports totals over all feeds. Only the leader calls it. The metrics have no names
// of feeds or virtual hosts, because /metrics needs no login.
func (e *Exporter) collectFeeds(s *scrape) {
	var feeds []fsm.FeedView
	e.node.View(func(state *fsm.State) { feeds = state.Feeds("") })
	states := map[string]float64{}
	var lag, jobs, skipped, missed float64
	for i := range feeds {
		f := &feeds[i]
		states[f.State()]++
		lag += float64(f.Lag)
		jobs += float64(f.Jobs)
		skipped += float64(f.Skipped)
		missed += float64(f.Missed)
	}
	s.gauge("triagemq_feeds", "Feeds in the cluster.", float64(len(feeds)))
	s.gauge("triagemq_feeds_paused", "Feeds that are paused.", states[fsm.FeedStatePaused])
	s.gauge("triagemq_feeds_blocked", "Feeds that wait for a limit, a quota or an alarm.", states[fsm.FeedStateBlocked])
	s.gauge("triagemq_feeds_failing", "Feeds that have stopped and need an operator.", states[fsm.FeedStateFailing])
	s.gauge("triagemq_feeds_lag_records", "Records that feeds have yet to read.", lag)
	// These are gauges, because they fall when a feed is deleted.
	s.gauge("triagemq_feeds_jobs", "Jobs that the existing feeds have made.", jobs)
	s.gauge("triagemq_feeds_skipped_records", "Records that the existing feeds have skipped.", skipped)
	s.gauge("triagemq_feeds_missed_records", "Records that were removed before the existing feeds read them.", missed)
}
