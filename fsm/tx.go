package fsm

import (
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
)

// A transaction is a single command, and is therefore applied in a single log entry. All its
// commands are validated before the first one is executed, each against the state and the changes
// of the earlier commands (see txOverlay). Execution cannot fail.

func (s *State) validateTx(ch *channel, c *command.Tx) ([]validatedPublish, *refusal) {
	return s.validateTxCommands(ch, c.Commands, false)
}

func (s *State) commit(ch *channel, c *command.Tx, publishes []validatedPublish) {
	s.executeTxCommands(ch, c.Commands, publishes)
	ch.reply(s, command.KindTx, false, Effect{})
}

// tryTxPlan is the result of validating a TryTx, which reports a refusal in its reply instead of
// raising a channel exception.
type tryTxPlan struct {
	publishes []validatedPublish
	refusal   *refusal
}

func (s *State) validateTryTx(ch *channel, c *command.TryTx) (plan tryTxPlan, _ *refusal) {
	plan.publishes, plan.refusal = s.validateTxCommands(ch, c.Commands, true)
	return plan, nil
}

func (s *State) tryCommit(ch *channel, c *command.TryTx, plan tryTxPlan) {
	var reply Effect
	if r := plan.refusal; r != nil {
		reply = failureEffect(Replied, ch.ref(), command.KindTryTx, r)
	} else {
		s.executeTxCommands(ch, c.Commands, plan.publishes)
	}
	ch.reply(s, command.KindTryTx, false, reply)
}

// validateTxCommands validates the commands of a transaction without changing the state. It returns
// the validated publishes in order. With requireRoute, an unroutable mandatory message refuses the
// transaction.
func (s *State) validateTxCommands(ch *channel, commands []byte, requireRoute bool) (publishes []validatedPublish, r *refusal) {
	if s.env.Level >= feature.Level3 {
		return s.newTxOverlay(ch, requireRoute, txRulesExact).validate(commands)
	}
	o := s.newTxOverlay(ch, requireRoute, txRulesLegacy)
	if publishes, r = o.validate(commands); r == nil && o.dependsOnDeadQueue {
		return s.newTxOverlay(ch, false, txRulesSequencesOnly).validate(commands)
	}
	return publishes, r
}

func (o *txOverlay) validate(commands []byte) (publishes []validatedPublish, r *refusal) {
	s := o.state
	// Count first, because growing the slice with append would allocate five times as much.
	o.publishes = countPublishes(commands)
	publishes = make([]validatedPublish, 0, o.publishes)
	var c scannedPublish
	for rest := commands; len(rest) > 0; {
		kind, ref, payload, after, err := command.DecodeHead(rest)
		s.checkDecoded(err)
		rest = after
		if kind == command.KindCommitOffset {
			var commit command.CommitOffset
			s.checkDecoded(commit.Decode(ref, payload))
			if r := o.channel.checkTxCommitOffset(&commit); r != nil {
				return nil, r
			}
			continue
		}
		if kind != command.KindPublish {
			req := s.decodeSettleRequest(kind, ref, payload)
			if r := s.validateSettle(o, &req); r != nil {
				return nil, r
			}
			if r := o.checkAckIsInTime(&req, cap(publishes)); r != nil {
				return nil, r
			}
			o.settle(&req)
			continue
		}
		s.checkDecoded(c.Decode(ref, payload))
		var plan publishPlan
		if r := s.planPublish(o.channel, &c, &plan, o); r != nil {
			o.reportRestOfTx(&c.Publish, &plan, r)
			return nil, r
		}
		publishes = append(publishes, plan.validatedPublish)
	}
	r = o.checkQuota()
	if r != nil {
		s.reportLimit(o.channel.session.vhost, &store.Content{}, len(publishes), r)
	}
	return publishes, r
}

// checkAckIsInTime refuses a TryTx that publishes and acknowledges a delivery that has been taken
// from its worker. That job runs again, and would publish the same messages a second time.
func (o *txOverlay) checkAckIsInTime(req *settleRequest, publishes int) *refusal {
	if !o.requireRoute || publishes == 0 || req.kind != acked || o.state.env.Level < feature.Level6 {
		return nil
	}
	if _, stale, _ := o.channel.unacked.Get(req.tag); stale {
		return refuse(PreconditionFailed, "delivery %d has timed out or was released, so its job will run again", req.tag).Because(CauseTimeout)
	}
	return nil
}

func countPublishes(commands []byte) (n int) {
	for one, rest, ok := command.Next(commands); ok; one, rest, ok = command.Next(rest) {
		if command.KindOf(one) == command.KindPublish {
			n++
		}
	}
	return n
}

// decodeSettleRequest decodes an ack or nack in a transaction.
func (s *State) decodeSettleRequest(kind command.Kind, ref command.Ref, payload []byte) settleRequest {
	switch kind {
	case command.KindAck:
		var c command.Ack
		s.checkDecoded(c.Decode(ref, payload))
		return ackRequest(&c)
	case command.KindNack:
		var c command.Nack
		s.checkDecoded(c.Decode(ref, payload))
		return nackRequest(&c)
	case command.KindSettleUpTo:
		var c command.SettleUpTo
		s.checkDecoded(c.Decode(ref, payload))
		return settleUpToRequest(&c)
	}
	var c command.NackBecause
	s.checkDecoded(c.Decode(ref, payload))
	return nackBecauseRequest(&c)
}

// executeTxCommands executes the validated commands of a transaction.
func (s *State) executeTxCommands(ch *channel, commands []byte, publishes []validatedPublish) {
	retried := findRetriedJobs(s, ch, commands)
	var c scannedPublish
	for rest := commands; len(rest) > 0; {
		kind, ref, payload, after, err := command.DecodeHead(rest)
		s.checkDecoded(err)
		rest = after
		if kind == command.KindCommitOffset {
			var commit command.CommitOffset
			s.checkDecoded(commit.Decode(ref, payload))
			s.commitOffset(ch, &commit, struct{}{})
			continue
		}
		if kind != command.KindPublish {
			req := s.decodeSettleRequest(kind, ref, payload)
			retried.settle(s, ch, &req)
			continue
		}
		s.checkDecoded(c.Decode(ref, payload))
		ch.session.vhost.maskJobHeaders(s.env.Level, &c.found)
		plan := publishPlan{validatedPublish: publishes[0]}
		publishes = publishes[1:]
		s.rerouteTxPublish(ch, &c.Publish, &plan)
		s.publish(ch, &c, &plan)
	}
	retried.flush(s, ch)
}

// rerouteTxPublish routes a transaction's message again, after the earlier commands have been
// executed. The queues accept it regardless of their limits, because the transaction was validated
// as a whole.
func (s *State) rerouteTxPublish(ch *channel, c *command.Publish, plan *publishPlan) {
	v := ch.session.vhost
	if p := v.producers[string(plan.sequence.Producer)]; p != nil && plan.sequence.Number != 0 && !s.diverged {
		plan.duplicateSequence = plan.duplicateSequence || p.status(&plan.sequence) == sequenceApplied
	}
	plan.describe(causeCommit, v, c)
	if plan.hasRequest { // The ID changes if an earlier command has created DeadQueue.
		plan.requestID = requestIDOf(v, plan.exchange, c.RoutingKey, plan.keys.idempotency)
		plan.isRepeated = plan.isRepeated || hasRequest(s, v, plan.requestID)
	}
	if x := plan.dedup.exchange; s.checksIDsAt(x) && !plan.isRepeated {
		plan.duplicateID = x.ids.isDuplicate(s, plan.id)
	}
	if plan.duplicateSequence || plan.duplicateID {
		return
	}
	s.routePublish(v, c, plan)
	if !plan.isRepeated { // A repeated request is recorded in all of its queues.
		s.admit(&plan.arrival)
	}
}
