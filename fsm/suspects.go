package fsm

import (
	"maps"
	"slices"

	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
)

// A suspect is a message that may have killed the workers that were lost with it. It waits aside, while others pass it, for a session that holds nothing. That session gets it, and nothing
// else of any queue before it has settled it. If its client is lost meanwhile, the message has failed, and the other suspects return to their places. So does one that nobody has tried in time.
//
// Some workers settle nothing until they have more. So a session has a suspect alone for some time only. If it still holds it then, it gets other messages; or the next suspect, if there are none.

const (
	suspectMillis  = 900_000 // a suspect waits for its trial
	aloneMillisMin = 5_000   // to which comes twice the time that the lost client had lived with its suspects
	aloneMillisMax = 600_000
)

// solo is the suspect that a session got last.
type solo struct {
	delivery    uint64 // 0: it got something else since, or has settled it
	untilMillis int64  // it gets nothing else before; 0: that time is over
}

func (o *solo) on() bool { return o.untilMillis != 0 }

// aloneMillis is for how long a session is to have a suspect alone of those that a lost client held. It looks at no more messages than one entry may move.
func (s *State) aloneMillis(channels []*channel) int64 {
	since, left := int64(0), s.limits.bulkMoves
	for _, ch := range channels {
		ch.unacked.Each(func(_ uint64, e store.Entry) bool {
			if info := s.store.Info(e); s.parts[info.Queue].queue.suspects(&info) {
				since = max(since, info.Hold.SinceMillis)
			}
			left--
			return left > 0
		})
	}
	return min(aloneMillisMin+2*max(s.nowMillis-since, 0), aloneMillisMax)
}

// setAside has a suspect wait for its trial.
func (s *State) setAside(p *part, e store.Entry, end *ending) {
	delay := s.nextDelay(suspectMillis)
	delay.AloneMillis = end.aloneMillis
	p.messages.Delay(e, end.how.cause(), delay)
	s.requestSearch(p.queue)
}

func (q *queue) firstSuspect() (p *part, e store.Entry, ok bool) {
	for _, p = range q.parts {
		if e, ok = p.messages.FirstSuspect(); ok && !p.draining {
			return p, e, true
		}
	}
	return nil, 0, false
}

// trySuspects hands suspects to waiting consumers whose sessions are free for them. More urgent messages go first.
func (s *State) trySuspects(q *queue) {
	if q.search == noSearch || q.paused || s.diverged {
		return
	}
	s.setSearch(q, false)
	_, front, ready := s.front(q)
	free := make(map[*session]bool)
	for c := q.waiting.first; c != nil; c = c.next {
		p, e, ok := q.firstSuspect()
		if !ok {
			return
		}
		if ready && s.store.Info(front).Priority > s.store.Info(e).Priority {
			s.setSearch(q, true) // search again when the more urgent message has gone
			return
		}
		ses := c.channel.session
		if ses.solo.delivery == 0 && c.channel.unacked.Live() > 0 || c.noAck || !c.canTake() { // by far the most frequent
			continue
		}
		if _, known := free[ses]; !known {
			free[ses] = ses.isFree(ready)
			if !free[ses] && ses.isFree(false) {
				s.setSearch(q, true) // search again when nothing else is ready
			}
		}
		if free[ses] {
			s.try(p, e, c)
		}
	}
}

// try has a consumer's session get a suspect alone.
func (s *State) try(p *part, e store.Entry, c *consumer) {
	until := later(s.nowMillis, s.store.Info(e).Delay.AloneMillis)
	s.deliver(p, e, c)
	ses := c.channel.session
	ses.solo = solo{delivery: s.lastDelivery, untilMillis: until}
	s.touch(ses)
	s.arm(c.channel, until)
}

// acquit has the suspects of a queue return to their places: a client was lost while it tried another one.
func (s *State) acquit(q *queue) {
	for ; q != nil && s.budget > 0; s.budget-- {
		p, e, ok := q.firstSuspect()
		if !ok {
			break
		}
		p.messages.Promote(e)
		s.wake(q)
	}
}

// isFree tells whether a session may get a suspect, where other messages are ready or not.
func (ses *session) isFree(ready bool) bool {
	return !ses.holds() || !ready && ses.solo.delivery != 0 && !ses.solo.on()
}

// offerRequestsSearch tells whether a consumer of the session that gains room makes its queue search
// for a trial. Level 3 overlooks a session whose time alone with a suspect is over.
func (s *State) offerRequestsSearch(ses *session) bool {
	if s.level < feature.Level4 {
		return !ses.holds()
	}
	return ses.isFree(false)
}

func (ses *session) holds() bool {
	//fsm:unordered whether there is one
	for _, ch := range ses.channels {
		if ch.unacked.Live() > 0 {
			return true
		}
	}
	return false
}

// watchSolo looks whether a session has had its suspect alone for long enough.
func (s *State) watchSolo(ch *channel) {
	switch ses := ch.session; {
	case !ses.solo.on():
	case ses.solo.untilMillis > s.nowMillis:
		s.arm(ch, ses.solo.untilMillis)
	default:
		ses.solo.untilMillis = 0
		s.touch(ses)
		s.serveAll(ses)
	}
}

// settledBy follows the end of a delivery: the session may be free for other messages now, or for a suspect.
func (s *State) settledBy(ses *session, delivery uint64) {
	switch {
	case ses.solo.delivery == delivery:
		ses.solo = solo{}
		s.touch(ses)
		s.serveAll(ses)
	case s.store.HasSuspects() && !ses.holds():
		s.serveAll(ses)
	}
}

// serveAll looks at all queues of a session again.
func (s *State) serveAll(ses *session) {
	for _, number := range slices.Sorted(maps.Keys(ses.channels)) {
		for _, c := range ses.channels[number].consumers {
			s.offer(c)
			s.requestSearch(c.queue)
		}
	}
}
