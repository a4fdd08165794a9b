package stream

import (
	"cmp"
	"strconv"
)

// Retention limits how much a stream keeps. A field that is 0 sets no limit.
//
// Retention removes whole segments. To stay close to its limits, a stream therefore starts a new
// segment when the current one covers an eighth of either limit.
type Retention struct {
	AgeMillis    int64
	Bytes        int64
	SegmentBytes int64 // 0 means SegmentBytesDefault
}

// SegmentBytesDefault is the size at which a segment is sealed, unless the stream sets another.
const SegmentBytesDefault = 64 << 20

const (
	segmentsPerLimit = 8
	segmentBytesMin  = 4 << 10
	segmentBytesMax  = 1 << 30
	segmentMillisMin = 1000
	// A segment is never full below this fraction of its stream's size. Otherwise, a small segment
	// size would make the number of files, and so the memory, grow with the number of messages.
	growthDivisor = 256
)

// isFull reports whether the next message starts a new segment.
func (r Retention) isFull(v *View, nowMillis int64) bool {
	if r.IsFullAfter(nowMillis - v.Tail.FirstMillis) {
		return true
	}
	if v.Next-v.Tail.First > BatchOffsetsMax { // The offsets of a segment are counted in 32 bits.
		return true
	}
	if len(v.Aborted) >= AbortedRangesMax {
		return true
	}
	return int64(v.Tail.Bytes) >= r.FullBytes(v)
}

// IsFullAfter reports whether a segment must not cover a period, because retention could then not
// remove its oldest messages in time.
func (r Retention) IsFullAfter(millis int64) bool {
	return r.AgeMillis > 0 && millis >= max(r.AgeMillis/segmentsPerLimit, segmentMillisMin)
}

// FullBytes returns the size at which a segment of a stream is full.
func (r Retention) FullBytes(v *View) int64 {
	sizeBytes := cmp.Or(r.SegmentBytes, SegmentBytesDefault)
	if r.Bytes > 0 {
		sizeBytes = min(sizeBytes, r.Bytes/segmentsPerLimit)
	}
	return min(max(sizeBytes, segmentBytesMin, v.Bytes/growthDivisor), segmentBytesMax)
}

// dropsOldest reports whether the oldest segment must go. The size limit removes it only if the
// newer segments fill three quarters of the limit. A segment can be much larger than the limit,
// because of a large message or because the limit was lowered, and removing it at once would take
// the most recent messages with it.
func (r Retention) dropsOldest(v *View, nowMillis int64) bool {
	dueMillis, ok := r.Due(v)
	return ok && dueMillis <= nowMillis || r.Bytes > 0 && v.Bytes > r.Bytes && v.Bytes-int64(v.At(0).Bytes) >= r.Bytes-r.Bytes/4
}

// Due returns the time at which the oldest segment becomes too old. ok is false if it never does.
func (r Retention) Due(v *View) (millis int64, ok bool) {
	if r.AgeMillis == 0 || v.Len() == 0 {
		return 0, false
	}
	return v.At(0).LastMillis + r.AgeMillis, true
}

// ageMillisMax is a thousand years. Longer ages mean the same, and could overflow.
const ageMillisMax = 1000 * 365 * 24 * 3600 * 1000

// ParseAge parses an age as RabbitMQ writes it: a positive number followed by Y (365 days), M (30
// days), D, h, m or s.
func ParseAge(text string) (millis int64, ok bool) {
	if text == "" {
		return 0, false
	}
	n, err := strconv.ParseUint(text[:len(text)-1], 10, 63)
	unit := unitMillis(text[len(text)-1])
	if err != nil || n == 0 || unit == 0 {
		return 0, false
	}
	return min(int64(n), ageMillisMax/unit) * unit, true
}

func unitMillis(unit byte) int64 {
	const second, day = 1000, 24 * 3600 * 1000
	switch unit {
	case 'Y':
		return 365 * day
	case 'M':
		return 30 * day
	case 'D':
		return day
	case 'h':
		return 3600 * second
	case 'm':
		return 60 * second
	case 's':
		return second
	}
	return 0
}
