package fsm

import (
	"cmp"
	"math"
	"slices"

	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/record"
	"github.com/triagemq/triagemq/fsm/store"
)

// A prefetched job can time out while its worker is busy with an earlier one and reports progress.
// The job goes back to its queue without a failure. It is still in the worker's buffer, so it keeps
// its prefetch slot until the worker settles it. Otherwise the same busy worker would receive the
// job again at each timeout, and would later run every copy.

// keptSlot is the prefetch slot of a delivery that has timed out before it was started.
type keptSlot struct{ tag, consumer uint64 }

func compareSlotTag(slot keptSlot, tag uint64) int { return cmp.Compare(slot.tag, tag) }

// isUnstarted reports whether an overdue delivery without any report appears to wait in the
// worker's buffer. Workers start jobs in order, so it has been started if the worker has reported
// on a later delivery or has settled one.
func isUnstarted(s *State, ch *channel, tag uint64) bool {
	if s.env.Level < feature.UnstartedJobsKeepAttempts {
		return false
	}
	x := ch.unackedIndex
	if x.firstUnstartedTag == 0 {
		x.firstUnstartedTag = lastStartedTag(s, ch) + 1
	}
	return tag >= x.firstUnstartedTag
}

// lastStartedTag returns the highest tag that the client has reported on or settled, or 0.
func lastStartedTag(s *State, ch *channel) (started uint64) {
	var previous uint64
	ch.unacked.EachFrom(0, func(tag uint64, e store.Entry, stale bool) bool {
		if tag > previous+1 {
			started = tag - 1
		}
		if !stale && s.running.Get(s.store.Info(e).Hold.Delivery).RenewedMillis != 0 {
			started = tag
		}
		previous = tag
		return true
	})
	if ch.lastTag > previous {
		return ch.lastTag
	}
	return started
}

// keepSlot keeps a delivery counting toward the prefetch limits after it has been requeued.
func (ch *channel) keepSlot(tag, consumer uint64) {
	c := ch.consumer(consumer)
	if c == nil || c.prefetch == 0 && ch.prefetchShared == 0 {
		return
	}
	i, _ := slices.BinarySearchFunc(ch.keptSlots, tag, compareSlotTag)
	ch.keptSlots = slices.Insert(ch.keptSlots, i, keptSlot{tag, consumer})
	c.keptSlots++
}

// settleStale is called when the client settles a delivery that the broker has taken back.
func (s *State) settleStale(ch *channel, tag uint64) {
	s.env.MarkDirty(ch)
	i, found := slices.BinarySearchFunc(ch.keptSlots, tag, compareSlotTag)
	if !found {
		return
	}
	c := ch.consumer(ch.keptSlots[i].consumer)
	if i == 0 { // This is the usual case, and must not copy the other slots.
		ch.keptSlots = ch.keptSlots[1:]
	} else {
		ch.keptSlots = slices.Delete(ch.keptSlots, i, i+1)
	}
	wasFull := ch.prefetchShared != 0 && ch.sharedSlotsUsed()+1 >= int(ch.prefetchShared)
	if c != nil {
		c.keptSlots--
	}
	s.offerSlot(ch, c, wasFull)
}

// sharedSlotsUsed returns the number of deliveries that count toward the channel's prefetch limit.
func (ch *channel) sharedSlotsUsed() int { return ch.prefetchUsed + len(ch.keptSlots) }

func (ch *channel) encodeKeptSlots() (value []byte) {
	for _, slot := range ch.keptSlots {
		value = record.PutUint(record.PutUint(value, slot.tag), slot.consumer)
	}
	return value
}

func (r *restorer) keptSlots(ch *channel) {
	for previous := uint64(0); len(r.Rest) > 0 && r.Err == nil; {
		slot := keptSlot{tag: r.Uint(ch.lastTag), consumer: r.Uint(math.MaxUint64)}
		if slot.tag <= previous {
			r.Fail(record.ErrValue)
		}
		ch.keptSlots, previous = append(ch.keptSlots, slot), slot.tag
	}
}

// countKeptSlots sets consumer.keptSlots after a restore.
func (ch *channel) countKeptSlots() {
	for _, slot := range ch.keptSlots {
		if c := ch.consumer(slot.consumer); c != nil {
			c.keptSlots++
		}
	}
}
