package http

import (
	"slices"

	"github.com/triagemq/triagemq/broker/browse"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// An undo finds the messages of a move that are still in some queue, and counts what has happened
// to them. The others are gone. Their number is the difference to the record of the move, so it is
// known only for background moves and edits, and only once the undo has searched everything.

// undoOutcome returns the outcome of an undo that has come as far as position. earlier holds the
// moves that were started before the undo and that the user may see, newest first.
func undoOutcome(position *browse.Position, undoes string, earlier []fsm.MoveView) schema.UndoOutcome {
	t := &position.Undo
	o := schema.UndoOutcome{
		Returned: t.Taken - t.TakenFailed, FailedAgain: t.Failed + t.TakenFailed,
		Unacked: t.Unacked, NoRoom: t.NoRoom, MovedAgain: t.MovedAgain, AllQueues: !t.Hidden,
	}
	i := slices.IndexFunc(earlier, func(m fsm.MoveView) bool { return m.Name == undoes })
	if i >= 0 && isUndoable(&earlier[i]) && position.AtEnd && !t.Filtered {
		before := 0
		for _, m := range earlier[:i] {
			if m.Undoes == undoes {
				before += int(m.Moved)
			}
		}
		// A dead letter that was routed to several queues is found more than once.
		gone := max(int(earlier[i].Moved)-before-t.Taken-t.Failed-t.Unacked-t.NoRoom-t.MovedAgain, 0)
		o.Processed, o.Expired, o.Undone = &gone, new(0), &before
		if way := earlier[i].Way; way == command.WayTrash || way == command.WayEdited && !t.CopyGone {
			o.Processed, o.Expired = new(0), &gone
		}
	}
	return o
}

// isUndoable reports whether a move has ended and is of a kind that an undo can reverse.
func isUndoable(m *fsm.MoveView) bool {
	return m.State != fsm.MoveRunning && slices.Contains([]command.Way{command.WayTo, command.WayHome, command.WayTrash, command.WayEdited}, m.Way)
}

// recordedOutcome returns the outcome of a background undo, or nil if the cluster has not recorded
// it. That is the case before the first step, and below feature level 4.
func recordedOutcome(m *fsm.MoveView, earlier []fsm.MoveView) *schema.UndoOutcome {
	position, err := browse.DecodePosition(m.Next)
	t := &position.Undo
	if err != nil || len(m.Next) == 0 || t.Taken < int(m.Moved) { // An older leader keeps no tally.
		return nil
	}
	// The tally of a step is corrected by the next one, which a canceled move does not have.
	position.AtEnd = position.AtEnd && m.State == fsm.MoveDone
	t.Taken, t.TakenFailed = int(m.Moved), min(t.TakenFailed, int(m.Moved))
	return new(undoOutcome(&position, m.Undoes, earlier))
}
