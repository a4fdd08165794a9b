package broker

import (
	"context"
	"maps"
	"time"

	"github.com/triagemq/triagemq/broker/browse"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

// The leader executes long moves, which transfer more messages than fit into one log entry. It
// scans its own replica for the next matching messages and proposes a step that moves them. One
// goroutine serves all moves in round-robin order. Its only state outside the log is how far it has
// scanned since the last step, and the next leader scans that range again.

const (
	moveStepMax        = 500                    // messages per step
	moveScanTimeout    = 100 * time.Millisecond // scanning for one move before serving the next
	moveRetry          = 200 * time.Millisecond // delay after a step has failed
	moveStepsPerSecond = 10                     // if the move's rate limit is high enough
	moveIdleWait       = time.Hour              // a new move ends the wait early
)

// mover holds the leader's state for the next step of a long move.
type mover struct {
	browse.Picker
	plan  browse.Plan
	fault string // why the move cannot be executed

	position browse.Position // how far the scan has come
	skipped  int             // matching messages that cannot be moved
	proposed bool            // the step was proposed; its outcome is in the state
	due      time.Time       // when the step may run
	heldAt   moveRoute       // where an alarm holds back the move, or the zero value
	warned   bool            // this leader has logged that the move waits

	// reconciledSteps is the number of steps after which position knows more about their outcome
	// than the cursor in the state does.
	reconciledSteps uint64
}

type moveKey struct{ vhost, name string }

// moveLoop executes the steps of all long moves until the term ends.
func (l *leaderState) moveLoop(moveStarted <-chan struct{}) {
	movers := map[moveKey]*mover{}
	for l.ctx.Err() == nil {
		timer := time.NewTimer(l.stepMoves(movers))
		select {
		case <-timer.C:
		case <-moveStarted:
		case <-l.ctx.Done():
		}
		timer.Stop()
	}
}

// stepMoves advances every move that is due, and returns the time until the next one is due.
func (l *leaderState) stepMoves(movers map[moveKey]*mover) (wait time.Duration) {
	var running []fsm.MoveView
	l.node.replica.view(func(s *fsm.State) { running = s.RunningMoves() })
	isRunning := map[moveKey]bool{}
	wait = moveIdleWait
	for i := range running {
		m := &running[i]
		key := moveKey{m.VHost, m.Name}
		if l.waitingMoves[key] {
			continue
		}
		isRunning[key] = true
		mv := movers[key]
		if mv == nil || mv.proposed {
			mv = l.node.newMover(m, mv)
			movers[key] = mv
		}
		if time.Until(mv.due) <= 0 && !mv.waitsForUnlock() && !mv.isHeld() {
			l.stepMove(m, mv)
		}
		wait = min(wait, time.Until(mv.due))
	}
	maps.DeleteFunc(movers, func(key moveKey, _ *mover) bool { return !isRunning[key] })
	return wait
}

// waitsForUnlock reports whether the move's virtual host is locked. If so, it postpones the move.
func (mv *mover) waitsForUnlock() (locked bool) {
	mv.View(func(s *fsm.State) { locked = s.IsLocked(mv.VHost) })
	if locked {
		mv.due = time.Now().Add(moveRetry)
	}
	return locked
}

// newMover prepares a move's next step, starting at the position that the state records. It keeps
// the schedule of the previous step if this leader made one.
func (n *Node) newMover(m *fsm.MoveView, previous *mover) *mover {
	picker := browse.Picker{Source: n, Principal: m.Principal().Parsed(), Queue: m.Queue, Way: m.Way, To: m.To, Task: m.Task}
	mv := &mover{Picker: picker, due: time.Now()}
	if previous != nil {
		mv.due, mv.warned = previous.due, previous.warned
	}
	var err error
	if mv.plan, err = browse.DecodePlan(m.Plan); err == nil {
		mv.position, err = browse.DecodePosition(m.Next)
	}
	if err != nil {
		mv.fault = "the leader runs an older version that does not support this filter"
		n.logger.Error("cannot decode the plan of a move", "vhost", m.VHost, "move", m.Name, "error", err)
	}
	if previous != nil && previous.reconciledSteps == m.Steps && m.Steps > 0 {
		mv.position.Undo, mv.position.Order = previous.position.Undo, previous.position.Order
		mv.position.CatchUp = previous.position.CatchUp
	}
	if m.Steps == 0 {
		mv.position = mv.Start(mv.plan.Limit > 0)
	}
	mv.Filter = mv.plan.Filter
	return mv
}

// stepMove scans for a move's next messages. It proposes a step once it has found some or has
// reached the end.
func (l *leaderState) stepMove(m *fsm.MoveView, mv *mover) {
	step := command.StepMove{VHost: m.VHost, Name: m.Name, Step: m.Steps, Fault: mv.fault}
	limit := mv.stepLimit(m.Moved)
	var found browse.Picked
	if step.Last = limit == 0; !step.Last && step.Fault == "" {
		ctx, cancel := context.WithTimeout(l.ctx, moveScanTimeout)
		found = mv.Next(ctx, mv.position, limit)
		cancel()
		if l.holdStep(m, mv, &found) {
			return
		}
		mv.position, mv.skipped = found.Next, mv.skipped+found.Left
		if found.Count == 0 && !found.Next.AtEnd {
			return // the scan continues in the next round
		}
		step.Queue, step.Places, step.Last = found.Queue, found.Places, found.Next.AtEnd
		if m.Way == command.WayBack && found.Count > 0 {
			step.Last = false // One more step records what became of these messages.
		}
		mv.delayNextStep(found.Count)
	}
	step.Left, step.Next = uint32(mv.skipped), mv.position.Encode()
	ctx, cancel := context.WithTimeout(l.ctx, proposeTimeout)
	defer cancel()
	mv.proposed = true
	_, err := l.node.Operate(ctx, func(ref command.Ref) command.Command {
		step.Ref = ref
		return &step
	})
	if err != nil {
		l.node.logger.Debug("move step failed", "vhost", m.VHost, "move", m.Name, "error", err)
		mv.due = time.Now().Add(moveRetry)
	} else if found.Count > 0 {
		mv.reconcile(m, &found)
	}
}

// reconcile corrects the position after a step has been applied. before is the move as it was
// before the step. The next step puts the correction into the log.
func (mv *mover) reconcile(before *fsm.MoveView, found *browse.Picked) {
	var after fsm.MoveView
	mv.View(func(s *fsm.State) { after, _ = s.Move(before.VHost, before.Name) })
	if after.Steps == before.Steps+1 {
		mv.Reconcile(found, int(after.Moved-before.Moved))
		mv.position, mv.reconciledSteps = found.Next, after.Steps
	}
}

// stepLimit returns the number of messages that the next step may move.
func (mv *mover) stepLimit(moved uint64) int {
	most := uint64(moveStepMax)
	if rate := uint64(mv.plan.Rate); rate > 0 {
		most = min(most, max(rate/moveStepsPerSecond, 1))
	}
	if limit := mv.plan.Limit; limit > 0 {
		most = min(most, max(limit, moved)-moved)
	}
	return int(most)
}

// delayNextStep postpones the next step by the time that the rate limit allows for the given number
// of messages. It does not make up for time lost in a stall.
func (mv *mover) delayNextStep(messages int) {
	if mv.plan.Rate == 0 {
		return
	}
	if time.Since(mv.due) > time.Second {
		mv.due = time.Now()
	}
	mv.due = mv.due.Add(time.Duration(messages) * time.Second / time.Duration(mv.plan.Rate))
}
