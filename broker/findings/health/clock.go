package health

import (
	"math"
	"time"

	"github.com/triagemq/triagemq/broker/internal/clock"
	"github.com/triagemq/triagemq/broker/phrase"
)

// These are the codes about the cluster's own clock, which times TTLs, delays and schedules.
const (
	WarnClusterClock       WarningCode = "cluster_clock"     // it is far from the nodes' clocks
	NoticeClockUnconfirmed WarningCode = "clock_unconfirmed" // overdue timers wait after a start
	NoticeStreamsAhead     WarningCode = "streams_ahead"     // streams have times of a wrong clock
)

// ClusterClockOffset is the distance from the nodes' clocks at which the cluster's clock is wrong.
const ClusterClockOffset = clock.FarOff

// ClockStatus compares the cluster's clock with the median of the voters' wall clocks.
type ClockStatus struct {
	AheadMillis int64 `json:"ahead_ms"` // negative if the cluster's clock is behind
	// PausedMillis is how much longer overdue messages and schedules wait, or 0.
	PausedMillis int64 `json:"paused_ms"`
	// StreamsAhead counts the streams and partitions whose last record has a time in the future.
	StreamsAhead int `json:"streams_ahead"`
}

// IsWrong reports whether the cluster's clock is far from the wall clocks.
func (s ClockStatus) IsWrong() bool { return s.distance() >= ClusterClockOffset }

// Offset describes the cluster's clock with a phrase such as "8h ahead of the nodes' clocks".
func (s ClockStatus) Offset() string {
	precision := time.Second
	if s.distance() > time.Hour {
		precision = time.Minute // A step of three days should not be shown as two.
	}
	direction := " ahead of"
	if s.AheadMillis < 0 {
		direction = " behind"
	}
	return phrase.Duration(s.distance().Round(precision)) + direction + " the nodes' clocks"
}

func (s ClockStatus) distance() time.Duration {
	millis := min(max(s.AheadMillis, -s.AheadMillis), math.MaxInt64/int64(time.Millisecond))
	return time.Duration(millis) * time.Millisecond
}

func (c *ClusterStatus) checkClock() {
	if c.Clock.IsWrong() {
		c.warn(WarnClusterClock, "", "the cluster's clock is %s", c.Clock.Offset())
	}
	if paused := time.Duration(c.Clock.PausedMillis) * time.Millisecond; paused > 0 {
		c.notice(NoticeClockUnconfirmed, "", "the cluster was down, and its TTLs, delays and schedules are paused for another %s",
			phrase.Duration(paused))
	}
	if count := c.Clock.StreamsAhead; count > 0 {
		c.notice(NoticeStreamsAhead, "", "streams or partitions (%d) have messages whose timestamps are in the future", count)
	}
}
