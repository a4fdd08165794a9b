package storage

import (
	"math"
	"sync"
	"sync/atomic"
	"time"
)

// Usage knows how many bytes were applied, when, and up to which index, and with that when a snapshot is due and what of the log stays behind it.
//
// Raft counts entries, and an entry is anything from 100 bytes to 32 MiB. So its own policy is off, and this one counts bytes: a snapshot is taken when more
// than the larger of a threshold and what it would write was applied since the last, each entry counted as entryCost more than it has, which bounds both the time of a
// restart and the share of writing that snapshots take. Behind it stays the least of a time of traffic and a number of bytes, for a follower that was away for seconds: an
// install would disconnect its clients. Raft knows nothing of that: the log store spares those entries when raft compacts it.
//
// Any goroutine.
type Usage struct {
	threshold     int64 // least bytes between snapshots
	trailingBytes int64
	trailingTime  time.Duration
	due           chan struct{} // see Due; capacity 1
	Installs      installs      // on their way from this node
	Tight         atomic.Bool   // the disk is nearly full: keep no more of the log than must be

	mu      sync.Mutex // guards what follows
	since   int64      // bytes applied since the last snapshot, with entryCost for each entry
	forced  bool       // one was asked for, whatever was applied
	asked   int64      // since, when Machine.SnapshotBytes was asked last
	live    int64      // its answer
	before  int64      // size of the state at the last snapshot
	total   int64      // bytes applied in this process
	samples []usageSample
	rest    time.Time // until then the last snapshot is too young for the next, see restingLocked
}

type usageSample struct {
	index uint64
	total int64
	at    time.Time
}

// NewUsage asks for a snapshot after threshold bytes at least, and keeps of the log behind it what is within both bounds.
func NewUsage(threshold, trailingBytes int64, trailingTime time.Duration) *Usage {
	return &Usage{threshold: threshold, trailingBytes: trailingBytes, trailingTime: trailingTime, due: make(chan struct{}, 1)}
}

// Due has something to receive after a snapshot has become due. One goroutine receives.
func (u *Usage) Due() <-chan struct{} { return u.due }

const (
	// entryCost is what the smallest entry costs a restart, in bytes of state that are restored in the same time.
	entryCost      = 2 << 10
	sampleBytes    = 1 << 20
	sampleInterval = time.Second

	backlogPatience = 60 // times the trailing time
	restPart        = 10 // of the trailing time
	restThresholds  = 4
)

// Add counts an applied entry. liveBytes is asked about once per sampleBytes, on the apply goroutine.
func (u *Usage) Add(index uint64, size int, now time.Time, liveBytes func() int64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.since += int64(size) + entryCost
	u.total += int64(size)
	if n := len(u.samples); n == 0 || u.total-u.samples[n-1].total >= sampleBytes || now.Sub(u.samples[n-1].at) >= sampleInterval {
		u.samples = append(u.samples, usageSample{index, u.total, now})
		u.forgetLocked(now)
	}
	if u.since <= u.threshold || u.restingLocked(now) {
		return
	}
	if u.live == 0 || u.since-u.asked >= sampleBytes {
		u.asked, u.live = u.since, liveBytes()
	}
	if u.since > u.live {
		u.signal()
	}
}

// restingLocked keeps a flood from having a snapshot every second: each costs by the queues and connections that there are, and would free none of that log.
func (u *Usage) restingLocked(now time.Time) bool {
	return now.Before(u.rest) && u.since <= min(restThresholds*u.threshold, u.trailingBytes) && !u.Tight.Load()
}

func (u *Usage) signal() {
	select {
	case u.due <- struct{}{}:
	default:
	}
}

// Ask asks for a snapshot now.
func (u *Usage) Ask() {
	u.mu.Lock()
	u.forced = true
	u.mu.Unlock()
	u.signal()
}

// forgetLocked drops samples that no trailing log will reach back to; the last one dropped bounds the first one kept.
func (u *Usage) forgetLocked(now time.Time) {
	old := 0
	for old+1 < len(u.samples) && u.beyondLocked(u.samples[old+1], now) {
		old++
	}
	u.samples = append(u.samples[:0], u.samples[old:]...)
}

// beyondLocked lets a follower be away for longer where there is a backlog: what it missed is less to send than a snapshot.
func (u *Usage) beyondLocked(s usageSample, now time.Time) bool {
	missed := u.total - s.total
	backlog := u.before > u.threshold && missed < u.before && now.Sub(s.at) <= backlogPatience*u.trailingTime
	return missed > u.trailingBytes || now.Sub(s.at) > u.trailingTime && !backlog
}

// Frozen starts counting anew: what was applied so far is in a snapshot of a state of that size, as the Machine estimates it.
func (u *Usage) Frozen(liveBytes int64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.since, u.asked, u.live, u.forced, u.before = 0, 0, 0, false, liveBytes
	if n := len(u.samples); n > 0 {
		u.rest = u.samples[n-1].at.Add(u.trailingTime / restPart)
	}
}

// NotFrozen takes frozen back when the snapshot came to nothing.
func (u *Usage) NotFrozen(since int64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.since = max(u.since, since)
}

// Overdue reports whether a snapshot is still due, as far as is known without asking the Machine.
func (u *Usage) Overdue() (since int64, yes bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.since, u.forced || u.since > max(u.threshold, u.live)
}

// Frees estimates by how many bytes a snapshot of a state of that size would make log and snapshots smaller.
func (u *Usage) Frees(liveBytes int64) int64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.since + u.before - liveBytes
}

// keepFrom is the first entry that compaction leaves, beside the guard.TrailingLogsMin last ones. The log asks when it compacts, not when the snapshot is begun: what is written
// meanwhile must not push out what a follower needs next.
func (u *Usage) keepFrom(now time.Time) uint64 {
	if u.Tight.Load() {
		return math.MaxUint64
	}
	from := uint64(math.MaxUint64)
	u.mu.Lock()
	u.forgetLocked(now)
	if len(u.samples) > 0 {
		from = u.samples[0].index + 1
	}
	u.mu.Unlock()
	if last, ok := u.Installs.least(now); ok {
		from = min(from, last) // raft compares the snapshot's last entry with the follower's, if it has a newer snapshot by then
	}
	return from
}
