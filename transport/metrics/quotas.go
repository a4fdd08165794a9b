package metrics

import (
	"slices"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
)

// collectQuotaTotals reports totals over all virtual hosts. The metrics have no names of virtual
// hosts, because /metrics needs no login.
func (e *Exporter) collectQuotaTotals(s *scrape, isLeader bool) {
	var near, reached, postponed, refused, recordBytes, skipped float64
	for _, u := range e.usages() {
		near += boolValue(u.State() == broker.QuotaWarning)
		reached += boolValue(u.State() == broker.QuotaReached)
		postponed += float64(u.Postponed)
		refused += float64(u.Refused)
		recordBytes += float64(u.JobRecords.Bytes)
		skipped += float64(u.JobRecords.Skipped)
	}
	s.counter("triagemq_quota_refusals_total", "Requests that a storage quota refused since this node started. "+
		"All nodes count the same requests, so take the maximum.", refused)
	if isLeader {
		s.gauge("triagemq_vhosts_near_quota", "Virtual hosts in the state warning, which use 80% of a quota or more "+
			"and have reached none.", near)
		s.gauge("triagemq_vhosts_at_quota", "Virtual hosts in the state reached, which have reached a quota.", reached)
		s.gauge("triagemq_messages_postponed", "Messages that an alarm or a quota keeps from their destination.", postponed)
		s.gauge("triagemq_job_records_bytes", "Size of the job records of all virtual hosts on each node's disk.", recordBytes)
		// The sum is not a counter, because it falls when one virtual host's records are deleted.
		s.gauge("triagemq_job_events_skipped", "Job events that the existing records lack, because a disk or a quota "+
			"was full.", skipped)
	}
}

// usages returns the usage of all virtual hosts. It locks the state for one of them at a time.
func (e *Exporter) usages() (all []broker.VHostUsage) {
	var names []string
	e.node.View(func(s *fsm.State) { names = s.VHostNames() })
	for _, name := range names {
		if usage, exists := e.node.Usage(name); exists {
			all = append(all, usage)
		}
	}
	return all
}

// vhostFamilies lists the families that have the metrics of virtual hosts. The first one is for
// scrapers that want no series per queue.
var vhostFamilies = []string{"vhost_quotas", "queue_metrics"}

// collectVHosts reports the usage of the given virtual hosts, or of all if there are none. Only the
// leader calls it.
func (e *Exporter) collectVHosts(s *scrape, vhosts []string) {
	all := len(vhosts) == 0 || slices.Contains(vhosts, "")
	for _, u := range e.usages() {
		if all || slices.Contains(vhosts, u.VHost) {
			collectVHost(s, &u)
			e.collectBatches(s, u.VHost)
		}
	}
	for _, l := range e.fixedLimits() {
		if l.VHost != "" && (all || slices.Contains(vhosts, l.VHost)) {
			s.gauge("triagemq_vhost_fixed_limit_used_ratio", "Used fraction of a fixed limit of a virtual host.",
				float64(l.Used)/float64(l.Limit), "vhost", labelValue(l.VHost), "limit", l.Name)
		}
	}
}

// collectBatches reports the batches of a virtual host, unless it has none.
func (e *Exporter) collectBatches(s *scrape, vhost string) {
	var active, ended int
	e.node.View(func(state *fsm.State) { active, ended = state.BatchCount(vhost) })
	if active+ended == 0 {
		return
	}
	const name, help = "triagemq_vhost_batches", "Batches by state: active, or ended and still remembered."
	s.gauge(name, help, float64(active), "vhost", labelValue(vhost), "state", "active")
	s.gauge(name, help, float64(ended), "vhost", labelValue(vhost), "state", "ended")
}

// collectClusterLimits reports the fixed limits of the cluster. Only the leader calls it.
func (e *Exporter) collectClusterLimits(s *scrape) {
	for _, l := range e.fixedLimits() {
		if l.VHost == "" {
			s.gauge("triagemq_fixed_limit_used_ratio", "Used fraction of a fixed limit of the cluster.",
				float64(l.Used)/float64(l.Limit), "limit", l.Name)
		}
	}
}

func (e *Exporter) fixedLimits() (limits []fsm.LimitView) {
	e.node.View(func(s *fsm.State) { limits = s.Limits() })
	return limits
}

func collectVHost(s *scrape, u *broker.VHostUsage) {
	vhost := labelValue(u.VHost)
	gauge := func(name, help string, value int64) {
		if value >= 0 { // Otherwise it is a quota that is not set.
			s.gauge(name, help, float64(value), "vhost", vhost)
		}
	}
	s.gauge("triagemq_vhost_locked", "1 if the virtual host is locked, otherwise 0.", boolValue(u.LockedMillis != 0), "vhost", vhost)
	gauge("triagemq_vhost_stored_bytes", "Size of the messages that count toward max-bytes.", u.Bytes.Used)
	gauge("triagemq_vhost_job_records_bytes", "Size of the job records on each node's disk. They use the part of "+
		"max-bytes that messages leave free.", u.JobRecords.Bytes)
	gauge("triagemq_vhost_total_bytes", "Size of the messages and the job records together.", u.TotalBytes())
	gauge("triagemq_vhost_stored_messages", "Messages that count toward max-messages.", u.Messages.Used)
	gauge("triagemq_vhost_publish_rate", "Messages published per second, over five seconds.", u.PublishRate.Used)
	gauge("triagemq_vhost_max_bytes", "The quota max-bytes, if it is set.", u.Bytes.Limit)
	gauge("triagemq_vhost_max_messages", "The quota max-messages, if it is set.", u.Messages.Limit)
	gauge("triagemq_vhost_max_publish_rate", "The quota max-publish-rate, if it is set.", u.PublishRate.Limit)
	gauge("triagemq_vhost_max_metadata_bytes", "The quota max-metadata-bytes, if it is set.", u.Metadata.Limit)
	for _, category := range u.Categories.Largest() {
		s.gauge("triagemq_vhost_metadata_bytes", "Estimated memory of the objects that count toward max-metadata-bytes.",
			float64(u.Categories[category]), "vhost", vhost, "category", category.String())
	}
	gauge("triagemq_vhost_messages_postponed", "Messages that an alarm or a quota keeps from their destination.",
		int64(u.Postponed))
	s.counter("triagemq_vhost_quota_refusals_total", "Requests that a storage quota refused since this node started.",
		float64(u.Refused), "vhost", vhost)
	s.counter("triagemq_vhost_job_events_skipped_total", "Job events that were not recorded, because a disk or the "+
		"quota was full.", float64(u.JobRecords.Skipped), "vhost", vhost)
	for _, use := range u.Quotas() {
		if use.Limit < 0 {
			continue
		}
		l := labels{"vhost", vhost, "quota", use.Name}
		s.gauge("triagemq_vhost_quota_used_ratio", "Used fraction of each quota that is set: max-bytes, max-messages, "+
			"max-publish-rate or max-metadata-bytes.", float64(use.Percent())/100, l...)
		s.gauge("triagemq_vhost_quota_state", "State of each quota that is set: 0 (ok) below 80%, 1 (warning) from 80%, "+
			"or 2 (reached).",
			float64(use.State), l...)
	}
}
