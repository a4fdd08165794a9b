package findings

import (
	"time"

	"github.com/triagemq/triagemq/broker/phrase"
	"github.com/triagemq/triagemq/fsm"
)

// This file has the finding about compaction that does not advance. A topic has at most one.

// These are the times for which a partition may be held without a finding. A feed or a transaction
// often holds one for a moment, but an error is never normal.
const (
	compactionPatience      = 5 * time.Minute
	compactionErrorPatience = time.Minute
)

// CompactionReason explains in words what holds the compaction of a partition, or returns "".
func CompactionReason(v *fsm.CompactionView) string {
	switch v.Hold {
	case fsm.CompactionHeldByFeed:
		return "feed " + v.Feed + " has not read the records yet"
	case fsm.CompactionHeldByTransaction:
		return "a transaction is open"
	case fsm.CompactionHeldByLag:
		return "the records are younger than min.compaction.lag.ms"
	case fsm.CompactionHeldByAlarm:
		return "a node has a disk alarm"
	case fsm.CompactionHeldByLock:
		return "the virtual host is locked"
	case fsm.CompactionHeldByLevel:
		return "the cluster has not reached feature level 6"
	case fsm.CompactionHeldByFailure:
		return "the last attempt failed: " + v.Failure
	}
	return ""
}

// holdPatience returns how long a hold may last. It is forever for one that the user has asked for,
// or that has a finding of its own.
func holdPatience(hold fsm.CompactionHold) time.Duration {
	switch hold {
	case fsm.CompactionHeldByFeed, fsm.CompactionHeldByTransaction, fsm.CompactionHeldByAlarm:
		return compactionPatience
	case fsm.CompactionHeldByFailure:
		return compactionErrorPatience
	}
	return forever
}

// compactionMemory is what the rule remembers of a partition.
type compactionMemory struct {
	hold    fsm.CompactionHold
	cleaned uint64
	since   time.Time // since when both have been unchanged
}

func (m *compactionMemory) remember(now time.Time, v *fsm.CompactionView) {
	if m.since.IsZero() || v.Hold != m.hold || v.Cleaned != m.cleaned {
		*m = compactionMemory{hold: v.Hold, cleaned: v.Cleaned, since: now}
	}
}

// heldCompaction describes the partition of a topic that has been held for longest.
type heldCompaction struct {
	view           fsm.CompactionView
	since          time.Time
	count          int   // of all held partitions
	uncleanedBytes int64 // in all held partitions
}

func examineCompaction(r *round, q *queueFacts, memory *streamMemory) {
	var held heldCompaction
	for i := range q.compactions {
		v := &q.compactions[i]
		m := memory.compactions.of(v.Partition)
		m.remember(r.now, v)
		if r.now.Sub(m.since) < holdPatience(v.Hold) {
			continue
		}
		if held.count == 0 || m.since.Before(held.since) {
			held.view, held.since = *v, m.since
		}
		held.count++
		held.uncleanedBytes += v.UncleanedBytes
	}
	memory.compactions.endRound()
	if held.count > 0 {
		held.report(r, q)
	}
}

func (h heldCompaction) report(r *round, q *queueFacts) {
	object, v, age := Object{KindStream, q.VHost, q.Name}, &h.view, r.now.Sub(h.since)
	f := &Finding{Code: CompactionHeld, Severity: Warning, Object: object, Label: "compaction held", Since: h.since}
	if t := q.transactions[v.Partition]; t != nil && v.Hold == fsm.CompactionHeldByTransaction {
		f.waitsFor = t.Name
	}
	r.add(f, func(d *Description) {
		d.summarize("the compaction of %s has been held for %s in %s: %s", object, phrase.Duration(age),
			phrase.Count(h.count, "partition"), shorten(CompactionReason(v), errorRunesMax))
		d.Impact = "replaced and deleted records stay on disk, and " + phrase.Size(h.uncleanedBytes) + " are waiting to be compacted"
		adviseCompaction(d, object, v)
		d.fact("cause", string(v.Hold))
		d.fact("partition", v.Partition)
		d.fact("uncleaned_bytes", h.uncleanedBytes)
	})
}

func adviseCompaction(d *Description, topic Object, v *fsm.CompactionView) {
	switch v.Hold {
	case fsm.CompactionHeldByFeed:
		d.suggest("let the feed catch up, resume it, or delete it. To see why it waits, run",
			Object{KindFeed, v.VHost, v.Feed}.command("feed show"))
	case fsm.CompactionHeldByTransaction:
		d.suggest("let the producer end its transaction, or abort it. To see the transaction, run", topic.command("stream show"))
	case fsm.CompactionHeldByAlarm:
		d.advise("free disk space, because compaction needs room for the segments that it rewrites")
	default:
		d.advise("look for the error in the leader's log, and check that node's disk. The leader keeps trying")
	}
}
