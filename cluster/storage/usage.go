package storage

import (
	"math"
	"sync"
	"sync/atomic"
	"time"
)

// Usage tracks the bytes that have been applied, and decides when a snapshot is due and how much of
// the log is kept after it. It is safe for concurrent use.
//
// Raft's own policy counts entries, which range from 100 bytes to 32 MiB, so it is disabled and
// Usage counts bytes. A snapshot is due when the bytes applied since the last one exceed both a
// threshold and the size of the new snapshot. Each entry counts as entryCost more than its size.
// This bounds both the time of a restart and the share of disk writes that snapshots take.
//
// The log before a snapshot is kept up to a limit in time or in bytes, whichever is reached first.
// A follower that was away for a few seconds can then catch up without installing a snapshot, which
// would disconnect its clients. Raft is unaware of this. The log store keeps those entries when
// raft compacts the log.
type Usage struct {
	threshold     int64 // minimum bytes between snapshots
	trailingBytes int64
	trailingTime  time.Duration
	due           chan struct{}  // see Due; capacity 1
	Installs      installTracker // snapshots that this node is sending
	Tight         atomic.Bool    // the disk is nearly full, so keep the minimum of the log

	mu                sync.Mutex   // guards the fields below
	roomBytes         int64        // see SetRoom
	sinceSnapshot     int64        // bytes applied, plus entryCost for each entry
	forced            bool         // Ask was called
	estimatedAt       int64        // sinceSnapshot when estimatedBytes was updated
	estimatedBytes    int64        // estimated size of the next snapshot
	lastSnapshotBytes int64        // size of the state at the last snapshot
	total             int64        // bytes applied by this process, after those of countSegments
	lastIndex         uint64       // of the last entry in total
	standbyBytes      func() int64 // see KeepForStandbys; may be nil
	givenUp           uint64       // see GiveUpThrough
	samples           []usageSample
	cooldownUntil     time.Time // see coolingDownLocked
}

// usageSample records when an entry was applied, and the total bytes applied up to then.
type usageSample struct {
	index uint64
	total int64
	at    time.Time
}

// NewUsage returns a Usage that requests a snapshot after at least threshold bytes, and keeps the
// entries that are within both trailingBytes and trailingTime.
func NewUsage(threshold, trailingBytes int64, trailingTime time.Duration) *Usage {
	return &Usage{
		threshold: threshold, trailingBytes: trailingBytes, trailingTime: trailingTime,
		due: make(chan struct{}, 1), roomBytes: math.MaxInt64,
	}
}

// SetRoom records how much can still be written before the disk alarm fires. The log then keeps at
// most half as much. Otherwise, on a small disk, traffic that leaves nothing in the state would
// raise the alarm, such as publishes that a quota refuses.
func (u *Usage) SetRoom(sizeBytes int64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.roomBytes = max(sizeBytes, 0)
}

// keepBytesLocked returns the most log that is worth keeping.
func (u *Usage) keepBytesLocked() int64 { return min(u.trailingBytes, u.roomBytes/2) }

// Due returns a channel that receives a value when a snapshot becomes due. Only one goroutine may
// receive from it.
func (u *Usage) Due() <-chan struct{} { return u.due }

const (
	// entryCost is the fixed cost of replaying an entry at a restart, expressed as the bytes of
	// state that can be restored in the same time.
	entryCost      = 2 << 10
	sampleBytes    = 1 << 20
	sampleInterval = time.Second

	backlogTimeFactor = 60 // multiplies trailingTime when there is a backlog
	// Snapshots are normally at least trailingTime/cooldownTimeDivisor apart.
	cooldownTimeDivisor     = 10
	cooldownThresholdFactor = 4
)

// Add counts an applied entry. It runs on the apply goroutine, and calls liveBytes about once per
// sampleBytes to estimate the size of a snapshot.
func (u *Usage) Add(index uint64, size int, now time.Time, liveBytes func() int64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.sinceSnapshot += int64(size) + entryCost
	u.total += int64(size)
	u.lastIndex = index
	if n := len(u.samples); n == 0 || u.total-u.samples[n-1].total >= sampleBytes || now.Sub(u.samples[n-1].at) >= sampleInterval {
		u.samples = append(u.samples, usageSample{index, u.total, now})
		u.pruneSamplesLocked(now)
	}
	if u.sinceSnapshot <= u.threshold || u.coolingDownLocked(now) {
		return
	}
	if u.estimatedBytes == 0 || u.sinceSnapshot-u.estimatedAt >= sampleBytes {
		u.estimatedAt, u.estimatedBytes = u.sinceSnapshot, liveBytes()
	}
	if u.sinceSnapshot > u.estimatedBytes {
		u.signal()
	}
}

// coolingDownLocked reports whether the last snapshot is too recent for another one. Heavy traffic
// would otherwise cause a snapshot every second. Each would write all queues and connections, and
// none would free the recent log.
func (u *Usage) coolingDownLocked(now time.Time) bool {
	limitBytes := min(cooldownThresholdFactor*u.threshold, u.keepBytesLocked())
	return now.Before(u.cooldownUntil) && u.sinceSnapshot <= limitBytes && !u.Tight.Load()
}

func (u *Usage) signal() {
	select {
	case u.due <- struct{}{}:
	default:
	}
}

// Ask requests a snapshot immediately.
func (u *Usage) Ask() {
	u.mu.Lock()
	u.forced = true
	u.mu.Unlock()
	u.signal()
}

// pruneSamplesLocked drops the expired samples except for the newest one, which marks where the
// retained log starts.
func (u *Usage) pruneSamplesLocked(now time.Time) {
	standbyBytes := u.standbyBytesLocked()
	for len(u.samples) > 1 && u.expiredLocked(u.samples[1], standbyBytes, now) {
		u.samples = u.samples[1:]
	}
}

// expiredLocked reports whether the log up to s no longer needs to be kept. If the state is large,
// as with a backlog of messages, the log is kept for longer, as long as it is less data to send
// than a snapshot.
func (u *Usage) expiredLocked(s usageSample, standbyBytes int64, now time.Time) bool {
	missed := u.total - s.total
	if missed < standbyBytes && now.Sub(s.at) <= standbyTime {
		return false
	}
	backlog := u.lastSnapshotBytes > u.threshold && missed < u.lastSnapshotBytes && now.Sub(s.at) <= backlogTimeFactor*u.trailingTime
	return missed > u.keepBytesLocked() || now.Sub(s.at) > u.trailingTime && !backlog
}

// Frozen records that the state has been captured for a snapshot, or restored from one, and resets
// the count of applied bytes. liveBytes is the state machine's estimate of that snapshot's size.
func (u *Usage) Frozen(liveBytes int64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.sinceSnapshot, u.estimatedAt, u.estimatedBytes, u.forced, u.lastSnapshotBytes = 0, 0, 0, false, liveBytes
	if n := len(u.samples); n > 0 {
		u.cooldownUntil = u.samples[n-1].at.Add(u.trailingTime / cooldownTimeDivisor)
	}
}

// NotFrozen undoes Frozen after a snapshot has failed. since is the count that Overdue returned
// before the snapshot.
func (u *Usage) NotFrozen(since int64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.sinceSnapshot = max(u.sinceSnapshot, since)
}

// Overdue returns the bytes counted since the last snapshot, and whether a snapshot is still due
// according to the last size estimate.
func (u *Usage) Overdue() (since int64, due bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.sinceSnapshot, u.forced || u.sinceSnapshot > max(u.threshold, u.estimatedBytes)
}

// Frees estimates how many bytes of disk space a new snapshot of size liveBytes would free.
func (u *Usage) Frees(liveBytes int64) int64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.sinceSnapshot + u.lastSnapshotBytes - liveBytes
}

// GiveUpThrough stops keeping the log up to index, except for a node that is receiving a snapshot
// or has just received one.
func (u *Usage) GiveUpThrough(index uint64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.givenUp = index
}

// keepFrom returns the first index that compaction must keep, in addition to the last
// guard.TrailingLogsMin entries. The log store calls it at compaction, not when the snapshot
// starts, so that entries written meanwhile cannot displace those that a follower needs next.
func (u *Usage) keepFrom(now time.Time) uint64 {
	if u.Tight.Load() {
		return math.MaxUint64
	}
	from := uint64(math.MaxUint64)
	u.mu.Lock()
	u.pruneSamplesLocked(now)
	if len(u.samples) > 0 {
		from = max(u.samples[0].index, u.givenUp) + 1
	}
	oldestOffset := u.total - u.roomBytes/2
	u.mu.Unlock()
	u.Installs.dropStandbysBefore(oldestOffset)
	if last, ok := u.Installs.minIndex(now); ok {
		// Keep the snapshot's last entry too. If raft has a newer snapshot by then, it needs that
		// entry to check the follower's log.
		from = min(from, last)
	}
	return from
}
