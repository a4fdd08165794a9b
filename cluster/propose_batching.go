package cluster

import "time"

// The leader combines queued proposals (batches of commands from the nodes) into one log entry, and
// has one entry in flight at a time.
//
// Clients that wait for their confirms all send again right after an entry commits. If the next
// entry were proposed as soon as the first of them had sent, the others would wait for two fsyncs,
// and the clients would remain split into two alternating groups. After an entry with several
// proposals, the leader therefore waits briefly until about as many bytes have arrived again. An
// entry with one publish and one ack causes no wait.
//
// Clients that send at their own pace gain nothing from the wait, and it can double the time of a
// fast commit. After such a commit, the leader therefore waits only if the entry seems to come from
// clients that wait for each confirm: it had several publishes, and little has arrived since it was
// proposed.
const (
	batchingWait = time.Millisecond // the longest wait
	// A client that sends more than batchingWindow after a commit was not waiting for that entry.
	batchingWindow = 2 * time.Millisecond
	// batchingMinProposals is the smallest number of proposals, in the last entry and queued behind
	// it, that makes the leader wait.
	batchingMinProposals = 3
	// After a commit faster than batchingMinCommit, the leader waits only if the entry had at least
	// batchingMinPublishes publishes.
	batchingMinCommit    = 2 * batchingWait
	batchingMinPublishes = 3
)

// The size limit of an entry grows while large entries commit quickly, because each entry costs an
// fsync. A slow link or expensive commands keep the limit at its minimum, which bounds how long one
// entry delays other clients. A proposal that exceeds the limit gets an entry of its own.
const (
	entryBytesMin  = 256 << 10
	entryBytesMax  = 1 << 20
	fastCommitTime = 20 * time.Millisecond
)

// largeProposalBytes separates the batches of busy clients from those of light ones. After an entry
// with a large proposal, the small ones that have waited for it get an entry of their own. They
// would otherwise share the next large entry, and wait twice as long or more. The two kinds of
// entries alternate, so neither kind of client starves.
//
// When busy consumers have lowered the share, entries are already small, so an extra entry saves
// little time. The rule then applies only after a commit that took longer than queueingMax.
const largeProposalBytes = 32 << 10

// entryBatching decides how long the proposer waits for more proposals, and how large an entry may
// be. The zero value is ready to use.
type entryBatching struct {
	expectedBytes int64
	expectedUntil time.Time
	grownBytes    int
	smallGoFirst  bool // see largeProposalBytes
}

// entryStats describes an entry that has been applied, and the queue at that moment.
type entryStats struct {
	proposals, bytes       int
	publishes, awaitedAcks int  // see replicated.Machine.CountWork
	hasLargeProposal       bool // see largeProposalBytes
	hasLargeCommand        bool // see largeCommandBytes
	shareIsLowered         bool // before this entry; see shareControl.isLowered

	waited      time.Duration // how long its first proposal was queued
	took        time.Duration
	queued      int
	queuedBytes int64
}

// isWorthWaiting reports whether the next entry should wait for the clients of this one.
func (s entryStats) isWorthWaiting() bool {
	if s.proposals+s.queued < batchingMinProposals {
		return false
	}
	littleArrived := s.queuedBytes <= int64(s.bytes/2)
	return s.took >= batchingMinCommit || s.publishes >= batchingMinPublishes && littleArrived
}

func (b *entryBatching) recordEntry(now time.Time, stats entryStats) {
	b.smallGoFirst = stats.hasLargeProposal && (!stats.shareIsLowered || stats.took > queueingMax)
	b.expectedBytes, b.expectedUntil = 0, now.Add(batchingWindow)
	if stats.isWorthWaiting() {
		// 7/8, because sizes vary.
		b.expectedBytes = (int64(stats.bytes) + stats.queuedBytes) / 8 * 7
	}
	switch {
	case stats.took <= fastCommitTime:
		b.grownBytes = max(b.grownBytes, 2*stats.bytes)
	case stats.took > 2*fastCommitTime:
		b.grownBytes = 0
	}
}

// expected returns how many queued bytes are worth waiting for now.
func (b *entryBatching) expected(now time.Time) int64 {
	if now.After(b.expectedUntil) {
		return 0
	}
	return min(b.expectedBytes, int64(b.entryLimit()))
}

func (b *entryBatching) entryLimit() int { return min(max(b.grownBytes, entryBytesMin), entryBytesMax) }
