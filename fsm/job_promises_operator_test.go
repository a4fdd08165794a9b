package fsm

import (
	"fmt"
	"slices"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

// scenarioMove is a move, an edit or a deletion that an operator can undo.
type scenarioMove struct {
	name      string
	message   *scenarioMessage
	from      *scenarioQueue
	isInTrash bool // the original is in DeletedQueue
}

// operate takes a random action of an operator.
func (s *scenario) operate() {
	switch q := drawOne(s, s.queues...); s.random.IntN(16) {
	case 0, 1, 2:
		s.moveJob(s.drawListed("work", "other"), q)
	case 3:
		s.editJob(s.drawListed("work", "other"))
	case 4, 5:
		s.deleteJob(s.drawListed("work", "other", scenarioDelayedExchange))
	case 6, 7:
		s.undo(drawOne(s, s.undoable...))
	case 8:
		s.runNow(s.drawListed("work", "other", "work.retry", "other.retry", scenarioDelayedExchange))
	case 9:
		s.replay(s.drawListed("dead", "dead.ttl", DeadQueue))
	case 10:
		s.cancel(drawOne(s, s.jobs...))
	case 11:
		s.cancelBatch(drawOne(s, s.batches...))
	case 12:
		s.changeSettings(q)
	case 13:
		s.note("the node restarts from a snapshot")
		restoreDriver(s.t.(*testing.T), s.driver)
		s.state.options.Check = false // playScenario checks once, which is much faster.
	case 14:
		s.toggleDebugging()
	default:
		s.purge(q)
	}
}

// drawListed returns a message of one of the queues that no worker has, or nil.
func (s *scenario) drawListed(queues ...string) *listedMessage {
	return drawOne(s, slices.DeleteFunc(s.list(queues...), func(l *listedMessage) bool { return l.isUnacked })...)
}

// act sends a move of one message, and reports whether the broker has moved it.
func (s *scenario) act(c command.Command) bool {
	isAccepted := s.send(c)
	if isAccepted && slices.ContainsFunc(s.effects, func(e Effect) bool { return e.Kind == Replied && e.Count == 1 }) {
		return true
	}
	s.note("  the broker skips it")
	return false
}

func (l *listedMessage) moving(way command.Way, to, name string) *command.MoveMessages {
	places := command.AppendPlace(nil, l.place)
	return &command.MoveMessages{Ref: driverChannel, Queue: l.in, Way: way, To: to, Name: name, Places: places}
}

func (s *scenario) newMove(l *listedMessage, isInTrash bool) (name string) {
	name = fmt.Sprint("move", len(s.undoable)+1)
	s.undoable = append(s.undoable, scenarioMove{name, l.scenarioMessage, l.queue, isInTrash})
	return name
}

// enters records that an operator has put a message into a queue. For a job that has been
// attempted, that is a request to try again.
func (s *scenario) enters(m *scenarioMessage, q *scenarioQueue) {
	m.queue, m.isExpected = q, true
	if m.wasDelivered {
		m.dueMillis = s.nowMillis
	}
}

func (s *scenario) moveJob(l *listedMessage, to *scenarioQueue) {
	if l == nil {
		return
	}
	s.note("an operator moves %s from %s to %s", l, l.in, to.name)
	if s.act(l.moving(command.WayTo, to.name, s.newMove(l, false))) {
		s.enters(l.scenarioMessage, to)
	}
}

func (s *scenario) editJob(l *listedMessage) {
	if l == nil {
		return
	}
	s.note("an operator edits the body of %s", l)
	edit := &command.ReplayEdited{ // A refusal closes the channel.
		Ref: s.connect(), Queue: l.in, Index: l.place.Index, Ordinal: l.place.Ordinal, To: l.in,
		Name: s.newMove(l, true), Properties: l.properties, Body: []byte(l.job.id + " edited"),
	}
	if s.send(edit) {
		s.enters(l.scenarioMessage, l.queue)
	}
}

func (s *scenario) deleteJob(l *listedMessage) {
	if l == nil {
		return
	}
	s.note("an operator deletes %s from %s", l, l.in)
	if s.act(l.moving(command.WayTrash, "", s.newMove(l, true))) {
		l.giveUp()
	}
}

func (s *scenario) undo(move scenarioMove) {
	queues := []string{"work", "other"}
	if move.isInTrash {
		queues = []string{DeletedQueue}
	}
	for _, l := range s.list(queues...) {
		if l.scenarioMessage != move.message {
			continue
		}
		s.note("an operator undoes %s, which took %s from %s", move.name, l, move.from.name)
		if s.act(l.moving(command.WayBack, "", move.name)) {
			s.enters(move.message, move.from)
			return
		}
	}
}

func (s *scenario) runNow(l *listedMessage) {
	if l == nil || !l.isWaiting {
		return
	}
	s.note("an operator runs %s now", l)
	if s.act(l.moving(command.WayNow, "", "now")) {
		l.hurry(s.nowMillis)
	}
}

func (s *scenario) replay(l *listedMessage) {
	if l == nil {
		return
	}
	s.note("an operator replays %s from %s", l, l.in)
	if s.act(l.moving(command.WayHome, "", "replay")) {
		l.isExpected = true
		l.hurry(s.nowMillis)
	}
}

func (s *scenario) purge(q *scenarioQueue) {
	s.note("an operator purges %s", q.name)
	for _, l := range s.list(q.name) {
		if !l.isUnacked {
			l.giveUp()
		}
	}
	s.mustSend(purging(q.name))
}

func (s *scenario) cancel(j *scenarioJob) {
	if j == nil {
		return
	}
	for _, found := range s.search(JobSearch{Who: inRoot(""), ID: j.id}) {
		s.note("an operator cancels %s in %s", j.id, found.Queue)
		j.isCanceled, j.hadTrouble = true, true
		for _, m := range s.published {
			m.isRestart = m.isRestart && m.job != j
		}
		s.mustSend(cancellationOf(found))
	}
}

func (s *scenario) cancelBatch(b *scenarioBatch) {
	view, ok := s.state.Batch(inRoot(""), b.name)
	if !ok || view.Outcome != BatchNotEnded {
		return
	}
	s.note("an operator cancels %s", b.name)
	s.detachInnerBatches(b)
	b.isCanceled = true
	for _, m := range s.published {
		m.isRestart = m.isRestart && m.job.batch != b
	}
	if s.level >= feature.LastingCancellation {
		s.mustSend(&command.CancelBatch{Ref: driverSession, Serial: view.Serial})
	}
	for serials := []uint64{view.Serial}; len(serials) > 0; serials = serials[1:] {
		for _, found := range s.search(JobSearch{Who: inRoot(""), Batch: serials[0]}) {
			s.mustSend(cancellationOf(found))
			if inner := found.Awaits.Serial; inner != 0 && s.level >= feature.LastingCancellation {
				serials = append(serials, inner)
			}
		}
	}
}

// detachInnerBatches marks the inner batches that a cancellation will not reach, because their
// completion jobs have been removed.
func (s *scenario) detachInnerBatches(outer *scenarioBatch) {
	for _, b := range s.batches {
		if b.completion == nil || b.completion.batch != outer || b.wasCanceled() {
			continue
		}
		b.isDetached = !slices.ContainsFunc(s.published, func(m *scenarioMessage) bool { return m.job == b.completion && m.isExpected })
		if !b.isDetached {
			s.detachInnerBatches(b)
		}
	}
}

// toggleDebugging creates or removes a temporary queue that gets a copy of every job that is
// published to the exchange "jobs".
func (s *scenario) toggleDebugging() {
	s.debugging = !s.debugging
	if !s.debugging {
		s.note("the temporary queue is deleted")
		s.mustSend(&command.DeleteQueue{Ref: driverChannel, Name: "debug"})
		return
	}
	s.note("an operator binds a temporary queue to the exchange jobs")
	s.mustSend(&command.DeclareQueue{Ref: driverChannel, Name: "debug", Exclusive: true, AutoDelete: true},
		&command.Bind{Ref: driverChannel, Source: "jobs", Destination: "debug", Key: "#"})
}
