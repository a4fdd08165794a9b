package fsm

import (
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/store"
)

// A worker that has sent a progress report within its timeout is alive, so it is not evicted if one
// of its jobs hangs. It loses only the deliveries that are overdue.
//
// The limit of an operator policy still evicts it. Nothing can renew a prefetched job beyond that
// limit, so such jobs would otherwise fail one by one without having run.

// timesOutByJob reports whether an overdue group keeps its other deliveries.
func (g *unackedGroup) timesOutByJob(nowMillis int64) bool {
	return g.reportedMillis != 0 && !g.isDueByOperator && kernel.AddMillis(g.reportedMillis, g.timeoutMillis) > nowMillis
}

// timeOutJobs requeues the overdue deliveries of a group. Their tags become stale, so a late ack
// has no effect, and a late progress report is refused. Of those without any report, at most the
// first has failed, because the others may have been waiting behind it.
func timeOutJobs(s *State, ch *channel, group *unackedGroup) {
	x := ch.unackedIndex
	group.timedOut = true
	hasSilentFailure := false
	for _, d := range x.tagsOf(group, len(x.deliveries)) {
		genSerial, hold := s.store.Hold(d.entry)
		dueMillis, _ := s.dueMillis(ch, &hold, genSerial, group.timeoutMillis)
		if dueMillis > s.env.NowMillis || s.env.Budget <= 0 {
			x.sparedDueMillis = min(x.sparedDueMillis, dueMillis)
			continue
		}
		failed, isSilent := d.tag, s.running.Get(hold.Delivery).RenewedMillis == 0
		switch {
		case isSilent && isUnstarted(s, ch, d.tag):
			failed = 0
			ch.keepSlot(d.tag, hold.Consumer)
		case isSilent && hasSilentFailure:
			failed = 0
		}
		hasSilentFailure = hasSilentFailure || isSilent
		s.evict(ch, []unackedTag{d}, failed)
	}
}

// addDelivery updates a group with one of its deliveries, which come in the order of their tags.
// Without progress reports, the first one is due first.
func (g *unackedGroup) addDelivery(s *State, ch *channel, tag, genSerial uint64, hold *store.Hold) {
	if g.timeoutMillis == 0 || g.dueMillis != never && s.running.IsEmpty() {
		return
	}
	g.reportedMillis = max(g.reportedMillis, s.running.Get(hold.Delivery).RenewedMillis)
	dueMillis, spanMillis := s.dueMillis(ch, hold, genSerial, g.timeoutMillis)
	if dueMillis >= g.dueMillis {
		return
	}
	g.dueMillis, g.spanMillis, g.dueTag, g.isDueByOperator = dueMillis, spanMillis, tag, false
	if q := s.generations[genSerial].queue; q != nil {
		limit := q.capTimeout(0)
		g.isDueByOperator = limit != 0 && dueMillis >= kernel.AddMillis(hold.SinceMillis, limit)
	}
}
