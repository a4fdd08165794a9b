package browse

import (
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/store"
)

// CatchUp is the progress of a move through the stages of one queue. It is part of the Position,
// so it survives a change of leader.
//
// A walk misses a message that becomes due or is requeued in a part of the queue that it has
// finished. After its first walk, a move therefore looks again at the messages that have been
// delivered or delayed, until such a round picks nothing. It counts the unacked messages last.
//
// A move does not catch up once it has met a message that it cannot move. It could not tell that
// message from one that it has missed, and would count it again. Its result then already says that
// it is incomplete.
type CatchUp struct {
	Stage     Stage `json:",omitempty"`
	HasPicked bool  `json:",omitempty"` // in the current round
	HasLeft   bool  `json:",omitempty"`
	// ByArrival is the order of the first walk, which the move needs again for its next queue.
	ByArrival bool `json:",omitempty"`
}

// Stage says which messages a move is looking at. The numbers are stored in the log.
type Stage uint8

// The stages of a move, in order.
const (
	StageFirst Stage = iota
	StageMissed
	StageUnacked
)

// catchesUp reports whether a move has all stages, instead of a single walk. A dry run and the end
// of a delay leave the picked messages in their queue, and would find them again. A filter by state
// needs no second look, because the first walk finds every message that keeps its state.
func (p *Picker) catchesUp() bool {
	return p.Rooms == nil && p.Way != command.WayNow && !p.Filter.SelectsState()
}

// isByArrival returns the order of the first walk through each queue.
func (p *Position) isByArrival() bool {
	if p.CatchUp.Stage == StageFirst {
		return p.Message.ByArrival
	}
	return p.CatchUp.ByArrival
}

// hasLeft reports whether the move has counted a message that stays in its queue.
func (p *Position) hasLeft() bool {
	undo := &p.Undo
	return p.CatchUp.HasLeft || undo.Failed+undo.NoRoom+undo.MovedAgain > 0
}

// beginStage starts another round if the last one may have missed a message, and otherwise the
// count of the unacked messages.
func (p *Position) beginStage() {
	needsRound := (p.CatchUp.Stage == StageFirst || p.CatchUp.HasPicked) && !p.hasLeft()
	p.CatchUp.ByArrival, p.CatchUp.HasPicked = p.isByArrival(), false
	if needsRound {
		p.CatchUp.Stage = StageMissed
		p.Message = fsm.MessagePosition{ByArrival: true, SkipsFresh: true}
		return
	}
	p.CatchUp.Stage = StageUnacked
	p.Message = fsm.MessagePosition{ByArrival: true, Position: store.Position{Section: store.SectionHeld}}
}

// wasAnyRefused reports whether a step has left a message behind, usually because its destination
// was full. That does not include a message that a consumer received just after it was picked. The
// move has counted such a message as left, but takes it in a later round if it is requeued.
func (p *Picker) wasAnyRefused(found *Picked) (refused bool) {
	queue, i := fsm.ObjectName{VHost: p.VHost, Name: found.Queue}, 0
	p.View(func(s *fsm.State) {
		(&command.MoveMessages{Places: found.Places}).EachPlace(func(at command.Place) {
			m, remains := s.MessageAt(queue, store.ID{Index: at.Index, Ordinal: at.Ordinal}, store.Entry(at.Near))
			if remains && !m.Held && m.Acquired == found.deliveries[i] {
				refused = true
			}
			i++
		})
	})
	return refused
}

// wouldFallBehind reports whether a missed message must stay in its queue, because later messages
// of its ordered key may have been moved already. An undo restores the original order by itself.
func (p *Picker) wouldFallBehind(m *fsm.MessageView, at *Position) bool {
	joinsBack := p.Way == command.WayTo || p.Way == command.WayHome
	return at.CatchUp.Stage == StageMissed && joinsBack && p.orderKey(m) != 0
}
