package fsm

import (
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
)

// wake has a queue looked at when the present command is through, because messages or consumers came to it: replies precede deliveries, and a queue that
// several things happened to is looked at once. First it is dispatched, then it sheds.
func (s *State) wake(q *queue) {
	if !q.woken && (q.waiting.first != nil || q.sheds()) {
		q.woken = true
		s.woken = append(s.woken, q)
	}
}

func (s *State) dispatchWoken() {
	paid := len(s.woken) // what came to the others are dead letters of these
	for i := 0; i < len(s.woken); i++ {
		q := s.woken[i]
		s.woken[i] = nil
		q.woken = false
		s.trySuspects(q)
		s.dispatch(q)
		s.trySuspects(q) // what was more urgent has gone

		s.shed(q, s.budget > 0 || i < paid && !(q.args.deadLetter && s.level >= feature.Level3)) // a dead letter may become many
	}
	s.woken = s.woken[:0]
}

// dispatch hands out messages, one to each waiting consumer in turn, until messages or consumers run out.
func (s *State) dispatch(q *queue) {
	if q.paused || s.diverged {
		return
	}
	for c := q.waiting.first; c != nil; c = q.waiting.first {
		if !c.canTake() { // its channel's shared limit was used up for another queue
			q.waiting.remove(c)
			s.touch(q)
			continue
		}
		p, e, ok := s.front(q)
		if !ok || s.overdue(e) {
			return
		}
		s.deliver(p, e, c)
		if q.waiting.first != q.waiting.last || !c.canTake() {
			s.touch(q)
			q.waiting.remove(c)
			if c.canTake() {
				q.waiting.push(c)
			}
		}
	}
}

// deliver hands the front message of a part to a consumer, or its first suspect.
func (s *State) deliver(p *part, e store.Entry, c *consumer) {
	var info store.Info
	s.store.Describe(e, &info)
	ch := c.channel
	s.work += workDelivery
	c.grantMessages--
	c.grantBytes -= int64(info.SizeBytes)
	s.touch(c)
	tag := s.hand(p, e, ch, c.serial, c.noAck)
	s.countDelivered(ch.session, p.queue, DeliverCount, DeliverNoAckCount, c.noAck, &info)
	if ch.session.solo.delivery != 0 {
		ch.session.solo = solo{}
		s.touch(ch.session)
	}
	if !c.noAck {
		c.held++
		ch.held++
		if ch.limitShared != 0 {
			ch.turn = c.serial
		}
		if c.timeoutMillis > 0 {
			ch.expectTimeout(c.timeoutMillis)
			s.arm(ch, later(s.nowMillis, c.timeoutMillis))
		}
	}
	if effect := s.effectFor(ch.session); effect != nil {
		effect.Consumer, effect.Tag = c.tag, tag
		s.emitMessage(ch, p.queue, &info)
	}
	if ch.session.vhost.trace != nil {
		s.traceDelivery(ch, p.queue, &info)
	}
	if c.noAck {
		s.remove(p, e, exitAutoAcked)
		s.trim(p)
	}
}

// hand gives the front entry of a part, or its first suspect, a delivery tag; with noAck the caller removes it once its content has been emitted.
func (s *State) hand(p *part, e store.Entry, ch *channel, consumer uint64, noAck bool) (tag uint64) {
	ch.lastTag++
	s.lastDelivery++
	s.touch(ch)
	if !noAck {
		hold := store.Hold{Channel: ch.serial, Consumer: consumer, Tag: ch.lastTag, Delivery: s.lastDelivery, SinceMillis: s.nowMillis}
		if first, _ := p.messages.FirstSuspect(); first == e {
			p.messages.TakeSuspect(hold)
		} else {
			p.messages.Take(hold)
		}
		ch.unacked.Add(ch.lastTag, e)
	}
	return ch.lastTag
}

// emitMessage completes an effect to a Delivered of the message. info is from before the delivery. Only the consumer's node reads the content, which may be on its disk.
func (s *State) emitMessage(ch *channel, q *queue, info *store.Info) {
	e, m := &s.effect, s.content(*info)
	e.Kind, e.Ref, e.Delivery, e.Quorum = Delivered, ch.ref(), s.lastDelivery, q.args.quorum
	e.Redelivered, e.Deliveries, e.Acquired = info.Redelivered, info.Deliveries, info.Acquired
	e.Exchange, e.RoutingKey, e.Properties, e.Body = m.Exchange, m.RoutingKey, traitsOf(info.ID).visible(m.Properties), m.Body
	s.emitEffect()
}

func (s *State) decideGet(ch *channel, c *command.Get) (*queue, *refusal) {
	return ch.session.queueFor(read, c.Queue)
}

// get is basic.get.
func (s *State) get(ch *channel, c *command.Get, q *queue) {
	s.use(q)
	p, e, ok := s.front(q)
	if !ok || q.paused || s.diverged || s.overdue(e) {
		s.countQueue(ch.session, q, GetEmptyCount)
		ch.reply(s, command.KindGet, false, Effect{Empty: true})
		return
	}
	info := s.store.Info(e)
	tag := s.hand(p, e, ch, 0, c.NoAck)
	if !q.hadGet && s.level >= feature.Level4 {
		q.hadGet = true
		s.touch(q)
	}
	s.countDelivered(ch.session, q, GetCount, GetNoAckCount, c.NoAck, &info)
	if !c.NoAck && q.args.consumerTimeout > 0 {
		ch.expectTimeout(q.args.consumerTimeout)
		s.arm(ch, later(s.nowMillis, q.args.consumerTimeout))
	}
	left := q.ready()
	if c.NoAck {
		left-- // it still counts until it is removed, after its content was used
	}
	if effect := s.effectFor(ch.session); effect != nil {
		effect.Command, effect.Get, effect.Tag, effect.Count = command.KindGet, true, tag, countOf(left)
		s.emitMessage(ch, q, &info)
	}
	if ch.session.vhost.trace != nil {
		s.traceDelivery(ch, q, &info)
	}
	if c.NoAck {
		s.remove(p, e, exitAutoAcked)
		s.trim(p)
	}
}
