package replicated

import "time"

// Lag describes the committed part of the log that a member has not stored, as the leader sees it.
// Entries, Bytes and Age are zero if the member lacks nothing, even if it does not respond.
type Lag struct {
	// Known is false if the member has not responded since this leader was elected. The figures are
	// then lower bounds, which cover only the entries since the election.
	Known bool

	Entries uint64
	// Bytes is the size of the entries. It is an estimate, except that it is 0 only if Entries is.
	Bytes int64
	// Age is the time since the oldest of the entries was written. If that entry was deleted before
	// this leader could read it, Age and Bytes cover only the log that the leader has.
	Age time.Duration

	// HeadroomBytes is how much more the member can miss before it may need a snapshot.
	HeadroomBytes int64
	// NeedsSnapshot reports that the leader has deleted the entries that the member needs next.
	NeedsSnapshot bool
	// Installing reports that the leader is sending a snapshot to the member.
	Installing bool
	// RecentSnapshots counts the snapshots that this leader has begun to send to the member within
	// RecentSnapshotsWindow, up to RecentSnapshotsMax. A member that keeps needing snapshots has a
	// link or a disk that is too slow or too small.
	RecentSnapshots int
}

// These limit Lag.RecentSnapshots.
const (
	RecentSnapshotsWindow = time.Hour
	RecentSnapshotsMax    = 100
)
