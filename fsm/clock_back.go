package fsm

import (
	"maps"
	"slices"

	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/store"
)

// setClockBack sets the virtual clock to an earlier time, and moves every stored time that would
// otherwise hold something up. A test searches the whole state for times that are missing here.
//
// It closes all client connections, which ends their timeouts, isolations and token lifetimes.
func (s *State) setClockBack(back kernel.SetBack) {
	// What began before the last step forward is taken to be right, unless that is in the future.
	var deliveryBefore uint64
	var rightUntilMillis int64
	if pause := s.env.Pause; back.ToMillis >= pause.FromMillis {
		deliveryBefore, rightUntilMillis = s.clockSteps.deliveryBefore, pause.ToMillis
	}
	s.env.Pause, s.clockSteps.deliveryBefore = kernel.Pause{UntilMillis: back.ToMillis}, 0
	s.setTime(back.ToMillis)

	for _, t := range slices.Clone(s.env.Timers) {
		s.env.Arm(t, back.Of(t.TimerState().DeadlineMillis))
	}
	s.recheckPausedDeadlines()
	s.setMessagesBack(back, deliveryBefore)
	all := s.collectObjects()
	for _, q := range append(s.unlistedStreams(), all.queues...) {
		s.setQueueBack(q, back)
	}
	for _, o := range idWindowKind.objects(s, &all) {
		s.setWindowBack(o.(*idWindow), back, rightUntilMillis)
	}
	for _, v := range kernel.BySerial(s.vhosts) {
		back.Apply(&v.lockedMillis, &v.unlockedMillis, &v.jobs.skippedMillis)
		s.env.MarkDirty(v)
	}
	for p := s.producers.first; p != nil; p = p.next {
		back.Apply(&p.usedMillis)
		s.env.MarkDirty(p)
	}
	s.audit.SetClockBack(back)
	s.schedules.SetClockBack(back)
	s.batchProducers.SetClockBack(back)
	s.groups.SetClockBack(back)
	s.transactions.SetClockBack(back)
	s.batches.SetClockBack(back)
	s.debounced.SetClockBack(back)

	for _, node := range slices.Sorted(maps.Keys(s.origins)) {
		if o := s.origins[node]; o.open && node != pauseOrigin {
			s.closeOriginBecause(o, "the cluster's clock was set back")
		}
	}
}

func (s *State) setQueueBack(q *queue, back kernel.SetBack) {
	back.Apply(&q.usedMillis, &q.ackedMillis, &q.renewingUntilMillis)
	q.waitTimes, q.drops = nil, nil
	s.env.MarkDirty(q)
	if sc := q.scheduler; sc != nil {
		sc.setRate(q.args.Scheduling.QueueLimits.Rate, s.env.NowMillis)
		if sc.keys != nil {
			sc.keys.StartRefile() // This adapts the rates of the keys.
		}
		s.unblock(q)
	}
	if p := q.stream; p != nil {
		p.log.SetClockBack(back.Of)
		for _, o := range p.offsets {
			back.Apply(&o.movedMillis)
		}
		s.streamChanged(p)
	}
}

// setWindowBack adapts the IDs of a deduplication window, except for those that expire before
// rightUntilMillis. It builds new lists, because a snapshot may share the old ones.
func (s *State) setWindowBack(w *idWindow, back kernel.SetBack, rightUntilMillis int64) {
	order, receipts := w.order, w.receipts
	w.vhost.meter.Add(kernel.DeduplicationIDs, -dedupIDBytes*len(order))
	w.order, w.receipts, w.total = nil, nil, store.Digest{}
	clear(w.positions)
	for i, id := range order {
		var receipt Receipt
		if w.KeepsReceipts {
			receipt = receipts[i]
		}
		if id.untilMillis >= rightUntilMillis {
			id.untilMillis = back.Of(id.untilMillis)
		}
		if i > 0 { // The list stays sorted, and different times stay different.
			gapMillis := min(order[i].untilMillis-order[i-1].untilMillis, 1)
			id.untilMillis = max(id.untilMillis, w.order[i-1].untilMillis+gapMillis)
		}
		w.add(id, receipt)
	}
	s.env.MarkDirty(w)
}
