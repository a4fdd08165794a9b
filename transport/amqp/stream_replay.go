package amqp

import (
	"sync"
	"time"
)

// replayLimiter enforces Config.ReplayBytesPerSecond for all stream consumers of a node. A replay
// is the reading of the messages that a stream already had when a streamFeed started. Later
// messages are never limited, so a consumer catches up even if the stream grows faster than the
// limit.
//
// The size of a batch is known only after it has been read, so a feed is charged afterwards and
// waits before its next batch.
type replayLimiter struct {
	bytesPerSecond int64 // 0 means no limit

	mu   sync.Mutex // guards next
	next time.Time  // the earliest time for the next read, given the bytes charged so far
}

// replayBurst is how much unused time a replayLimiter carries over. Without it, late timers would
// keep a replay below its limit.
const replayBurst = 10 * time.Millisecond

// charge counts bytes that a feed has read, and returns the time at which it may read more.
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

// chargeReplay charges what the feed has replayed since the last call. It returns the time at which
// the feed may read again, which is zero once its replay is complete.
func (f *streamFeed) chargeReplay() (resumeAt time.Time) {
	replaying := f.from.Offset < f.replayEnd
	if replaying || f.replayedBytes > 0 {
		resumeAt = f.conn.server.streamLimits.replays.charge(time.Now(), f.replayedBytes)
	}
	if f.replayedBytes = 0; !replaying {
		return time.Time{}
	}
	return resumeAt
}
