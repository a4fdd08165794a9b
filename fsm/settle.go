package fsm

import (
	"math"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
)

// settlement says how a delivery ended.
type settlement uint8

const (
	acked            settlement = iota + 1
	rejected                    // not to be requeued: dead-lettered
	requeued                    // nack or reject with requeue: a failure of the consumer
	lostByConnection            // the broker ended its session or channel, or the client asked for recovery: nobody's failure, but a delivery. Before level 3 whoever ended it
	lostByNode                  // the link to its node was lost: counts as nothing
	lostByClient                // the client lost its channels: of all together, see blame
	lostFirst                   // likewise, of the first one of several messages
	lostAmongOthers             // likewise, of the others
	lostAlone                   // likewise, of the only one, or of the suspect that the client was trying
)

func (how settlement) cause() store.ReturnCause {
	switch how {
	case requeued, lostFirst, lostAlone:
		return store.ReturnFailed
	case lostByNode:
		return store.ReturnNode
	}
	return store.ReturnConnection
}

// causeOf is the cause as the level counts it.
func (s *State) causeOf(how settlement) store.ReturnCause {
	if how == lostByNode && s.level >= feature.Level3 {
		return store.ReturnNodeCounted
	}
	return how.cause()
}

// ending is a settlement with what the consumer has to say about it (NackBecause).
type ending struct {
	how         settlement
	reason      string // for the dead letter that comes of it; "" is none
	pauseMillis int64  // before what comes back is ready again
	aloneMillis int64  // for which somebody is to have it alone, should it be a suspect
	overdue     bool   // its consumer had it for too long: for failures alone
}

// settling is what an ack or a nack asks for.
type settling struct {
	tag      uint64
	multiple bool // and all before it; with tag 0 all
	ending
}

func askedByAck(c *command.Ack) settling {
	return settling{c.Tag, c.Multiple, ending{how: acked}}
}

func askedByNack(c *command.Nack) settling {
	return settling{c.Tag, c.Multiple, ending{how: givenBack(c.Requeue)}}
}

func askedByNackBecause(c *command.NackBecause) settling {
	return settling{c.Tag, c.Multiple, ending{how: givenBack(c.Requeue), reason: c.Reason, pauseMillis: int64(c.PauseMillis)}}
}

func givenBack(requeue bool) settlement {
	if requeue {
		return requeued
	}
	return rejected
}

func (s *State) decideAck(ch *channel, c *command.Ack) (settling, *refusal) {
	return s.decideSettling(&ch.unacked, askedByAck(c))
}

func (s *State) decideNack(ch *channel, c *command.Nack) (w settling, r *refusal) {
	if w, r = s.decideSettling(&ch.unacked, askedByNack(c)); r != nil {
		r.reject = c.Reject
	}
	return w, r
}

func (s *State) decideNackBecause(ch *channel, c *command.NackBecause) (settling, *refusal) {
	return s.decideSettling(&ch.unacked, askedByNackBecause(c))
}

func carryOutSettling[P any](s *State, ch *channel, _ P, w settling) {
	s.settleTags(ch, &w)
}

// outstanding tells which tags a channel still has to settle.
type outstanding interface{ Has(tag uint64) bool }

// decideSettling refuses a tag that is not outstanding, even with multiple, as in RabbitMQ. Void tags are outstanding and settle nothing.
func (s *State) decideSettling(tags outstanding, w settling) (settling, *refusal) {
	if w.multiple && w.tag == 0 || tags.Has(w.tag) || s.diverged {
		return w, nil
	}
	return w, refuse(PreconditionFailed, "unknown delivery tag %d", w.tag)
}

func (s *State) recover(ch *channel, _ *command.Recover, _ struct{}) {
	s.settleUpTo(ch, math.MaxUint64, ending{how: lostByConnection})
	ch.reply(s, command.KindRecover, false, Effect{})
}

// settleTags carries out what decideSettling let through: it settles one tag, or it and all before it.
func (s *State) settleTags(ch *channel, w *settling) {
	if w.multiple && w.tag == 0 {
		s.settleUpTo(ch, math.MaxUint64, w.ending)
		return
	}
	e, void, ok := ch.unacked.Take(w.tag)
	if !ok {
		if s.diverged && w.multiple { // The tags below it may be known.
			s.settleUpTo(ch, w.tag, w.ending)
		}
		return
	}
	if void {
		s.touch(ch)
	}
	var rest *remainder
	if w.multiple {
		rest = s.settleUpTo(ch, w.tag, w.ending)
	}
	switch {
	case void:
	case rest != nil:
		s.leave(rest, ch, w.tag, e)
	default:
		s.settle(ch, e, w.ending)
	}
}

// settleUpTo settles tags in order as far as the budget goes. What is left is taken from the channel all the same, in a remainder, which it returns.
func (s *State) settleUpTo(ch *channel, upTo uint64, end ending) (rest *remainder) {
	for {
		tag, e, void, ok := ch.unacked.TakeFirst(upTo)
		switch {
		case !ok:
			return rest
		case void:
			s.touch(ch)
		case s.budget > 0:
			s.budget--
			s.settle(ch, e, end)
		default:
			if rest == nil {
				rest = s.leaveSettling(ch, end)
			}
			s.leave(rest, ch, tag, e)
		}
	}
}

// fate is what becomes of a message whose delivery has ended.
type fate uint8

const (
	done        fate = iota // it is acknowledged, or its queue is gone
	dead                    // it is dead-lettered, or dropped
	parkedAside             // it returns to its queue when the purge that it came back from is through
	suspected               // it returns to its queue, which will have it tried alone
	returned                // it returns to its queue, perhaps after a pause
)

// fateOf decides it for a message of the part. d is how it dies.
func (p *part) fateOf(info *store.Info, end *ending) (f fate, d death) {
	switch q := p.queue; {
	case q == nil || end.how == acked:
		return done, d
	case end.how == rejected:
		return dead, death{reasonRejected, end.reason}
	case q.exceeds(info, end.how):
		return dead, death{reasonDeliveryLimit, end.reason}
	case p.draining:
		return parkedAside, d
	case end.how >= lostFirst && q.suspects(info):
		return suspected, d
	}
	return returned, d
}

// settle ends a delivery whose tag is no longer among its channel's.
func (s *State) settle(ch *channel, e store.Entry, end ending) {
	var info store.Info
	s.store.Describe(e, &info)
	if ch != nil {
		s.release(ch, info.Hold.Consumer)
		s.settledBy(ch.session, info.Hold.Delivery)
	}
	p := s.parts[info.Queue]
	f, d := p.fateOf(&info, &end)
	if f >= suspected && end.how.cause() == store.ReturnFailed {
		s.noteFailure(p.queue, info.ID, &end)
	}
	switch f {
	case returned:
		s.putBack(p, e, &info, s.causeOf(end.how), end.pauseMillis)
	case suspected:
		s.setAside(p, e, &end)
	case parkedAside:
		s.park(p, e, &info, &end)
	case dead:
		s.remove(p, e, s.deadLetter(p.queue, &info, d))
	case done:
		why := exitAcked
		if p.queue != nil {
			s.countAck(ch, p.queue)
		} else if end.how != acked {
			why = p.drainExit()
		}
		s.remove(p, e, why)
	}
	s.trim(p)
}

// release gives a consumer its credit back.
func (s *State) release(ch *channel, serial uint64) {
	if serial == 0 || ch.ended || ch.failed {
		return
	}
	full := ch.limitShared != 0 && ch.held >= int(ch.limitShared)
	c := ch.count(serial, -1)
	if full {
		s.work += workOffer * len(ch.consumers)
		s.offerAll(ch)
	} else if c != nil {
		s.offer(c)
	}
	if c != nil {
		s.settledOne(c)
	}
}

// putBack makes a held entry ready again, at once or after the time that its consumer or its queue wants, whichever is longer.
func (s *State) putBack(p *part, e store.Entry, info *store.Info, cause store.ReturnCause, pauseMillis int64) {
	if millis := max(pauseMillis, p.queue.args.retryDelayMillis(info.Failures, cause)); millis > 0 {
		p.messages.Delay(e, cause, s.nextDelay(millis))
		return
	}
	p.messages.Return(e, cause)
	s.wake(p.queue)
}

// retryDelayMillis is how long a returned message waits: the longer the more often it failed. A lost link to the consumer's node is nobody's failure and no
// reason to wait.
func (a *queueArguments) retryDelayMillis(failuresBefore uint32, cause store.ReturnCause) int64 {
	failed := cause == store.ReturnFailed
	if a.delayedRetry == retryAtOnce || cause == store.ReturnNode || cause == store.ReturnNodeCounted || a.delayedRetry == retryFailed && !failed {
		return 0
	}
	failures := int64(failuresBefore)
	if failed {
		failures++
	}
	millis := min(a.delayedRetryMin, maxMillis/max(failures, 1)) * max(failures, 1)
	if a.delayedRetryMax > 0 {
		millis = min(millis, a.delayedRetryMax)
	}
	return millis
}

// park sets an entry aside that comes back to a part whose ready messages are being removed: it is none of them.
func (s *State) park(p *part, e store.Entry, info *store.Info, end *ending) {
	one := parked{delivery: info.Hold.Delivery, entry: e, cause: s.causeOf(end.how)}
	if s.level >= feature.Level3 {
		one.pauseMillis = end.pauseMillis
	}
	p.parked = append(p.parked, one)
	s.touch(p.queue)
}

// unpark settles the oldest parked entry of a part whose ready messages are gone.
func (s *State) unpark(p *part) {
	one := p.parked[0]
	p.parked = p.parked[1:]
	if p.queue == nil || one.cause == parkedPurged {
		s.remove(p, one.entry, p.drainExit())
		return
	}
	info := s.store.Info(one.entry)
	s.putBack(p, one.entry, &info, one.cause, one.pauseMillis)
}
