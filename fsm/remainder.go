package fsm

import (
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
)

// remainder is bulk work whose logical effect is complete and whose moves were more than one entry may make. It is one of four:
//
//   - part is set: its ready messages are to be removed (purge, deletion), and then what was parked meanwhile is to return to it;
//   - evicted is set: what this consumer of channel holds is to be returned (time-out);
//   - crowdedSerial is set: messages of this queue are to be dropped until it is within its length limit;
//   - otherwise held, which were channelSerial's deliveries up to the tag upTo, are to be settled. To other commands (a purge, a get) they are as if their
//     channel still held them.
type remainder struct {
	part *part

	channel       *channel // nil once restored without it: the channel has ended
	channelSerial uint64
	evicted       uint64

	crowded       *queue // nil once restored without it: it was deleted
	crowdedSerial uint64

	held store.Unacked
	upTo uint64
	end  ending
}

// leaveSettling begins a remainder of deliveries that a channel no longer holds.
func (s *State) leaveSettling(ch *channel, end ending) *remainder {
	if s.level < feature.Level3 {
		end = ending{how: end.how}
	}
	r := &remainder{channel: ch, channelSerial: ch.serial, end: end}
	s.remainders = append(s.remainders, r)
	return r
}

// leave gives a delivery that a channel no longer holds to a remainder.
func (s *State) leave(r *remainder, ch *channel, tag uint64, e store.Entry) {
	r.held.Add(tag, e)
	r.upTo = tag
	_, hold := s.store.Hold(e)
	s.settledBy(ch.session, hold.Delivery)
}

// continueRemainders spends the entry's budget on what is left over, oldest first.
func (s *State) continueRemainders() {
	for len(s.remainders) > 0 && s.budget > 0 {
		if !s.step(s.remainders[0]) {
			return
		}
		s.remainders[0] = nil
		s.remainders = s.remainders[1:]
	}
	if len(s.remainders) == 0 {
		s.remainders = nil
	}
}

// step works on one remainder and reports whether it is done.
func (s *State) step(r *remainder) (done bool) {
	switch {
	case r.part != nil:
		if !s.drainSome(r.part) {
			return false
		}
		s.trim(r.part)
		return true
	case r.evicted != 0:
		return s.evictSome(r)
	case r.crowdedSerial != 0:
		return s.stepShed(r.crowded)
	}
	if r.channel != nil && r.channel.ended && s.level >= feature.Level4 {
		// A restored replica does not have the channel, and settling on it would wake the queues of
		// its session, which changes the order of deliveries.
		r.channel = nil
	}
	for ; s.budget > 0; s.budget-- {
		_, e, _, ok := r.held.TakeFirst(r.upTo)
		if !ok {
			return true
		}
		s.settle(r.channel, e, r.end)
	}
	return r.held.Len() == 0
}

func (s *State) stepShed(q *queue) (done bool) {
	if q == nil || s.isGone(q) {
		return true
	}
	q.shedding = !s.shedSome(q)
	return !q.shedding
}
