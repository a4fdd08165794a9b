package broker

import (
	"math"
	"time"

	"github.com/triagemq/triagemq/broker/internal/notify"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

const (
	// tickRetry is how long a Tick may stay unapplied before it is proposed again. A Tick is the
	// log item that makes the state machine run its due timers.
	tickRetry   = time.Second
	tickWaitMax = time.Hour // longest sleep; checking the deadlines is cheap
)

// tickIfDue proposes a Tick if the state's earliest deadline has passed, and returns how long to
// sleep. The next Tick follows only if work remains after an entry has been applied, or after
// tickRetry. An entry therefore contains at most one Tick, and an idle cluster writes none.
func (l *leaderState) tickIfDue() time.Duration {
	if l.node.cfg.RepairMode {
		return tickWaitMax
	}
	l.resumeTimers()
	l.armedMillis.Store(math.MaxInt64) // an apply before the next Store must wake the leader
	var deadline int64
	var due bool
	l.node.replica.view(func(s *fsm.State) { deadline, due = s.NextDeadline() })
	if !due {
		return tickWaitMax
	}
	if wait := deadline - l.clock.NowMillis(); wait > 0 {
		l.armedMillis.Store(deadline)
		return min(tickWaitMax, time.Duration(wait)*time.Millisecond)
	}
	l.propose(command.AppendTick(nil), "tick")
	return tickRetry
}

// entryApplied is called after each entry while this node is the leader. It wakes the main
// goroutine if there is a deadline before the armed one, or if a Tick has left work to do.
func (l *leaderState) entryApplied(deadlineMillis int64, due bool) {
	if due && deadlineMillis < l.armedMillis.Load() {
		notify.Signal(l.wake)
	}
}
