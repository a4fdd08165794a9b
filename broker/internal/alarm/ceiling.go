package alarm

import "math"

// The disk alarm takes a moment to reach the log, and one log entry can append hundreds of MiB to
// streams. Each node therefore also reports a stream ceiling, which is the value of the replicated
// count of stream bytes at which only a reserve of its disk would be left. The ceiling is valid
// however late it arrives, because it names a position and not an amount.

const (
	// reservePercent is the share of Config.DiskFreeLowBytes that streams must leave free, in
	// addition to the size of a snapshot. It is below 100, so that publishers meet the alarm first.
	// The reserve has to hold the log segment that records a deletion, and the one that a snapshot
	// needs as headroom.
	reservePercent = 75

	// The logged ceiling stays below the measured one by a margin, so that small changes of the
	// free space need no log entry. The margin is the remaining room divided by a divisor.
	ceilingMarginDivisor  = 8
	ceilingMarginBytesMin = 1 << 20
)

// Streams describes how much a replica has appended to streams.
type Streams struct {
	// WrittenBytes is the replicated count of all bytes that were ever appended.
	WrittenBytes uint64
	// PendingBytes is the part of WrittenBytes that has not reached the file system yet.
	PendingBytes int64
	// Copied reports that a snapshot copies the segments, because it cannot link them.
	Copied bool
	// CaughtUp is false while the node replays the log or waits for a snapshot. WrittenBytes may
	// then be far behind the cluster's count.
	CaughtUp bool
}

// streamCeiling returns this node's stream ceiling, or 0 if it has none. streams must have been
// read before the sample was taken, or bytes that are written in between would count as free.
func (m *Monitor) streamCeiling(streams Streams, s *Sample, liveBytes int64) uint64 {
	if !streams.CaughtUp || m.cfg.DiskFreeLowBytes == 0 || s.DiskFreeBytes < 0 {
		return 0
	}
	reserveBytes := m.cfg.DiskFreeLowBytes/100*reservePercent + liveBytes
	roomBytes := max(s.DiskFreeBytes-streams.PendingBytes-reserveBytes, 0)
	if streams.Copied {
		roomBytes /= 2
	}
	return max(streams.WrittenBytes+uint64(roomBytes), 1)
}

// RoomBeforeAlarm returns how much streams can grow before a disk alarm, which comes before the
// ceiling. The result is math.MaxInt64 if there is no ceiling, and can be negative.
func RoomBeforeAlarm(ceilingBytes, writtenBytes uint64, diskFreeLowBytes int64) int64 {
	if ceilingBytes == 0 {
		return math.MaxInt64
	}
	return int64(ceilingBytes) - int64(writtenBytes) - diskFreeLowBytes/100*(100-reservePercent)
}

// nextCeiling returns the ceiling that the log should have. It differs from logged only if that
// allows more than measured does, or much less.
func nextCeiling(logged, measured, writtenBytes uint64) uint64 {
	if measured == 0 {
		return 0
	}
	roomBytes := max(measured, writtenBytes) - writtenBytes
	marginBytes := max(roomBytes/ceilingMarginDivisor, ceilingMarginBytesMin)
	target := max(measured, marginBytes+1) - marginBytes
	switch {
	case logged == 0:
		return target
	case logged <= writtenBytes && target <= writtenBytes:
		return logged // Neither leaves any room.
	case logged > measured || logged+marginBytes < target:
		return target
	}
	return logged
}

// lowerCeiling returns the lower of two ceilings, where 0 means that there is none.
func lowerCeiling(a, b uint64) uint64 {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}
