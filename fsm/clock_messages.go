package fsm

import (
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/store"
)

// This file moves the deadlines of messages when the clock steps. A deadline that was given as a
// duration keeps its remaining time. A due time that a header names stays as it is.
//
// A step visits every queued message in one log entry, regardless of the entry's budget. A state
// with only some of its deadlines moved would need two clocks.

// postponeLateArrivals keeps a step forward from counting toward the TTLs and waits of the messages
// that arrived while the clock was already behind.
func (s *State) postponeLateArrivals(lateIndex uint64, byMillis int64) {
	isLate := func(info *store.Info) bool { return info.ID.Index > lateIndex }
	s.eachMessage(isLate, func(gen *generation, e store.Entry, info *store.Info) {
		s.moveDeadlines(gen, e, info, byMillis)
	})
	s.timeIndex.postponeAfter(lateIndex, byMillis)
}

// setMessagesBack adapts the messages to a clock that has been set back. Deliveries up to
// deliveryBefore are known to be older than the clock's error.
func (s *State) setMessagesBack(back kernel.SetBack, deliveryBefore uint64) {
	byMillis := back.ToMillis - back.FromMillis
	everyMessage := func(*store.Info) bool { return true }
	s.eachMessage(everyMessage, func(gen *generation, e store.Entry, info *store.Info) {
		waitsForKey := !info.Delayed && s.store.Note(e, store.FirstDue) > back.FromMillis // see keyOpensMillis
		if s.arrivedAhead(info, back) && !waitsForKey {
			s.moveDeadlines(gen, e, info, byMillis)
		}
		isRetry := info.Delayed && !isFirstWait(info) && info.Delay.Postponed == 0
		if isRetry && info.Delay.Delivery > deliveryBefore {
			gen.messages.Hurry(e, back.Of(info.Delay.DueMillis))
		}
		if rc, ok := s.store.Receipt(e); ok && rc.Delivery > deliveryBefore {
			back.Apply(&rc.UntilMillis, &rc.ReceivedMillis, &rc.FirstMillis, &rc.SentMillis)
			gen.messages.SetReceipt(e, rc)
		}
		if dueMillis := s.store.Note(e, store.FirstDue); dueMillis > back.ToMillis && dueMillis <= back.FromMillis {
			gen.messages.SetNote(e, store.FirstDue, back.ToMillis)
		}
	})
	s.setKeyWaitsBack(back)
	s.timeIndex.setBack(back.ToMillis)
}

func (s *State) arrivedAhead(info *store.Info, back kernel.SetBack) bool {
	return info.ID.Index == s.index || s.timeIndex.timeOf(info.ID.Index) > back.ToMillis
}

// setKeyWaitsBack adjusts the messages that wait behind a scheduled job with the same ordered key.
// Their time limits start when that job is due, so they move back no further than it has.
func (s *State) setKeyWaitsBack(back kernel.SetBack) {
	type queueKey struct {
		queue *queue
		key   store.KeyID
	}
	lastDueMillis := map[queueKey]int64{}
	s.eachMessage(isScheduled, func(gen *generation, e store.Entry, info *store.Info) {
		key, _ := s.store.EntryKey(e)
		at := queueKey{gen.queue, key}
		lastDueMillis[at] = max(lastDueMillis[at], info.Delay.DueMillis)
	})
	arrivedAhead := func(info *store.Info) bool { return s.arrivedAhead(info, back) }
	s.eachMessage(arrivedAhead, func(gen *generation, e store.Entry, info *store.Info) {
		opensMillis := s.store.Note(e, store.FirstDue)
		if opensMillis <= back.FromMillis {
			return
		}
		key, _ := s.store.EntryKey(e)
		blockedMillis := min(opensMillis, lastDueMillis[queueKey{gen.queue, key}])
		movedMillis := max(back.Of(opensMillis), blockedMillis)
		gen.messages.SetNote(e, store.FirstDue, movedMillis)
		if !info.Delayed {
			gen.messages.MoveDeadlines(e, movedMillis-opensMillis, false)
		}
	})
}

// eachMessage calls f for the messages that match, in all states. f may change the message.
func (s *State) eachMessage(matches func(*store.Info) bool, f func(*generation, store.Entry, *store.Info)) {
	var entries []store.Entry
	collect := func(e store.Entry, info store.Info) bool {
		if matches(&info) {
			entries = append(entries, e)
		}
		return true
	}
	for _, gen := range kernel.BySerial(s.generations) {
		entries = entries[:0]
		gen.messages.Each(collect)
		gen.messages.EachDelayed(collect)
		gen.messages.EachHeld(collect)
		for _, e := range entries {
			info := s.store.Info(e)
			f(gen, e, &info)
		}
	}
}

// isFirstWait reports whether a message is delayed, and has never been delivered.
func isFirstWait(info *store.Info) bool { return info.Delayed && info.Acquired == 0 }

// moveDeadlines moves the deadlines that a message got when it arrived.
func (s *State) moveDeadlines(gen *generation, e store.Entry, info *store.Info, byMillis int64) {
	isRelative := s.store.Note(e, store.RelativeDue) != 0
	movesDue := isFirstWait(info) && (isRelative || !s.namesItsDueTime(gen, info))
	gen.messages.MoveDeadlines(e, byMillis, movesDue)
	if movesDue && isRelative && !s.diverged {
		s.updateRunAt(gen, e)
	}
}

// namesItsDueTime reports whether a scheduled job waits for the time in one of its headers.
func (s *State) namesItsDueTime(gen *generation, info *store.Info) bool {
	if gen.queue == nil || gen.draining {
		return false
	}
	if s.diverged { // An offline recovery reads no message that may be corrupt.
		return true
	}
	headers := headersOf(s.content(*info).Properties)
	for _, name := range dueHeaderNames(s, gen.vhost, gen.queue) {
		if dueMillisIn(headers, name, s.env.Level) >= info.Delay.DueMillis {
			return true
		}
	}
	return false
}

// updateRunAt writes a job's due time into the header that has replaced its x-run-in.
func (s *State) updateRunAt(gen *generation, e store.Entry) {
	info := s.store.Info(e)
	c := s.content(info)
	if _, given := dueHeader(headersOf(c.Properties), content.HeaderRunAt); !given {
		return
	}
	c.Properties = withRunAt(c.Properties, info.Delay.DueMillis)
	m := s.store.Share(info.Message, c)
	gen.messages.Replace(e, m, info.Priority, info.ExpiresMillis)
	s.store.Release(m)
}
