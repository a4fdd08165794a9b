package storage

import (
	"sort"
	"time"
)

// A standby is often cut off for longer than a follower in the same site, and a snapshot takes long
// to cross its link. A cluster with standbys therefore keeps more of the log. However, the log that
// is kept for a standby must never raise the disk alarm, which would block publishers, so all of it
// is subject to the limit of SetRoom.

// standbyTime is the age up to which the log is kept for standbys.
const standbyTime = 24 * time.Hour

// KeepForStandbys sets the function that returns how much of the log to keep for standbys, which
// is 0 while there are none. The function must be fast, and must not use the Usage.
func (u *Usage) KeepForStandbys(sizeBytes func() int64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.standbyBytes = sizeBytes
}

func (u *Usage) standbyBytesLocked() int64 {
	if u.standbyBytes == nil {
		return 0
	}
	return min(u.standbyBytes(), u.roomBytes/2)
}

// KeepBytes returns how much of the log a lagging follower can count on. That is the size that is
// kept for standbys if there are any, because the size for other followers is kept only briefly.
func (u *Usage) KeepBytes() int64 {
	if u.Tight.Load() {
		return 0
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if sizeBytes := u.standbyBytesLocked(); sizeBytes > 0 {
		return sizeBytes
	}
	return u.keepBytesLocked()
}

// Offset estimates the bytes in the log up to an index. It counts from an arbitrary start, so only
// differences have a meaning. An index outside the log that is kept counts as its nearer end.
func (u *Usage) Offset(index uint64) int64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.samples) == 0 || index >= u.lastIndex {
		return u.total
	}
	i := sort.Search(len(u.samples), func(i int) bool { return u.samples[i].index > index })
	if i == 0 {
		return u.samples[0].total
	}
	before, after := u.samples[i-1], usageSample{index: u.lastIndex, total: u.total}
	if i < len(u.samples) {
		after = u.samples[i]
	}
	share := float64(index-before.index) / float64(after.index-before.index)
	return before.total + int64(share*float64(after.total-before.total))
}

// BeginStandbyInstall is like Installs.Begin, but gives up the log after the snapshot before it
// fills the disk.
func (u *Usage) BeginStandbyInstall(server string, index uint64) (end func(installed bool)) {
	return u.Installs.begin(server, install{index: index, standby: true, offset: u.Offset(index)})
}

// AdvanceStandby records that a standby has the log up to index, and lacks lagBytes. If it has
// just installed a snapshot, the log that it needs is kept for as long as it makes progress. It
// would otherwise need the next snapshot whenever more was written during a transfer than is
// normally kept.
func (u *Usage) AdvanceStandby(server string, index uint64, lagBytes int64, now time.Time) {
	u.mu.Lock()
	offset := u.total - lagBytes
	u.mu.Unlock()
	u.Installs.advance(server, index, offset, now)
}
