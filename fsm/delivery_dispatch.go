package fsm

import (
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/job"
	"github.com/triagemq/triagemq/fsm/store"
)

// scheduleDispatch schedules a queue to be dispatched after the current command. Call it when the
// queue gains a message or a waiting consumer. Deferring the dispatch puts replies before
// deliveries, and visits a queue only once even if the command changed it several times.
func (s *State) scheduleDispatch(q *queue) {
	s.watch.noteChange(q)
	if !q.inDispatchList && (q.waiting.first != nil || q.dropsHead() || q.scheduler != nil || q.attributes.RetentionMillis != 0) {
		q.inDispatchList = true
		s.dispatchList = append(s.dispatchList, q)
	}
}

// dispatchScheduled runs after every command. For each scheduled queue, it delivers messages and
// then enforces the queue's length limit. Poison candidates, the messages that are suspected of
// crashing their consumers, are dispatched separately (see delivery_poison.go). This function also
// ends completed batches, including those whose last member it has just delivered with an automatic
// ack.
func (s *State) dispatchScheduled() {
	direct := len(s.dispatchList) // queues appended later have received dead letters
	for i := 0; ; i++ {
		if i == len(s.dispatchList) && (!s.batches.HasChanges() || !releaseCompleted(s)) {
			break
		}
		q := s.dispatchList[i]
		s.dispatchList[i] = nil
		if q.attributes.RetentionMillis != 0 {
			s.enforceRetention(q) // while q is listed, so that the drops do not list it again
		}
		q.inDispatchList = false
		if q.scheduler != nil {
			s.startReindex(q)
			s.wake(q)
		}
		s.dispatchCandidates(q)
		s.dispatch(q)
		s.dispatchCandidates(q) // messages that outranked a candidate may be gone now

		// Dead-lettering can fan out to many queues, so the first drop stops being free once the
		// log entry's work budget is spent (see enforceLengthLimit).
		s.enforceLengthLimit(q, s.env.Budget > 0 || i < direct && !(q.args.DeadLetter && s.env.Level >= feature.Level3))
		if q.scheduler != nil {
			s.armWakeUp(q)
		}
	}
	s.dispatchList = s.dispatchList[:0]
}

// dispatch pairs the queue's next message (see State.selectNext) with the first consumer in the
// waitList, until it runs out of messages or consumers. A consumer that can receive more goes to
// the back of its priority, which makes the order round-robin.
func (s *State) dispatch(q *queue) {
	if s.suspends(q) {
		return
	}
	drained := false
	for c := q.waiting.first; c != nil; c = q.waiting.first {
		if !c.canReceive() {
			// Since the consumer joined the list, another queue has used up the shared prefetch
			// limit of its channel, or its session has received a poison candidate.
			q.waiting.remove(c)
			s.env.MarkDirty(q)
			continue
		}
		if drained {
			return // This saves a selection for each message when consumers keep up.
		}
		next := s.selectUncanceled(q, func() selection { return s.selectNext(q, nil) })
		if next.entry == 0 {
			return
		}
		s.deliver(next.generation, next.entry, c)
		drained = q.ready() == 0
		if q.waiting.first != q.waiting.last || !c.canReceive() {
			s.env.MarkDirty(q)
			q.waiting.remove(c)
			if c.canReceive() {
				q.waiting.push(c)
			}
		}
	}
}

// deliver delivers a message that selectNext has chosen to a consumer.
func (s *State) deliver(gen *generation, e store.Entry, c *consumer) {
	var info store.Info
	s.store.Describe(e, &info)
	ch := c.channel
	s.env.Work += workDelivery
	c.creditMessages--
	c.creditBytes -= int64(info.SizeBytes)
	s.env.MarkDirty(c)
	tag := s.assignTag(gen, e, ch, c.serial, c.noAck)
	s.countDelivered(ch.session, gen.queue, DeliverCount, DeliverNoAckCount, c.noAck, &info)
	if ch.session.isolation.delivery != 0 {
		ch.session.isolation = isolation{}
		s.env.MarkDirty(ch.session)
	}
	if !c.noAck {
		c.unacked++
		ch.prefetchUsed++
		if ch.prefetchShared != 0 {
			ch.lastServed = c.serial
		}
		if c.timeoutMillis > 0 {
			ch.lowerMinTimeout(c.timeoutMillis)
			s.env.Arm(ch, kernel.AddMillis(s.env.NowMillis, c.timeoutMillis))
		}
	}
	if effect := s.effectFor(ch.session); effect != nil {
		effect.Consumer, effect.Tag = c.tag, tag
		s.emitDelivery(ch, gen.queue, e, &info)
	}
	if ch.session.vhost.trace != nil {
		s.traceDelivery(ch, gen.queue, &info)
	}
	if c.noAck {
		s.removeAutoAcked(gen, e, ch)
	}
}

// removeAutoAcked removes a message that has been delivered without acknowledgement.
func (s *State) removeAutoAcked(gen *generation, e store.Entry, ch *channel) {
	s.remove(gen, e, departure{reason: removedAutoAcked, attempt: &attempt{outcome: job.AutoAcked, worker: ch.session}})
	s.dropIfEmpty(gen)
}

// assignTag gives a message the channel's next delivery tag and marks it as unacked. With noAck,
// the message stays in place, and the caller removes it after emitting its content.
func (s *State) assignTag(gen *generation, e store.Entry, ch *channel, consumer uint64, noAck bool) (tag uint64) {
	ch.lastTag++
	delivery := s.nextDelivery()
	s.env.MarkDirty(ch)
	if gen.queue.scheduler != nil {
		s.chargeDelivery(gen, e, noAck)
	}
	if !noAck {
		hold := store.Hold{Channel: ch.serial, Consumer: consumer, Tag: ch.lastTag, Delivery: delivery, SinceMillis: s.env.NowMillis}
		gen.messages.TakeEntry(e, hold)
		ch.unacked.Add(ch.lastTag, e)
		watchIfNeeded(s, gen.queue, e)
	}
	return ch.lastTag
}

// emitDelivery completes the pending effect as a Delivered effect and emits it. info describes the
// message before this delivery. Only the consumer's node calls it, so only that node reads the
// content, which may be on disk.
func (s *State) emitDelivery(ch *channel, q *queue, entry store.Entry, info *store.Info) {
	e := &s.effect
	var m store.Content
	s.store.ReadUnchecked(info.Message, &m)
	if !s.store.IsSound(info.Message) {
		m = s.content(*info) // fetches an intact copy
	}
	e.Kind, e.Ref, e.Delivery, e.Quorum = Delivered, ch.ref(), s.lastDelivery, q.args.Quorum
	e.EntryID = info.ID
	e.Redelivered, e.Deliveries, e.Acquired = info.Redelivered, info.Deliveries, info.Acquired
	if s.env.Level >= feature.Level6 && !q.vhost.hasPlainHeaders(s.env.Level) {
		e.Attempt = q.deliveryAttempt(info)
	}
	if q.vhost.checkpointBytes() > 0 {
		e.Checkpoint = checkpointOf(s, q.vhost, entry)
	}
	e.Exchange, e.RoutingKey, e.Properties, e.Body = m.Exchange, m.RoutingKey, flagsOf(info.ID).visibleProperties(m.Properties), m.Body
	s.emitEffect()
}

func (s *State) validateGet(ch *channel, c *command.Get) (*queue, *refusal) {
	return ch.session.accessQueueFor("basic.get", c.Queue)
}

// get executes basic.get.
func (s *State) get(ch *channel, c *command.Get, q *queue) {
	s.markUsed(q)
	if q.scheduler != nil {
		s.wake(q)
		s.scheduleDispatch(q)
	}
	next := s.selectUncanceled(q, func() selection { return s.selectNext(q, nil) })
	gen, e := next.generation, next.entry
	if e == 0 {
		s.countQueue(ch.session, q, GetEmptyCount)
		ch.reply(s, command.KindGet, false, Effect{Empty: true})
		return
	}
	info := s.store.Info(e)
	tag := s.assignTag(gen, e, ch, 0, c.NoAck)
	if !q.hadGet && s.env.Level >= feature.Level4 {
		q.hadGet = true
		s.env.MarkDirty(q)
	}
	s.countDelivered(ch.session, q, GetCount, GetNoAckCount, c.NoAck, &info)
	if !c.NoAck && q.args.ConsumerTimeout > 0 {
		ch.lowerMinTimeout(q.args.ConsumerTimeout)
		s.env.Arm(ch, kernel.AddMillis(s.env.NowMillis, q.args.ConsumerTimeout))
	}
	left := q.ready()
	if c.NoAck {
		left-- // the message counts as ready until it is removed below
	}
	if effect := s.effectFor(ch.session); effect != nil {
		effect.Command, effect.Get, effect.Tag, effect.Count = command.KindGet, true, tag, countOf(left)
		s.emitDelivery(ch, q, e, &info)
	}
	if ch.session.vhost.trace != nil {
		s.traceDelivery(ch, q, &info)
	}
	if c.NoAck {
		s.removeAutoAcked(gen, e, ch)
	}
}
