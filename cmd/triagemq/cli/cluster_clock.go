package cli

import (
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

func setClusterClock(in *Invocation) error {
	ch := in.newClusterChange(30 * time.Second)
	ch.addYesFlag()
	return ch.run(func() (string, error) {
		if _, err := in.Parse(ch.fs, 0, 0); err != nil {
			return "", err
		}
		c, before, err := ch.open()
		if err != nil {
			return "", err
		}
		if before.Leader != "" && isClockSettled(before.Clock) {
			return "The cluster's clock already agrees with the nodes' clocks.", nil
		}
		if err := ch.confirm(setClockQuestion(before.Clock)); err != nil {
			return "", err
		}
		var after broker.ClockStatus
		err = ch.submit(c, c, nil, func(status *api.ClusterStatus) bool {
			after = status.Clock
			return status.Leader != "" && isClockSettled(after)
		})
		return describeSetClock(before.Clock, after), err
	})
}

func isClockSettled(clock broker.ClockStatus) bool {
	return !clock.IsWrong() && clock.PausedMillis == 0
}

func setClockQuestion(clock broker.ClockStatus) string {
	const consequence = "If you continue, overdue messages expire and overdue jobs run."
	switch {
	case !clock.IsWrong():
		return "The timers are paused in case the nodes' clocks are wrong. " + consequence + " End the pause?"
	case clock.AheadMillis < 0:
		return "The cluster's clock is " + clock.Offset() + ". " + consequence + " Set it forward?"
	}
	return "The cluster's clock is " + clock.Offset() + ". Setting it back closes all client connections. Set it back?"
}

func describeSetClock(before, after broker.ClockStatus) string {
	if !before.IsWrong() {
		return "Ended the pause of the timers."
	}
	text := "Set the cluster's clock, which was " + before.Offset() + "."
	if after.StreamsAhead > 0 {
		text += ` Some streams or job records keep timestamps of the wrong clock. Run "triagemq doctor" for advice.`
	}
	return text
}
