package broker

import (
	"errors"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

// In repair mode, the cluster does nothing by itself, so that an operator can remove whatever makes
// a log entry fail. Config.RepairMode decides only what this node proposes as the leader. Whether
// timers run is part of the replicated state (fsm.State.TimerPause), so the replicas agree even if
// only some nodes are in the mode.

// ErrRepairMode is why a node in repair mode is not ready and serves no clients.
var ErrRepairMode = errors.New("this node is in repair mode and serves no clients; " +
	"after the repair, restart all nodes without --repair-mode")

var errTimersPaused = errors.New("the cluster's timers are paused until it has a leader that runs without --repair-mode")

// checkRepairMode returns an error if this node is in repair mode, or if the timers are paused.
func (n *Node) checkRepairMode() error {
	if n.cfg.RepairMode {
		return ErrRepairMode
	}
	if _, paused := n.timerPause(); paused {
		return errTimersPaused
	}
	return nil
}

func (n *Node) timerPause() (origin command.Origin, paused bool) {
	n.replica.view(func(s *fsm.State) { origin, paused = s.TimerPause() })
	return origin, paused
}

// enterRepairMode makes the term begin by pausing the timers, and leaves out the tasks that an
// operator does not need. Long moves are needed to delete or purge messages. A move that is already
// running may be the cause of the failure, so it waits.
func (l *leaderState) enterRepairMode() {
	if origin, paused := l.node.timerPause(); !paused && l.node.level.Load() >= feature.SkipsPauseTimers {
		l.firstItems = command.AppendOriginOpen(nil, origin)
	}
	l.tasks = []leaderTask{
		{loop: l.exitCheckLoop, wakeIf: never, woken: make(chan struct{}, 1)},
		{loop: l.moveLoop, wakeIf: hasIncreased((*fsm.State).MovesRunning), woken: make(chan struct{}, 1)},
	}
	l.waitingMoves = map[moveKey]bool{}
	l.node.replica.view(func(s *fsm.State) {
		for _, m := range s.RunningMoves() {
			l.waitingMoves[moveKey{m.VHost, m.Name}] = true
		}
	})
}

// resumeTimers ends a pause of the timers, which a skipped entry or a leader in repair mode began.
// The timers that have become due meanwhile then run in order, as they do after an outage.
func (l *leaderState) resumeTimers() {
	if origin, paused := l.node.timerPause(); paused {
		l.node.logger.Info("resuming the timers, which were paused for a repair")
		l.propose(command.AppendOriginDown(nil, origin), "resume timers")
	}
}
