package broker

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

// dispatcher is the Node in its role as the fsm.Sink. It routes the effects of each applied entry
// to the pipeline and to this node's sessions. An effect is an output of the state machine, such as
// a confirm, a delivery or a reply.
type dispatcher Node

// errDiverged makes the node exit because its state differs from that of the majority. A node that
// replays its log differently than before gets it too, and then so may every other node. It must
// therefore not advise an empty data directory.
var errDiverged = errors.New("this node's state differs from the state that the majority had at that index; " +
	"keep its data directory, and start it with the version and the skipped entries with which the cluster last ran. " +
	"If it exits again, see docs/operations/repair.md#a-node-differs-from-the-majority")

// Emit implements fsm.Sink. It runs inside Apply, with applyMu and replica.mu held.
func (d *dispatcher) Emit(e *fsm.Effect) {
	n := (*Node)(d)
	switch e.Kind {
	case fsm.Outvoted:
		n.cfg.Fatal(fmt.Errorf("consistency check failed at log index %d: %w", e.MarkIndex, errDiverged))
		return
	case fsm.Undecided:
		n.logger.Error("the replicas have diverged and no state has a majority; publishers are blocked", "mark_index", e.MarkIndex)
		n.alarms.SetUndecided(e.MarkIndex)
		return
	}
	switch n.phase() {
	case phasePending, phaseLive, phaseStopping:
	default:
		// This node has abandoned its boot (its current incarnation), although the log has not
		// closed that boot yet.
		return
	}
	switch e.Kind {
	case fsm.OriginOpened:
		n.originOpened()
	case fsm.OriginClosed:
		text := n.originClosedText()
		if e.Text != "" {
			text = textForced + e.Text
		}
		n.closeBootLocked(phaseClosed, text)
	case fsm.BatchApplied:
		n.watchdog.sawQuorum()
		n.pipeline.BatchApplied(e.Seq)
	case fsm.BatchBegun:
		n.watchdog.sawQuorum()
		n.pipeline.BatchBegun(e.Seq, int(e.Count))
	case fsm.BatchGap:
		n.stats.counters.gaps.Add(1)
		n.pipeline.BatchGap(e.Seq)
	default:
		n.dispatch(e)
	}
}

// dispatch passes an effect to the Handler of its session, or to the operator call that is waiting
// for it.
//
// This is where a publisher confirm (fsm.Published) and a delivery (fsm.Delivered) leave the
// broker. The Handler encodes them, and writes them to the client after flushSessions.
func (n *Node) dispatch(e *fsm.Effect) {
	if e.Ref.Conn == 0 {
		n.operatorCalls.complete(e)
		return
	}
	n.stats.counters.count(e)
	s := n.lastSession
	if s == nil || s.conn != e.Ref.Conn {
		if s = n.sessions[e.Ref.Conn]; s == nil {
			return
		}
		n.lastSession = s
	}
	if !s.isOpen {
		n.finishOpen(s, e)
		return
	}
	if !s.muted.Load() {
		if len(e.Body) > 0 { // The handler copies it.
			n.applying.Extend(len(e.Body))
		}
		s.handler.Effect(e)
		if !s.needsFlush {
			s.needsFlush = true
			n.unflushed = append(n.unflushed, s)
		}
	}
	if e.Kind == fsm.SessionFailed || e.Kind == fsm.Replied && e.Command == command.KindCloseSession {
		n.removeSession(s, e)
	}
}

// finishOpen handles a session's first effect, which reports whether the state machine accepted the
// session.
func (n *Node) finishOpen(s *Session, e *fsm.Effect) {
	if e.Kind == fsm.Replied && e.Code == fsm.OK {
		s.isOpen = true
		n.notifyBlocked(s, n.alarms.Reason())
		s.opened <- nil
		return
	}
	n.removeSession(s, e)
	s.opened <- &Refusal{Code: e.Code, Text: e.Text}
}

// removeSession removes an ended session from the session table and closes its lane, which is its
// command queue in the pipeline. last is the effect that ended it, or nil if the boot has ended.
func (n *Node) removeSession(s *Session, last *fsm.Effect) {
	if s.ended {
		return
	}
	s.ended = true
	delete(n.sessions, s.conn)
	if s.traffic != nil {
		n.stats.tallies.add(s.vhostSerial, s.traffic.tally())
	}
	if n.lastSession == s {
		n.lastSession = nil
	}
	if s.shared != nil {
		s.shared.finish(last)
	}
	n.pipeline.CloseLane(&s.lane)
	close(s.done)
}

// endSessions ends all sessions locally, without going through the log.
func (n *Node) endSessions(text string) {
	for _, s := range n.sessions {
		if !s.isOpen {
			s.opened <- ErrNotAccepting
		} else if !s.muted.Load() {
			s.handler.End(fsm.Forced, text)
		}
		s.needsFlush = false
		n.removeSession(s, nil)
	}
	clear(n.unflushed)
	n.unflushed = n.unflushed[:0]
}

// flushSessions calls Handler.Flush for each session that received effects from the current entry.
func (n *Node) flushSessions() {
	for i, s := range n.unflushed {
		if s.needsFlush {
			s.needsFlush = false
			s.handler.Flush()
		}
		n.unflushed[i] = nil
	}
	n.unflushed = n.unflushed[:0]
}

// notifyAllBlocked informs all handlers whether publishers are blocked.
func (n *Node) notifyAllBlocked() {
	n.applyMu.Lock()
	defer n.applyMu.Unlock()
	reason := n.alarms.Reason()
	for _, s := range n.sessions {
		if s.isOpen {
			n.notifyBlocked(s, reason)
		}
	}
}

// notifyBlocked calls a session's Handler.Blocked if the reason has changed. An alarm takes
// precedence over the publish rate.
func (n *Node) notifyBlocked(s *Session, alarmReason string) {
	reason := cmp.Or(alarmReason, s.throttle.blockedReason)
	if s.blockedReason != reason && !s.muted.Load() {
		s.blockedReason = reason
		s.handler.Blocked(reason)
	}
}
