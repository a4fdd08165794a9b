package fsm

import (
	"cmp"
	"slices"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
)

// DeletedQueue is the queue of every virtual host that keeps deleted messages for as long as the
// deletion can be undone. Like DeadQueue, it is created when it is first needed.
const DeletedQueue = systemPrefix + "deleted"

// undoMillis is how long deleted messages are kept.
const undoMillis = 600_000

// validateMoveMessages validates an operator's request to move messages. Its Way is the kind of
// move:
//
//   - WayTo moves messages to a named queue.
//   - WayHome replays dead letters to the queue where they failed.
//   - WayBack undoes an earlier move.
//   - WayTrash deletes messages by moving them to DeletedQueue.
//   - WayGone deletes messages permanently.
//   - WayNow ends the delay of messages, or their wait in a delay queue.
func (s *State) validateMoveMessages(ch *channel, c *command.MoveMessages) (*queue, *refusal) {
	q, r := s.validateMoveStep(&ch.session.principal, c)
	return q, cmp.Or(r, s.checkUndoSpace(ch.session.vhost, c.Way))
}

func (p *principal) validateMove(c *command.MoveMessages) (*queue, *refusal) {
	q, r := p.accessMoveSource(c.Queue)
	if r != nil {
		return nil, r
	}
	switch c.Way {
	case command.WayTo:
		if _, r = p.accessQueue(write, c.To); r != nil {
			return nil, r
		}
		fallthrough
	case command.WayHome, command.WayBack:
		r = p.CheckExchangeAccess(write, "") // the same as for publishing to a queue by name
	case command.WayTrash, command.WayGone, command.WayNow:
	default:
		r = refuse(PreconditionFailed, "messages cannot be moved the way %d", c.Way)
	}
	return q, r
}

func (s *State) moveMessages(ch *channel, c *command.MoveMessages, q *queue) {
	moved := s.moveAll(&ch.session.principal, c, moveOptions{}, q)
	ch.reply(s, command.KindMoveMessages, false, Effect{Count: countOf(moved)})
}

// moveOptions are the settings of one step of a move. Only a long move has an editor or is a task.
type moveOptions struct {
	editor *headerEditor // changes the headers of each message, or nil
	task   bool          // see move_task.go
	// stalled has the ordered keys of which this step has left a message behind. It is nil below
	// feature level 5.
	stalled map[OrderKey]bool
}

// moveAll moves the messages that c lists, skips those that cannot be moved, and returns how many
// were moved.
func (s *State) moveAll(who *principal, c *command.MoveMessages, opts moveOptions, q *queue) (moved int) {
	var sought []store.Sought
	c.EachPlace(func(p command.Place) {
		sought = append(sought, store.Sought{ID: store.ID{Index: p.Index, Ordinal: p.Ordinal}, Near: store.Entry(p.Near)})
	})
	var scope UndoScope
	if c.Way == command.WayBack {
		scope = s.undoScope(who, q.name)
	}
	if s.env.Level >= feature.Level5 {
		opts.stalled = map[OrderKey]bool{}
	}
	for _, run := range s.runsOf(q, sought) {
		for _, gen := range slices.Clone(q.generations) {
			if gen.draining {
				continue
			}
			for i, e := range gen.messages.FindQueued(run) {
				// A message that is listed twice has already been moved, and its slot in the store
				// may have been reused.
				if gen.messages.IsAt(e, run[i].ID) && s.moveOne(who, &scope, c, opts, q, gen, e) {
					moved++
					s.env.Budget--
				}
			}
			s.dropIfEmpty(gen)
		}
	}
	if q.newest().exchange == nil {
		s.scheduleDispatch(q) // suspected poison messages may have waited behind the moved ones
		if s.env.Level >= feature.Level4 {
			// Otherwise x-expires could delete the queue in the middle of a slow move.
			s.markUsed(q)
		}
	}
	return moved
}

// runsOf splits the messages of a step into runs, each of which is looked up in one generation
// after the other. An undo puts old IDs into the newest generation, so a queue with several
// generations needs runs of one message to move them in the order of the list.
func (s *State) runsOf(q *queue, sought []store.Sought) [][]store.Sought {
	if s.env.Level < feature.Level5 || len(q.generations) == 1 {
		return [][]store.Sought{sought}
	}
	return slices.Collect(slices.Chunk(sought, 1))
}

// moveOne moves one message and reports whether that was possible.
func (s *State) moveOne(p *principal, scope *UndoScope, c *command.MoveMessages, opts moveOptions, q *queue, gen *generation, e store.Entry) bool {
	info := s.store.Info(e)
	deletes := c.Way == command.WayGone || c.Way == command.WayTrash
	// While the timers are paused, an operator must be able to delete a message whose expiry fails.
	if info.Held || s.isExpired(e) && !(deletes && s.timersArePaused()) {
		return false
	}
	if s.diverged && deletes {
		return false // In the original cluster, this ID may have named another message.
	}
	switch c.Way {
	case command.WayGone:
		s.remove(gen, e, departure{reason: dropDeleted, by: p})
		return true
	case command.WayNow:
		if !info.Delayed {
			return s.expireEarly(gen, e, &info)
		}
		return s.endDelay(gen, e, &info)
	}
	m := s.newMovedMessage(p, e, &info)
	m.moveOptions = opts
	m.isUndo = c.Way == command.WayBack
	s.chargeContent(&m.content)
	if scope.OwnOnly && !scope.Owns(m.content.Properties) {
		return false
	}
	if gen.exchange != nil {
		m.dueMillis = info.Delay.DueMillis
	}
	before := m.content
	if !m.prepare(s, c, q) {
		return false
	}
	m.isRescheduled = opts.editor != nil && changesDueTime(s, q, m.to, before.Properties, m.content.Properties)
	edited, copied := s.findCopy(p, m.editedCopy, c.Name)
	if m.editedCopy != (copyLocation{}) && copied == 0 {
		return false // the edited copy is unacked or gone, so the original must not return
	}
	if m.place != nil && copied != 0 && edited.queue == m.to && samePlace(m.place.id, m.editedCopy.id) {
		m.place.occupant = copied
	}
	isCompletionJob := linkOf(s, e)&linkCompletes != 0
	if isCompletionJob && !m.isUndo && m.to.isOrdered() && s.env.Level >= feature.ExactBatchCounts {
		return false // It would hold up the later jobs of its key, which may be its own members.
	}
	var key OrderKey
	if s.env.Level >= feature.Level5 {
		key = m.orderKey(q, before.RoutingKey, before.Properties)
	}
	if opts.stalled[key] || !s.mayArrive(p, &m) {
		if key != 0 {
			opts.stalled[key] = true
		}
		return false
	}
	linkMoved(s, &m, q, cmp.Or(copied, e)) // An edit has passed the links to its copy.
	swaps := m.place != nil && copied != 0 // The original may need the ID of its copy.
	if swaps {
		s.removeCopy(p, edited, copied)
	}
	s.enqueueMoved(p.vhost, &m)
	s.remove(gen, e, departure{reason: removedForwarded, to: m.arrival.first, by: p})
	if copied != 0 && !swaps {
		s.removeCopy(p, edited, copied)
	}
	return true
}

// mayArrive reports whether a prepared message may enter its destination.
func (s *State) mayArrive(p *principal, m *movedMessage) bool {
	if !m.deleted && (m.to == nil || !p.canMoveTo(m.to) || !s.admitMoved(m, causeMove)) {
		return false // a move never displaces messages at the destination
	}
	return m.fitsWhenDue(s) && (m.editor == nil || m.editor.allows(m))
}

// endDelay ends the delay of a message. From feature level 4 on, the message keeps waiting if
// ending its delay would drop it or push another message out of a full queue.
func (s *State) endDelay(gen *generation, e store.Entry, info *store.Info) bool {
	checkRoom := s.env.Level >= feature.Level4
	switch {
	case info.Delay.Postponed != 0:
		return false // It is due already.
	case gen.exchange == nil:
		if checkRoom && !(gen.queue.hasRoom(info.SizeBytes) && s.keyHasRoomForDelayed(gen.queue, e)) {
			return false
		}
		if s.env.Level >= feature.MovesKeepDueTimes {
			s.markDueNow(gen, e, info)
		}
		s.promote(gen, e)
	case checkRoom:
		due := s.planDelayedRelease(gen.exchange, info, causeEarlyRelease)
		if len(due.queues) == 0 || !s.admit(&due) {
			return false
		}
		due.sourceEntry = e
		linkRouted(s, &due, e)
		s.enqueue(&due)
		s.remove(gen, e, departure{reason: removedForwarded})
	default:
		gen.messages.Hurry(e, max(s.env.NowMillis, 1)) // It is routed like any message that is due.
	}
	return true
}

// expireEarly ends the wait of a message in a delay queue, from feature level 4 on. The message is
// dead-lettered as if its time to live had ended, unless that would drop it or overfill a queue.
func (s *State) expireEarly(gen *generation, e store.Entry, info *store.Info) bool {
	q, cause := gen.queue, deathCause{reason: reasonExpired}
	if s.env.Level < feature.Level4 || q == nil || info.ExpiresMillis == 0 || !q.args.DeadLetter || s.isWorkQueue(q) {
		return false
	}
	d := s.planDeadLetter(q, info, cause)
	s.env.Charge(d.cost)
	d.cause = causeEarlyRelease
	if d.removal != removedForwarded || !s.admit(&d.arrival) {
		return false
	}
	returnsUnread := func(next *queue) bool {
		return next.mayBeDelayQueue() && next.args.DeadExchange == "" && next.args.DeadKey == q.name
	}
	if s.env.Level >= feature.MovesKeepDueTimes && q.delayQueueSetting() != true && slices.ContainsFunc(d.queues, returnsUnread) {
		return false // q may be the work queue of a retry loop, where a second expiry drops the job.
	}
	s.chargeDeadLetter(q)
	s.deadLetter(gen, e, info, cause)
	return true
}

// isWorkQueue reports whether the messages of a queue wait for a consumer, and not for their time
// to live. That is assumed once the queue has had a consumer. From feature level 6 on, a policy
// overrides the assumption if it sets delay-queue to true.
func (s *State) isWorkQueue(q *queue) bool {
	isDeclaredDelayQueue := s.env.Level >= feature.Level6 && q.policySetting(arguments.PolicyDelayQueue) == true
	return q.hadConsumer && !isDeclaredDelayQueue
}

// CanHurry reports whether a message is waiting in a way that command.WayNow can end.
func (m *MessageView) CanHurry() bool {
	if m.Delay.Postponed != 0 {
		return false
	}
	return m.Delayed || m.level >= feature.Level4 && m.Forecast().Waiting
}

// canMoveTo reports whether the session may move messages to a queue or a delayed exchange.
func (p *principal) canMoveTo(q *queue) bool {
	if x := q.newest().exchange; x != nil {
		return p.CheckExchangeAccess(configure, x.name) == nil
	}
	return p.checkOwner(q) == nil
}

// admitMoved asks State.admit whether a prepared message may enter m.to.
func (s *State) admitMoved(m *movedMessage, cause arrivalCause) bool {
	a := &m.arrival
	*a = arrival{cause: cause, vhost: m.to.vhost, content: m.content}
	a.enqueueOptions = enqueueOptions{priority: m.priority, ttlMillis: noTTL, expiresMillis: m.expiresMillis, flags: m.flags, source: m.source}
	if x := m.to.newest().exchange; x != nil {
		waitMillis := max(m.dueMillis, s.env.NowMillis) - s.env.NowMillis
		a.delay = delayPlan{exchanges: []*exchange{x}, millis: min(waitMillis, delayMillisMax(s.env.Level))}
	} else {
		a.queues, a.place = []*queue{m.to}, m.place
	}
	if !m.to.isSystem() {
		m.keepDueTime(&s.env, cause)
	}
	return s.admit(a)
}

// enqueueMoved enqueues a deleted message, or one that admitMoved has admitted.
func (s *State) enqueueMoved(v *vhost, m *movedMessage) {
	a := &m.arrival
	if m.deleted {
		m.to = s.systemQueue(v, DeletedQueue)
		s.admitMoved(m, causeDeletion)
		a.ttlMillis, a.expiresMillis = undoMillis, 0
	}
	a.content = m.content // a header editor may have hidden the exchange since
	a.links, a.unique, a.request, a.sourceEntry = m.links, m.unique, m.request, m.entry
	if len(a.queues) > 0 && s.env.Level >= feature.Level4 {
		// Otherwise x-expires could delete the queue right after the messages arrive.
		s.markUsed(m.to)
	}
	s.enqueue(a)
}
