package fsm

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
)

// A consumer that holds a message for longer than its time-out loses all it has, and is cancelled or loses its channel. The deadline of its channel says when to look. A look reads the deliveries
// in order of their tags, which is that of their times, and ends where nothing later can matter. Only if something is overdue is everything that the channel holds sorted by who
// holds it (holders): once in an entry, however many consumers of the channel it then takes their messages from.

// due implements timed.
func (ch *channel) due(s *State) {
	s.watchSolo(ch)
	if ch.holders == nil {
		next, overdue := s.look(ch)
		if !overdue {
			s.lookAgain(ch, next)
			return
		}
		s.sortHolds(ch)
	}
	next := ch.holders.earliest(s, ch)
	if h, spanMillis := ch.holders.firstOverdue(s, ch); h != nil {
		s.timeOut(ch, h, spanMillis)
	}
	// Others may be overdue too: they have their turn when the same entry comes back to the channel.
	s.lookAgain(ch, next)
}

// never is a time that does not come.
const never = math.MaxInt64

func (s *State) lookAgain(ch *channel, atMillis int64) {
	if atMillis != never && !ch.ended && !ch.failed {
		s.arm(ch, atMillis)
	}
}

// look finds out whether a channel holds something for too long, and otherwise when it first will.
func (s *State) look(ch *channel) (nextMillis int64, overdue bool) {
	nextMillis = never
	shortest, all := int64(never), true
	ch.unacked.Each(func(_ uint64, e store.Entry) bool {
		s.holdsRead++
		part, hold := s.store.Hold(e)
		if later(hold.SinceMillis, ch.shortestMillis) >= nextMillis {
			all = false
			return false
		}
		span := s.timeoutOf(ch, hold.Consumer, part)
		if span == 0 {
			return true
		}
		shortest = min(shortest, span)
		nextMillis = min(nextMillis, later(hold.SinceMillis, span))
		overdue = nextMillis <= s.nowMillis
		return !overdue
	})
	if all && !overdue {
		ch.shortestMillis = shortest
	}
	return nextMillis, overdue
}

// expectTimeout notes that the channel holds something with a time-out.
func (ch *channel) expectTimeout(spanMillis int64) {
	ch.shortestMillis = min(ch.shortestMillis, spanMillis)
}

// timeoutOf is how long an entry of a part may be held by a consumer, or by a basic.get where that is 0; 0 is for ever.
func (s *State) timeoutOf(ch *channel, consumer, part uint64) int64 {
	if slices.Contains(ch.evicting, consumer) {
		return 0
	}
	if c := ch.consumer(consumer); c != nil {
		return c.timeoutMillis
	}
	if q := s.parts[part].queue; q != nil { // basic.get, or a consumer that was cancelled
		return q.args.consumerTimeout
	}
	return 0
}

// holders are those that hold something of a channel, as long as one entry times them out. Meanwhile time stands still, nothing is delivered, and what a holder may do only ever ends:
// it is timed out, or its queue deleted. So each list is gone through once.
type holders struct {
	byTag  []*holder // in order of their first tags
	byDue  []*holder // in order of their first times
	held   []heldTag
	number map[uint64]*holder
}

// holder is a consumer, or the basic.gets of a part.
type holder struct {
	consumer, part uint64
	sinceMillis    int64 // of its first tag
	dueMillis      int64
	first, last    int // in held
	over           bool
}

type heldTag struct {
	tag   uint64
	entry store.Entry
	next  int // place of the same holder's next tag; the last one has none
}

func (s *State) sortHolds(ch *channel) {
	h := &holders{held: make([]heldTag, 0, ch.unacked.Live()), number: make(map[uint64]*holder)}
	var last *holder
	ch.unacked.Each(func(tag uint64, e store.Entry) bool {
		s.holdsRead++
		part, hold := s.store.Hold(e)
		if last == nil || hold.Consumer == 0 || last.consumer != hold.Consumer {
			last = h.of(hold.Consumer, part, hold.SinceMillis)
		}
		at := len(h.held)
		if last.last >= 0 {
			h.held[last.last].next = at
		} else {
			last.first = at
		}
		last.last = at
		h.held = append(h.held, heldTag{tag: tag, entry: e})
		return true
	})
	for _, one := range h.byTag {
		one.dueMillis = never
		if span := s.timeoutOf(ch, one.consumer, one.part); span != 0 {
			one.dueMillis = later(one.sinceMillis, span)
		}
	}
	h.byDue = slices.Clone(h.byTag)
	slices.SortStableFunc(h.byDue, func(a, b *holder) int { return cmp.Compare(a.dueMillis, b.dueMillis) })
	ch.holders = h
	s.timingOut = append(s.timingOut, ch)
}

// of finds the holder, or makes it. Consumers and parts are numbered by one counter.
func (h *holders) of(consumer, part uint64, sinceMillis int64) *holder {
	key := consumer
	if key == 0 {
		key = part
	}
	one := h.number[key]
	if one == nil {
		one = &holder{consumer: consumer, part: part, sinceMillis: sinceMillis, last: -1}
		h.number[key] = one
		h.byTag = append(h.byTag, one)
	}
	return one
}

// earliest is when something will be overdue first, or was.
func (h *holders) earliest(s *State, ch *channel) int64 {
	for ; len(h.byDue) > 0; h.byDue = h.byDue[1:] {
		if one := h.byDue[0]; !one.over && s.timeoutOf(ch, one.consumer, one.part) != 0 {
			return one.dueMillis
		}
	}
	return never
}

// firstOverdue is the holder of the lowest tag that is overdue.
func (h *holders) firstOverdue(s *State, ch *channel) (one *holder, spanMillis int64) {
	for ; len(h.byTag) > 0; h.byTag = h.byTag[1:] {
		one = h.byTag[0]
		if one.over || one.dueMillis > s.nowMillis {
			continue
		}
		if span := s.timeoutOf(ch, one.consumer, one.part); span != 0 {
			return one, span
		}
	}
	return nil, 0
}

// forgetHolders ends what an entry needed.
func (s *State) forgetHolders() {
	for i, ch := range s.timingOut {
		ch.holders, s.timingOut[i] = nil, nil
	}
	s.timingOut = s.timingOut[:0]
}

// timeOut takes everything from a consumer that held a message too long. It cancels the consumer
// if the client can be expected to handle that, and closes the channel otherwise.
func (s *State) timeOut(ch *channel, overdue *holder, spanMillis int64) {
	c := ch.consumer(overdue.consumer)
	failed := ch.holders.held[overdue.first].tag
	if c == nil || !s.cancelsOnTimeout(c) {
		s.evictOne(ch, failed)
		s.failChannel(ch, 0, refuse(PreconditionFailed, "delivery acknowledgement on channel %d timed out. Timeout value used: %d ms. "+
			"This timeout value can be configured, see consumers doc guide to learn more", ch.number, spanMillis))
		return
	}
	q := c.queue
	s.serverCancel(c)
	overdue.over = true
	s.evict(ch, ch.holders.tagsOf(overdue, s.budget), failed)
	if s.budget <= 0 {
		ch.evicting = append(ch.evicting, c.serial)
		s.remainders = append(s.remainders, &remainder{channel: ch, channelSerial: ch.serial, evicted: c.serial})
	}
	s.deleteIfUnused(q)
}

// cancelsOnTimeout reports whether a timeout ends a consumer with basic.cancel, as RabbitMQ 4.3
// does on quorum queues. No RabbitMQ does that on a classic queue, so frameworks do not take the
// cancel to mean that their deliveries are gone. NestJS 11 ignores it and never consumes again.
// Dramatiq consumes again but keeps the delayed jobs that it held, and then runs each copy.
func (s *State) cancelsOnTimeout(c *consumer) bool {
	return c.channel.session.cancelNotify && (c.queue.args.quorum || s.level < feature.Level4)
}

// tagsOf lists what a holder has, the first n at most.
func (h *holders) tagsOf(one *holder, n int) (tags []heldTag) {
	for at := one.first; len(tags) < n; at = h.held[at].next {
		tags = append(tags, h.held[at])
		if at == one.last {
			break
		}
	}
	return tags
}

// evictOne returns the entry of one tag as failed and leaves its tag void.
func (s *State) evictOne(ch *channel, tag uint64) {
	e, void, ok := ch.unacked.Take(tag)
	if !ok || void {
		panic(fmt.Sprintf("fsm: overdue tag %d of channel %d is not held", tag, ch.serial))
	}
	s.settle(ch, e, ending{how: requeued, overdue: true})
}

// evict returns what a consumer held and leaves the tags void: a late ack of them is no error and does nothing. The entry with the failed tag counts a
// failure, the others were only waiting behind it.
func (s *State) evict(ch *channel, tags []heldTag, failed uint64) {
	s.budget -= len(tags)
	for _, held := range tags {
		how := lostByConnection
		if held.tag == failed {
			how = requeued
		}
		ch.unacked.Void(held.tag)
		s.settle(ch, held.entry, ending{how: how, overdue: how == requeued})
	}
	s.touch(ch)
}

// evictSome goes on with a consumer that held more than one entry could return.
func (s *State) evictSome(r *remainder) (done bool) {
	ch := r.channel
	if ch == nil || ch.ended || ch.failed {
		return true
	}
	var tags []heldTag
	ch.unacked.Each(func(tag uint64, e store.Entry) bool {
		s.holdsRead++
		if _, hold := s.store.Hold(e); hold.Consumer == r.evicted {
			tags = append(tags, heldTag{tag: tag, entry: e})
		}
		return len(tags) < s.budget
	})
	s.evict(ch, tags, 0)
	if s.budget <= 0 {
		return false
	}
	ch.evicting = slices.DeleteFunc(ch.evicting, func(serial uint64) bool { return serial == r.evicted })
	s.touch(ch)
	return true
}
