package broker

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/triagemq/triagemq/broker/findings/health"
	"github.com/triagemq/triagemq/broker/internal/clock"
	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

// requestSetClock asks the leader to set the virtual clock. It is answered with a setClockReply as
// JSON.
const requestSetClock = "set clock"

// setClockReply says why the leader has not set the clock. It is empty if the leader has.
type setClockReply struct {
	Refused string `json:"refused,omitempty"`
	NotNow  string `json:"not_now,omitempty"`
}

// ClockStatus compares the cluster's clock with the wall clocks.
type ClockStatus = health.ClockStatus

// clockStatus returns the zero value if this node has no reading of the virtual clock.
func (n *Node) clockStatus() (status ClockStatus) {
	if !n.isAttached() {
		return status
	}
	reading := n.clockReading()
	if reading.Term == 0 {
		return status
	}
	status.AheadMillis = reading.Millis - n.medianWallMillis()
	n.replica.view(func(s *fsm.State) {
		status.StreamsAhead = s.StreamsAhead(reading.Millis)
		if s.AreJobsPaused() {
			status.PausedMillis = max(s.Clock().PausedUntilMillis-reading.Millis, 0)
		}
	})
	return status
}

// SetClock sets the cluster's clock to the median of the voters' wall clocks, and ends a pause of
// the timers. It can be called on any node.
func (n *Node) SetClock(ctx context.Context) error {
	if !n.isAttached() {
		return fmt.Errorf("%w: %w", replicated.ErrNotNow, ErrStarting)
	}
	var reply setClockReply
	var err error
	switch leadership, _ := n.log.Leadership(); {
	case leadership.Node == "":
		reply.NotNow = "there is no leader"
	case leadership.Self:
		reply, err = n.setClockAsLeader(ctx)
	case n.FeatureLevel() < feature.ClockSteps: // The leader may not know the request.
		reply.Refused = feature.NotYet("setting the cluster's clock", feature.ClockSteps, n.FeatureLevel())
	default:
		var answer []byte
		if answer, err = n.log.Call(ctx, leadership.Node, []byte(requestSetClock)); err == nil {
			err = json.Unmarshal(answer, &reply)
		}
	}
	switch {
	case reply.Refused != "":
		return fmt.Errorf("%w: %s", replicated.ErrRefused, reply.Refused)
	case reply.NotNow != "":
		return fmt.Errorf("%w: %s", replicated.ErrNotNow, reply.NotNow)
	}
	return err
}

func (n *Node) answerSetClock(ctx context.Context) ([]byte, error) {
	reply, err := n.setClockAsLeader(ctx)
	if err != nil {
		return nil, err
	}
	return json.Marshal(reply)
}

// setClockAsLeader takes the step, and waits until this node has applied it.
func (n *Node) setClockAsLeader(ctx context.Context) (setClockReply, error) {
	l := n.leader.Load()
	if l == nil {
		return setClockReply{NotNow: "the leader has changed"}, nil
	}
	if level := n.FeatureLevel(); level < feature.ClockSteps {
		return setClockReply{Refused: feature.NotYet("setting the cluster's clock", feature.ClockSteps, level)}, nil
	}
	voters := n.voters()
	n.fetchClocks(ctx, voters)
	wallMillis, ok := clock.Agreed(n.voterWallMillis(voters), len(voters))
	if !ok {
		return setClockReply{Refused: "no majority of the voters agrees on the time. Correct their clocks first"}, nil
	}
	nowMillis, kind := l.clock.NowMillis(), command.StepForward
	switch {
	case !clock.IsFarOff(nowMillis, []int64{wallMillis}):
		wallMillis = nowMillis // Slewing corrects the rest. The step only ends a pause.
	case wallMillis < nowMillis:
		kind = command.StepBack
	}
	n.logger.Info("setting the cluster's clock at an operator's request", "step", millisDuration(wallMillis-nowMillis))
	number, ok := l.step(kind, wallMillis)
	if !ok {
		return setClockReply{NotNow: "the clock is being set already"}, nil
	}
	for seen := n.applied.get(); n.stateClock().Steps < number; seen = n.applied.get() {
		if err := n.applied.wait(ctx, seen+1, nil); err != nil {
			return setClockReply{}, err
		}
	}
	return setClockReply{}, nil
}
