package browse

import (
	"cmp"
	"context"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/store"
)

// CatchUp is the progress of a move through the stages of one queue.
//
// A walk misses a message that becomes due or is requeued in a part of the queue that the walk has
// finished. After its first walk, a move therefore makes rounds over the messages that have been
// delivered or delayed, until a round picks nothing. It counts the unacked messages last. Each
// round uses fsm.State.SweepMessages, so it sees a message even if its state changes meanwhile.
//
// The rounds end as soon as a matching message has to stay in the queue, because each further round
// would count that message again. The result then already says that the move is incomplete. If the
// leader changes directly after such a step, the next leader may count the step's messages twice.
//
// A move that does not remove what it picks, such as a dry run, makes rounds only until it finds a
// match. That is enough to avoid a false report that nothing matches.
type CatchUp struct {
	Stage     Stage `json:",omitempty"`
	HasPicked bool  `json:",omitempty"` // the current round has picked a message
	IsBlocked bool  `json:",omitempty"` // a matching message has to stay in the queue
	// SawUnacked says that a stage has skipped a matching unacked message. If no such message is
	// left to count at the end, it may have been requeued during the last round.
	SawUnacked bool `json:",omitempty"`
	// Counted is the number of messages that a consumer received between their pick and the step.
	// The step has counted them as left, so the last stage counts that many fewer.
	Counted int `json:",omitempty"`
	// DelayedBefore, if not 0, limits the delayed messages of the first walk to those with a lower
	// Delay.Delivery. Without it, a slow walk could pick the same message forever, because each
	// failed delivery puts the message at the end of the delayed list.
	DelayedBefore uint64 `json:",omitempty"`
	// WasByArrival says that the first walk was by arrival. The next queue needs the same order.
	WasByArrival bool `json:",omitempty"`
}

// Stage says which messages a move is looking at. The numbers are stored in the log.
type Stage uint8

// The stages of a move, in order.
const (
	StageFirst Stage = iota
	StageMissed
	StageUnacked
)

// catchesUp reports whether a move has all stages, instead of a single walk.
func (p *Picker) catchesUp(at *Position) bool {
	// A filter by state needs no rounds, because a walk finds every message that keeps its state.
	return at.MayCatchUp && !p.Filter.SelectsState()
}

// keepsMessages reports whether the picked messages stay in their queue, where a round would find
// them again.
func (p *Picker) keepsMessages() bool {
	return p.Rooms != nil || p.Way == command.WayNow || p.Way == command.WayTo && p.To == p.Queue.Name
}

// skipLaterDelays sets DelayedBefore, unless it is set already.
func (c *CatchUp) skipLaterDelays(s *fsm.State) {
	c.DelayedBefore = cmp.Or(c.DelayedBefore, s.NextDeliveryID())
}

// wasDelayedLater reports whether the first walk must skip a message because of DelayedBefore.
func (p *Position) wasDelayedLater(m *fsm.MessageView) bool {
	c := &p.CatchUp
	mayRepeat := c.Stage == StageFirst && !p.Message.ByArrival && c.DelayedBefore != 0
	return mayRepeat && m.Delayed && m.Delay.Delivery >= c.DelayedBefore
}

// scanStages advances found.Next through a queue. It returns after a stage that has picked
// messages. They stay in the queue until the step is applied, so a round would pick them again.
func (p *Picker) scanStages(ctx context.Context, queue fsm.ObjectName, scope *fsm.UndoScope, limit int, found *Picked) {
	at := &found.Next
	at.Order.Unverified = IDRange{}
	if at.CatchUp.Stage == StageMissed && at.CatchUp.IsBlocked {
		at.beginNextStage(p.keepsMessages())
	}
	for {
		stayedBefore := found.stayed()
		if exists := p.scan(ctx, queue, scope, limit, found); !exists {
			at.Message.Section = store.SectionNone // The queue was deleted with its messages.
			return
		}
		if !p.catchesUp(at) {
			return
		}
		at.CatchUp.HasPicked = at.CatchUp.HasPicked || found.Count > 0
		at.CatchUp.IsBlocked = at.CatchUp.IsBlocked || found.stayed() > stayedBefore
		if !at.Message.AtEnd() {
			return
		}
		at.beginNextStage(p.keepsMessages())
		if found.Count > 0 || at.Message.AtEnd() {
			return
		}
	}
}

// stayed returns a number that grows with each matching message that cannot be moved.
func (found *Picked) stayed() int {
	undo := &found.Next.Undo // Left does not include the copies that an edit has made.
	return found.Left + undo.Failed + undo.Unacked + undo.NoRoom
}

// beginNextStage moves the position to the start of the next stage, if there is one.
func (p *Position) beginNextStage(keepsMessages bool) {
	c := &p.CatchUp
	c.WasByArrival = p.isByArrival()
	hasMatched := c.HasPicked || c.Stage == StageFirst && c.IsBlocked
	if keepsMessages && hasMatched {
		p.Message = fsm.MessagePosition{ByArrival: c.WasByArrival, Position: store.Position{Section: store.SectionNone}}
		return
	}
	needsRound := c.Stage == StageFirst || c.HasPicked
	if c.Stage >= StageUnacked {
		needsRound, c.SawUnacked = c.SawUnacked, false
	}
	c.HasPicked = false
	switch {
	case needsRound && !c.IsBlocked:
		c.Stage = StageMissed
		p.Message = fsm.MessagePosition{Sweep: fsm.MessageSweep{SkipsFresh: true}}
	case c.Stage < StageUnacked:
		c.Stage = StageUnacked
		p.Message = fsm.MessagePosition{ByArrival: true, Position: store.Position{Section: store.SectionHeld}}
	}
}

// isByArrival reports whether the first walk through each queue is by arrival.
func (p *Position) isByArrival() bool {
	if p.CatchUp.Stage == StageFirst {
		return p.Message.ByArrival
	}
	return p.CatchUp.WasByArrival
}

// skipsUnacked reports whether the current stage must not count an unacked message.
func (p *Picker) skipsUnacked(m *fsm.MessageView, scope *fsm.UndoScope, nowMillis int64, c *CatchUp) bool {
	if c.Stage == StageFirst && p.keepsMessages() {
		return false // The move has no further stage if this one finds a match.
	}
	var probe Picked
	p.pick(m, scope, nowMillis, &probe)
	matches := probe.Left > 0
	if c.Stage < StageUnacked {
		c.SawUnacked = c.SawUnacked || matches
		return true
	}
	if matches && c.Counted > 0 {
		c.Counted--
		c.IsBlocked = true
		return true
	}
	return false
}

// noteUnmoved updates the CatchUp after a step that moved only some of the picked messages. One
// that has been delivered since its pick does not block the move, and a later round takes it if it
// is requeued. It then counts as both left and moved.
func (p *Picker) noteUnmoved(found *Picked) {
	c, queue, i := &found.Next.CatchUp, fsm.ObjectName{VHost: p.VHost, Name: found.Queue}, 0
	p.View(func(s *fsm.State) {
		(&command.MoveMessages{Places: found.Places}).EachPlace(func(at command.Place) {
			m, remains := s.MessageAt(queue, store.ID{Index: at.Index, Ordinal: at.Ordinal}, store.Entry(at.Near))
			switch {
			case !remains:
			case m.Held:
				c.Counted++
			case m.Acquired == found.deliveries[i]:
				c.IsBlocked = true // Its destination is probably full.
				c.skipLaterDelays(s)
			}
			i++
		})
	})
}

// wouldFallBehind reports whether a missed message must stay in its queue, because later messages
// of its ordered key may have been moved already. An undo restores the original order by itself.
func (p *Picker) wouldFallBehind(m *fsm.MessageView, at *Position) bool {
	joinsBack := p.Way == command.WayTo || p.Way == command.WayHome
	return at.CatchUp.Stage == StageMissed && joinsBack && p.orderKey(m) != 0
}
