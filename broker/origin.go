package broker

import (
	"context"
	"fmt"
	"time"

	"github.com/triagemq/triagemq/broker/internal/notify"
	"github.com/triagemq/triagemq/fsm/command"
)

// phase is the lifecycle state of this process as an origin, which is a source of commands for the
// log. Each incarnation of an origin is called a boot. The log items OriginOpen and OriginDown
// begin and end a boot, and its client sessions end with it.
//
//	            NextBoot              OriginOpened
//	starting ------------> pending ------------------> live
//	                        |   ^                       |
//	     restore, or a boot |   | NextBoot              | OriginClosed, restore,
//	       that cannot open v   |                       | loss of quorum
//	                        closed <--------------------+
//
//	live      --Stop--> stopping --OriginClosed, restore, timeout--> stopped
//	any other --Stop--> stopped
//
// Clients are accepted in phaseLive, and sessions exist in phaseLive and phaseStopping. From
// phaseClosed on, effects for the old boot are ignored. Changing the phase requires applyMu, but
// reading it does not.
type phase int32

const (
	phaseStarting phase = iota // no boot number yet
	phasePending               // OriginOpen has not been applied yet
	phaseLive
	phaseClosed   // the boot has ended, and the next one is about to begin
	phaseStopping // draining the window, transferring leadership, closing the origin
	phaseStopped  // no boot follows
)

// These are the reasons that clients receive when the node closes their connections.
const (
	textForced   = "broker forced connection closure: "
	textCutOff   = textForced + "this node was cut off from the cluster"
	textRestored = textForced + "this node fell behind and was restored from a snapshot"
	textNoQuorum = textForced + "this node cannot reach a majority of the cluster"
	textShutdown = "broker forced connection closure with reason 'shutdown'"
)

func (n *Node) phase() phase { return phase(n.currentPhase.Load()) }

// setPhase changes the phase and the gates that depend on it. It is called with applyMu held.
func (n *Node) setPhase(p phase) {
	n.currentPhase.Store(int32(p))
	n.live.Set(p == phaseLive)
	n.updateAccepting()
	if p != phaseLive {
		n.receiver.polls.wakeAll()
	}
}

const (
	bootBackoffStep = 100 * time.Millisecond // between boots that never became live
	bootBackoffMax  = 5 * time.Second
)

// originLoop begins a new boot whenever the previous one has ended, until the node stops. It also
// runs the watchdog and notifies handlers when the alarms change.
func (n *Node) originLoop(ctx context.Context) error {
	ticks := time.NewTicker(watchdogInterval)
	defer ticks.Stop()
	defer n.watchdog.probes.Wait()
	defer n.pipeline.CloseStaleStream()
	var pause time.Duration
	for {
		_, leaderChanged := n.log.Leadership()
		n.updateFence()
		n.pipeline.CloseStaleStream()
		switch n.phase() {
		case phaseStarting, phaseClosed:
			if !n.waitBeforeBoot(ctx, pause) {
				return nil
			}
			pause = min(pause+bootBackoffStep, bootBackoffMax)
			if err := n.nextBoot(); err != nil {
				n.cfg.Fatal(err)
				return err
			}
		case phaseLive:
			pause = 0
		case phaseStopped:
			return nil
		}
		n.updateCutOff(n.watchdog.now())
		select {
		case <-ctx.Done():
			return nil
		case <-n.bootEnded:
		case <-leaderChanged: // accept clients again without waiting for the next tick
		case <-n.alarms.ReasonChanged():
			n.notifyAllBlocked()
		case <-ticks.C:
			n.checkQuorum(ctx)
		}
	}
}

func (n *Node) waitBeforeBoot(ctx context.Context, pause time.Duration) bool {
	if pause == 0 {
		return ctx.Err() == nil
	}
	t := time.NewTimer(pause)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// nextBoot allocates a boot number and has the pipeline send its OriginOpen.
func (n *Node) nextBoot() error {
	boot, err := n.log.NextBoot()
	if err != nil {
		return fmt.Errorf("cannot assign a boot number: %w", err)
	}
	o := command.Origin{Node: n.self, Boot: boot}
	n.applyMu.Lock()
	defer n.applyMu.Unlock()
	if p := n.phase(); p != phaseStarting && p != phaseClosed {
		return nil // Stop was called in the meantime
	}
	n.lastConn = 0
	n.replica.setLocal(o)
	n.watchdog.sawQuorum()
	n.setPhase(phasePending)
	n.pipeline.BeginBoot(o)
	n.logger.Info("registering this node with the cluster", "boot", boot)
	return nil
}

// originOpened makes the boot live when its OriginOpen is applied.
func (n *Node) originOpened() {
	if n.phase() != phasePending {
		return
	}
	n.watchdog.sawQuorum()
	n.epoch.served.Store(true)
	n.pipeline.OriginOpened()
	n.cutOff.Set(false) // a quorum has just committed the item
	n.setPhase(phaseLive)
	n.monitor.SampleSoon() // The leader waits for a sample that was taken after catching up.
	n.logger.Info("registered this node with the cluster", "boot", n.pipeline.Origin().Boot)
}

// closeBoot ends the current boot. It ends all sessions, discards the unapplied batches, and
// changes to the given phase, which is phaseClosed or phaseStopped. A stopping node always changes
// to phaseStopped.
func (n *Node) closeBoot(to phase, text string) {
	n.applyMu.Lock()
	defer n.applyMu.Unlock()
	n.closeBootLocked(to, text)
}

func (n *Node) closeBootLocked(to phase, text string) {
	switch n.phase() {
	case phaseStopped:
		return
	case phaseStopping:
		to, text = phaseStopped, textShutdown
	}
	if len(n.sessions) > 0 || n.phase() == phaseLive {
		n.logger.Warn("closing all client connections on this node", "reason", text, "sessions", len(n.sessions))
	}
	n.setPhase(to)
	n.pipeline.EndBoot()
	n.endSessions(text)
	n.operatorCalls.failAll()
	n.signalIfStopped(to)
	notify.Signal(n.bootEnded)
}

func (n *Node) signalIfStopped(to phase) {
	if to == phaseStopped {
		n.stoppedOnce.Do(func() { close(n.stopped) })
	}
}
