package broker

import (
	"time"

	"github.com/triagemq/triagemq/broker/browse"
	"github.com/triagemq/triagemq/fsm"
)

// A move writes new headers for each message, so moving a large backlog can exhaust a node that is
// already short of memory or disk space. Stopping all moves during an alarm would be a trap too,
// because replaying a backlog to its consumers may be the way to clear the alarm. During an alarm,
// the leader therefore moves messages only as fast as their destinations are drained. Deletions
// never wait.

// moveAlarmRetry is how often a move that an alarm holds back checks whether it can continue.
const moveAlarmRetry = 100 * time.Millisecond

// moveRoute names the source and one destination of a step.
type moveRoute struct{ from, to string }

// holdStep reports whether an alarm holds back the step for the messages in found. The step is
// then discarded, and selected again later.
func (l *leaderState) holdStep(m *fsm.MoveView, mv *mover, found *browse.Picked) bool {
	if !mv.SendsToQueues() {
		return false
	}
	for to := range found.To {
		mv.heldAt = moveRoute{found.Queue, to}
		if !mv.isHeld() {
			continue
		}
		if !mv.warned {
			mv.warned = true
			l.node.logger.Warn("a move is waiting for consumers because an alarm is active",
				"vhost", m.VHost, "move", m.Name, "destination", to)
		}
		return true
	}
	return false
}

// isHeld reports whether the route at which the move was held still has to wait. If so, it
// postpones the move.
func (mv *mover) isHeld() (held bool) {
	if mv.heldAt == (moveRoute{}) {
		return false
	}
	mv.View(func(s *fsm.State) { held = s.MoveWaitsForAlarm(mv.VHost, mv.heldAt.from, mv.heldAt.to) })
	if held {
		mv.due = time.Now().Add(moveAlarmRetry)
	} else {
		mv.heldAt = moveRoute{}
	}
	return held
}
