package cluster

import "time"

// The leader's queue must stay short, because a proposal cannot pass earlier ones from its node.
// The leader therefore tells all nodes how many bytes each client may have in flight. That amount
// is the share (replicated.Stream). Commands beyond the share wait on the nodes, where those of
// other clients can pass them. Busy clients get equal rates, because the share is the same on
// every node.
//
// A proposal that finds no queue takes at most two commits, one for the entry in flight and one for
// its own. The share shrinks while proposals take longer than two commits plus queueingMax, and
// grows otherwise. A slow disk or a long link thus does not cap the rate.
//
// A consumer at its prefetch limit receives nothing until its acks are applied, so the time in the
// queue limits its rate. While such acks are a large part of the log's work, the leader allows as
// little as queueingMaxForAcks. A slow consumer sends too few acks for that, so it never slows a
// publisher.
const (
	// queueingMax trades the latency of light clients against the rate of busy ones, because it
	// decides how large entries become.
	queueingMax        = 10 * time.Millisecond
	queueingMaxForAcks = queueingMax / 2
	// Even a small entry needs a full commit. With slow commits, smaller entries would cost
	// publishers more than consumers gain. Busy consumers therefore never lower the allowed
	// queueing below queueingToCommitMin times the fastest commit, or queueingMax if that is less.
	queueingToCommitMin = 4
	// fastestPeriod is how long the time of the fastest commit stays valid. It expires because a
	// disk may slow down.
	fastestPeriod = 30 * time.Second

	// shareGrowthMax is the largest factor by which one entry raises the share. One entry lowers it
	// by less than half.
	shareGrowthMax = 9.0 / 8

	shareMin     = 16
	shareInitial = 256 << 10 // also the share of a cluster that has been quiet for a while
	shareMax     = 16 << 20

	// shareToEntryMax limits the share's growth to a multiple of the size of the entry that was
	// committed promptly. Small entries commit promptly even on a link with little bandwidth, so
	// they say nothing about large shares. The multiple is large because the weight that nodes
	// give a small message is many times its size.
	shareToEntryMax = 32
	// shareDecay is the factor by which each entry lowers a share that is above that multiple.
	shareDecay = 63.0 / 64

	// A smaller share does not make a large command smaller. If the time for commands of
	// largeCommandBytes or more lowered the share without limit, their clients would leave almost
	// nothing for clients with small commands. That time therefore counts only while the share is
	// above shareInitial.
	largeCommandBytes = shareInitial / 2
)

// shareControl adapts the share to the time that proposals spend at the leader.
type shareControl struct {
	bytes float64 // the current share

	// fastest is the shortest commit in the current period and the one before.
	fastest, fastestInPeriod time.Duration
	periodEnd                time.Time

	largeEnd time.Time // when the last entry with a large command was applied

	// These are decaying sums over recent entries. Each new entry first multiplies them by 7/8.
	publishes, awaitedAcks int
}

func newShareControl() shareControl { return shareControl{bytes: shareInitial} }

// recordEntry moves the share halfway toward the value at which the entry would have met the
// target.
func (c *shareControl) recordEntry(now time.Time, stats entryStats) {
	c.recordCommit(now, stats.took)
	c.publishes = c.publishes*7/8 + stats.publishes
	c.awaitedAcks = c.awaitedAcks*7/8 + stats.awaitedAcks
	target := 2*c.fastest + c.queueingAllowed()
	delay := stats.waited + stats.took
	if stats.hasLargeCommand {
		c.largeEnd = now
	}
	if c.bytes <= shareInitial {
		delay = min(delay, now.Sub(c.largeEnd))
	}
	factor := min((1+float64(target)/float64(max(delay, 1)))/2, shareGrowthMax)
	proven := float64(min(shareToEntryMax*stats.bytes, shareMax))
	ceiling := max(c.bytes*shareDecay, shareInitial, proven)
	c.bytes = max(shareMin, min(c.bytes*factor, ceiling))
}

// consumersAreBusy reports whether recent entries had more than one awaited ack per four publishes.
func (c *shareControl) consumersAreBusy() bool { return c.awaitedAcks > c.publishes/4 }

func (c *shareControl) queueingAllowed() time.Duration {
	if c.consumersAreBusy() {
		return min(max(queueingMaxForAcks, queueingToCommitMin*c.fastest), queueingMax)
	}
	return queueingMax
}

// isLowered reports whether busy consumers are lowering the share.
func (c *shareControl) isLowered() bool { return c.queueingAllowed() < queueingMax }

func (c *shareControl) recordCommit(now time.Time, took time.Duration) {
	if now.After(c.periodEnd) {
		c.fastest, c.fastestInPeriod = c.fastestInPeriod, took
		c.periodEnd = now.Add(fastestPeriod)
	}
	c.fastestInPeriod = min(c.fastestInPeriod, took)
	if c.fastest == 0 || took < c.fastest {
		c.fastest = took
	}
}

// announceShare sends a share to all nodes, unless it differs from the last one by less than a
// sixteenth. Each announcement costs a network write for each follower.
func (ls *leaderState) announceShare(bytes float64) {
	announced := float64(ls.share.Load())
	if bytes > announced*15/16 && bytes < announced*17/16 {
		return
	}
	ls.share.Store(uint32(bytes))
	ls.mu.Lock()
	defer ls.mu.Unlock()
	for _, in := range ls.streams {
		in.signalProgress()
	}
}
