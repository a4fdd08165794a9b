package cursor

import (
	"sync"
	"time"
)

// replayLimiter limits the total rate of the replays on a node.
//
// The size of a batch is known only after it has been read, so a consumer is charged afterwards and
// waits before its next batch.
type replayLimiter struct {
	bytesPerSecond int64 // 0 means no limit

	mu   sync.Mutex // guards next
	next time.Time  // the earliest time for the next read, given the bytes charged so far
}

// replayBurst is how much unused time a replayLimiter carries over. Without it, late timers would
// keep a replay below its limit.
const replayBurst = 10 * time.Millisecond

// charge counts bytes that a consumer has read, and returns the time at which it may read more.
func (l *replayLimiter) charge(now time.Time, readBytes int) time.Time {
	if l.bytesPerSecond == 0 {
		return now
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if earliest := now.Add(-replayBurst); l.next.Before(earliest) {
		l.next = earliest
	}
	l.next = l.next.Add(time.Duration(readBytes) * time.Second / time.Duration(l.bytesPerSecond))
	return l.next
}

// Replay is a consumer's reading of the messages that a stream already had when the consumer
// started. Later messages are never limited, so a consumer catches up even if the stream grows
// faster than the limit.
type Replay struct {
	End       uint64 // the offsets below this one count toward the limit
	readBytes int    // since the last charge
}

// Count records that a message, or a batch of them, has been read.
func (r *Replay) Count(offset uint64, sizeBytes int) {
	if offset < r.End {
		r.readBytes += recordWorkBytes + sizeBytes
	}
}

// Charge charges what a consumer has replayed since the last call. It returns the time at which the
// consumer may read the offset next, which is zero once its replay is complete.
func (l *Limits) Charge(r *Replay, next uint64) (resumeAt time.Time) {
	replaying := next < r.End
	if replaying || r.readBytes > 0 {
		resumeAt = l.replays.charge(time.Now(), r.readBytes)
	}
	r.readBytes = 0
	if !replaying {
		return time.Time{}
	}
	return resumeAt
}

// replayState is the Replay of a Cursor.
type replayState struct {
	Replay
	next uint64 // lower offsets have been counted, so a redelivery is free
}

func (r *replayState) count(e *Entry) {
	if e.End > r.next {
		r.Count(e.Offset, len(e.Properties)+len(e.Body))
		r.next = e.End
	}
}

// LimitReplay makes the offsets from the cursor's position up to end count toward the replay limit.
func (c *Cursor) LimitReplay(end uint64) {
	c.replay = replayState{Replay: Replay{End: end}, next: c.from.Offset}
}

// ChargeReplay charges what the cursor has replayed since the last call. It returns the time at
// which the cursor may read again, which is zero once its replay is complete.
func (c *Cursor) ChargeReplay() (resumeAt time.Time) {
	return c.limits.Charge(&c.replay.Replay, max(c.replay.next, c.from.Offset))
}
