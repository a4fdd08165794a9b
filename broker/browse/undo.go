package browse

import (
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/store"
)

// UndoTally counts what an undo has found so far. It is part of the Position, so it survives a
// change of leader, and a client that continues from a cursor gets the totals.
type UndoTally struct {
	Taken       int `json:"taken,omitempty"`        // messages that were moved back
	TakenFailed int `json:"taken_failed,omitempty"` // those of Taken that had failed again
	Failed      int `json:"failed,omitempty"`       // failed again, and stay where they are
	Unacked     int `json:"unacked,omitempty"`
	NoRoom      int `json:"no_room,omitempty"` // their original queue is full or missing
	MovedAgain  int `json:"moved_again,omitempty"`

	// Filtered is set if the filter excluded a message of the move, and Hidden if the user may not
	// read some queue. A message that was not found may then still be waiting.
	Filtered bool `json:"filtered,omitempty"`
	Hidden   bool `json:"hidden,omitempty"`
	// CopyGone is set if the original of an edit is still kept, but its copy has left its queue.
	CopyGone bool `json:"copy_gone,omitempty"`
}

// pickForUndo reports whether an undo takes a message, and the queue to which it returns. If not,
// it counts the reason in found.
func (p *Picker) pickForUndo(m *fsm.MessageView, scope *fsm.UndoScope, nowMillis int64, found *Picked) (to string, take bool) {
	foreign := scope.OwnOnly && !scope.Owns(m.Properties)
	if foreign && !scope.Readable {
		return "", false // Together with a filter, a count would reveal the message's content.
	}
	status, tally := scope.Inspect(m, p.Filter.Moved), &found.Next.Undo
	if status.Obstacle == fsm.UndoUnrelated {
		return "", false
	}
	others := p.Filter
	others.Moved = ""
	if !others.Matches(m, nowMillis) {
		tally.Filtered = true
		return "", false
	}
	switch {
	case foreign:
		tally.Filtered = true
	case status.Obstacle == fsm.UndoMovedAgain:
		if found.Next.CatchUp.Stage != StageMissed { // The first walk has counted it.
			tally.MovedAgain++
		}
		return "", false
	case status.Obstacle == fsm.UndoCopyGone:
		tally.CopyGone = true // The copy is counted where it is, if it still exists.
	case status.Obstacle == 0 && p.takeRoom(m, status.Queue, &found.Next):
		tally.take(status.Failed, 1)
		found.failed = append(found.failed, status.Failed)
		return status.Queue, true
	default:
		tally.leave(status)
	}
	if status.Queue != "" { // An edited copy is not counted beside its original.
		found.Left++
	}
	return "", false
}

func (t *UndoTally) take(failed bool, n int) {
	if t.Taken += n; failed {
		t.TakenFailed += n
	}
}

// leave counts a message that the undo does not move.
func (t *UndoTally) leave(status fsm.UndoStatus) {
	switch {
	case status.Obstacle == fsm.UndoUnacked:
		t.Unacked++
	case status.Failed:
		t.Failed++
	default:
		t.NoRoom++
	}
}

// Reconcile updates found.Next after this node has applied the step, which moved the given number
// of messages.
func (p *Picker) Reconcile(found *Picked, moved int) {
	if moved >= found.Count {
		found.Next.Order.Unverified = IDRange{}
		return
	}
	p.noteUnmoved(found)
	if p.Way == command.WayBack {
		p.correctTally(found, moved)
	}
}

// correctTally corrects the tally of an undo after a step that moved only some of the picked
// messages. A consumer may have taken the others since they were picked, or their original queue
// was full.
func (p *Picker) correctTally(found *Picked, moved int) {
	tally, queue := &found.Next.Undo, fsm.ObjectName{VHost: p.VHost, Name: found.Queue}
	taken, i := tally.Taken-found.Count+moved, 0
	p.View(func(s *fsm.State) {
		scope := s.UndoScope(p.Principal, found.Queue)
		(&command.MoveMessages{Places: found.Places}).EachPlace(func(at command.Place) {
			if m, remains := s.MessageAt(queue, store.ID{Index: at.Index, Ordinal: at.Ordinal}, store.Entry(at.Near)); remains {
				tally.take(found.failed[i], -1)
				if status := scope.Inspect(&m, p.Filter.Moved); status.Obstacle == fsm.UndoCopyGone {
					tally.CopyGone = true
				} else {
					tally.leave(status)
				}
			}
			i++
		})
	})
	// A message that is gone without having been moved was consumed.
	tally.Taken, tally.TakenFailed = taken, min(tally.TakenFailed, taken)
}
