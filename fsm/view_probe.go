package fsm

import (
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/store"
)

// Probe returns the reply to an encoded command if applying the command now would succeed without
// changing anything. That is true of a passive or identical declaration, a binding that already
// exists, and a Get from an empty queue, unless the command would restart a queue's x-expires
// period. In all other cases, including errors, ok is false.
//
// Probe changes nothing and may run concurrently with the views.
func (s *State) Probe(o command.Origin, encoded []byte) (reply Effect, ok bool) {
	kind, ref, payload, _, err := command.DecodeHead(encoded)
	if err != nil {
		return Effect{}, false
	}
	record := s.origins[o.Node]
	if record == nil || !record.open || record.boot != o.Boot {
		return Effect{}, false
	}
	ch := record.channel(ref)
	if ch == nil {
		return Effect{}, false
	}
	switch kind {
	case command.KindDeclareExchange:
		ok = s.probeDeclareExchange(ch, ref, payload)
	case command.KindDeclareQueue:
		reply, ok = s.probeDeclareQueue(ch, ref, payload)
	case command.KindBind:
		ok = s.probeBind(ch, ref, payload)
	case command.KindGet:
		reply.Empty, ok = true, s.probeGet(ch, ref, payload)
	}
	if !ok {
		return Effect{}, false
	}
	reply.Kind, reply.Ref, reply.Command = Replied, ref, kind
	return reply, true
}

func (s *State) probeDeclareExchange(ch *channel, ref command.Ref, payload []byte) bool {
	var c command.DeclareExchange
	if c.Decode(ref, payload) != nil {
		return false
	}
	c.Name = kernel.WithoutLineBreaks(c.Name)
	x, r := ch.session.checkDeclareExchange(&c, s.env.Level)
	return x != nil && r == nil
}

func (s *State) probeDeclareQueue(ch *channel, ref command.Ref, payload []byte) (Effect, bool) {
	var c command.DeclareQueue
	if c.Decode(ref, payload) != nil {
		return Effect{}, false
	}
	c.Name = kernel.WithoutLineBreaks(c.Name)
	q, _, r := s.checkDeclareQueue(ch.session, &c)
	if q == nil || r != nil || q.args.Expires >= 0 { // a declaration restarts x-expires
		return Effect{}, false
	}
	return s.declareReply(q), true
}

func (s *State) probeBind(ch *channel, ref command.Ref, payload []byte) bool {
	var c command.Bind
	if c.Decode(ref, payload) != nil {
		return false
	}
	source, dest, r := s.bindingEnds(ch.session, (*command.Unbind)(&c))
	return r == nil && ch.session.checkTargetOwner(dest) == nil && dest.inbound().find(source, c.Key, kernel.TableOf(c.Arguments)) != nil
}

func (s *State) probeGet(ch *channel, ref command.Ref, payload []byte) bool {
	var c command.Get
	if c.Decode(ref, payload) != nil {
		return false
	}
	q, r := ch.session.accessQueue(read, c.Queue)
	if r != nil || q.ready() > 0 || q.args.Expires >= 0 {
		return false
	}
	// A Get also wakes the keys whose rate has recovered, and sets the deadline for the others.
	if q.scheduler != nil {
		_, sleeping := q.scheduler.wakeUpMillis()
		return !sleeping
	}
	return true
}

// AcksCanWait reports whether an encoded log item is a batch of nothing but acks and grants of
// flow-control credit, and no message is waiting for the credit that they return. Applying such a
// batch later delays no delivery. The batch must also be among the next batchesMax batches of its
// node. The result only affects when the batch is proposed, never what applying it does.
func (s *State) AcksCanWait(item []byte, batchesMax uint64) bool {
	batch, ok := command.DecodeBatch(item)
	record := s.origins[batch.Origin.Node]
	if !ok || record == nil || !record.open || record.boot != batch.Origin.Boot || batch.Seq > record.lastBatch+batchesMax {
		return false
	}
	var checked *channel
	for rest := batch.Commands; len(rest) > 0; {
		kind, ref, _, next, err := command.DecodeHead(rest)
		if err != nil || kind != command.KindAck && kind != command.KindGrant {
			return false
		}
		ch := record.channel(ref)
		if ch == nil || ch != checked && (ch.needsCredit() || s.mayUnblockOthers(ch)) {
			return false
		}
		checked, rest = ch, next
	}
	return checked != nil
}

// CountWork returns the number of publishes in an encoded log item, and the number of its acks from
// channels that are behind. As with AcksCanWait, the result only affects when batches are proposed.
func (s *State) CountWork(item []byte) (publishes, awaitedAcks int) {
	batch, ok := command.DecodeBatch(item)
	record := s.origins[batch.Origin.Node]
	if !ok || record == nil {
		return 0, 0
	}
	var checked *channel
	isAwaited := false
	for rest := batch.Commands; len(rest) > 0; {
		kind, ref, _, next, err := command.DecodeHead(rest)
		if err != nil {
			break
		}
		rest = next
		if kind.IsPublish() {
			publishes++
		}
		if kind != command.KindAck {
			continue
		}
		if !checked.accepts(ref) {
			checked = record.channel(ref)
			isAwaited = checked != nil && checked.isBehind()
		}
		if isAwaited {
			awaitedAcks++
		}
	}
	return publishes, awaitedAcks
}

// isBehind reports whether the ready messages in one of the channel's queues outnumber its unacked
// messages. Consumers that keep up often leave a few messages ready, because one log entry brings
// many at once.
func (ch *channel) isBehind() bool {
	for _, c := range ch.consumers {
		if c.queue.ready() > ch.unacked.Live() {
			return true
		}
	}
	return false
}

// needsCredit reports whether credit returned on the channel could lead to a delivery now.
func (ch *channel) needsCredit() bool {
	if ch.session.isolation.active() {
		return true
	}
	for _, c := range ch.consumers {
		if _, _, hasSuspect := c.queue.firstCandidate(); hasSuspect || c.queue.ready() > 0 {
			return true
		}
	}
	return false
}

// mayUnblockOthers reports whether an ack on the channel may open a key or free a slot for another
// channel's consumer. needsCredit misses that if the message came from basic.get or from a consumer
// that has been canceled since. Only the oldest unacked message is examined.
func (s *State) mayUnblockOthers(ch *channel) (may bool) {
	ch.unacked.Each(func(_ uint64, e store.Entry) bool {
		serial, _ := s.store.Hold(e)
		q := s.generations[serial].queue
		may = q != nil && q.scheduler != nil && q.waiting.first != nil && q.ready() > 0
		return false
	})
	return may
}
