package fsm

import (
	"bytes"

	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
)

// UndoObstacle is the reason why an undo leaves a message where it is.
type UndoObstacle uint8

// These are the obstacles to an undo. The zero value means that there is none.
const (
	UndoUnrelated  UndoObstacle = iota + 1 // the move did not touch the message
	UndoUnacked                            // a consumer has the message or its edited copy
	UndoFailed                             // it failed again, and there is nothing to reverse
	UndoMovedAgain                         // a later move has moved it
	UndoNoQueue                            // the queue that it came from no longer exists
	UndoCopyGone                           // its edited copy has left the queue that it was sent to
)

// UndoStatus describes what has happened to a message since a move.
type UndoStatus struct {
	Obstacle UndoObstacle
	Failed   bool   // the message or its edited copy has failed since the move
	Queue    string // the queue that the move took it from
}

// Inspect returns the status of a message for the undo of the named move. Call it only while the
// view is valid. An edit has two messages. The original reports on the copy while that is in its
// queue, and the copy reports on itself once it has left.
func (u *UndoScope) Inspect(m *MessageView, name string) UndoStatus {
	moves, _ := content.Find(m.headers(), headerMoved)
	if !bytes.Contains(m.Properties, []byte(name)) {
		return UndoStatus{Obstacle: UndoUnrelated} // Decoding a million unrelated notes is slow.
	}
	notes, _ := moves.Decode().(content.Array)
	for i, value := range notes {
		note, _ := value.(content.Table)
		isCopy := textField(note, noteEdit) == name
		switch {
		case !isCopy && textField(note, "name") != name:
		case i > 0:
			return UndoStatus{Obstacle: UndoMovedAgain}
		case !isCopy:
			return u.inspectMoved(m, note)
		case len(m.deathsSince(note)) > 0:
			return UndoStatus{Obstacle: UndoFailed, Failed: true}
		}
	}
	return UndoStatus{Obstacle: UndoUnrelated}
}

// inspectMoved returns the status of a message whose latest move has the given note.
func (u *UndoScope) inspectMoved(m *MessageView, note content.Table) UndoStatus {
	status, info := UndoStatus{Queue: textField(note, "queue")}, m.Info
	value, _ := note.Get("copy")
	if edited, ok := value.(content.Table); ok {
		if info, ok = u.copyInfo(m, copyLocationOf(edited), textField(note, "name")); !ok {
			status.Obstacle = UndoCopyGone
			return status
		}
	}
	deaths := m.deathsSince(note)
	isBack := len(deaths) > 0 && m.Queue == status.Queue
	status.Failed = info.Failures > 0 || isBack || hasFailure(deaths)
	_, changedHeaders := note.Get(noteReplaced)
	switch {
	case info.Held:
		status.Obstacle = UndoUnacked
	case isBack && !changedHeaders:
		status.Obstacle = UndoFailed
	case m.vhost.moveSource(status.Queue) == nil:
		status.Obstacle = UndoNoQueue
	}
	return status
}

// copyInfo finds the copy that the named edit has made, if the user may read its queue.
func (u *UndoScope) copyInfo(m *MessageView, at copyLocation, name string) (info store.Info, ok bool) {
	q, r := u.by.accessQueue(read, at.queue)
	if r != nil {
		return info, false
	}
	for _, gen := range q.generations {
		if gen.draining {
			continue
		}
		if e := gen.messages.Find([]store.Sought{{ID: at.id}})[0]; e != 0 {
			info = m.state.store.Info(e)
			return info, !isCopyOfAnotherEdit(m.state.store.Unchecked(info.Message).Properties, name)
		}
	}
	return info, false
}

// deathsSince returns the entries of x-death that were added or incremented since the move that has
// the given note.
func (m *MessageView) deathsSince(note content.Table) content.Array {
	if !m.DeadLetter {
		return nil
	}
	value, _ := content.Find(m.headers(), headerDeath)
	deaths, _ := value.Decode().(content.Array)
	_, replayed := note.Get("headers")
	if !replayed && m.level < feature.Level4 {
		return nil // The note does not say how many entries the message already had.
	}
	since := countDeaths(deaths) - integerField(note, "deaths")
	return deaths[:max(min(since, int64(len(deaths))), 0)]
}

// hasFailure reports whether a consumer's failure caused any of these entries of x-death.
func hasFailure(deaths content.Array) bool {
	for _, value := range deaths {
		if death, _ := value.(content.Table); isFailure(textField(death, "reason")) {
			return true
		}
	}
	return false
}

// LastMove returns the name of the last move of a message, which an undo takes, or "".
func (m *MessageView) LastMove() string {
	moves, _ := content.Find(m.headers(), headerMoved)
	note, _ := moves.FirstTable()
	return findText(note, "name")
}
