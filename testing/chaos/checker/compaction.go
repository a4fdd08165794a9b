package checker

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// compactionChecker checks a compacted topic. In addition to the checks of topicLog, each scan that
// reaches the end must result in the table that the committed records before that end describe.
//
// A scan may take so long that it reads a value, and then misses the tombstone because that has
// expired. Only scans that take less than half of the tombstones' retention can therefore prove
// that a key was resurrected. The other half allows for the time that a pass takes.
type compactionChecker struct {
	topicLog
	quickScanMax time.Duration

	// These count the scans that reached the end, those of them that were quick, and those that
	// lacked a superseded record.
	finished, quick, compacted int
	// expiredTombstones counts how often a scan had no record at all for a deleted key.
	expiredTombstones int
}

// keyWrites is what was written to one key.
type keyWrites struct {
	committed []keyWrite // by offset
	// doubtful holds the tombstones that nobody has seen, and that may have taken effect.
	doubtful []*loggedRecord
}

type keyWrite struct {
	id uint64
	*loggedRecord
}

func newCompactionChecker(w *history.Workload, nodes []string) *compactionChecker {
	retention := time.Duration(w.TombstoneMillis) * time.Millisecond
	return &compactionChecker{topicLog: newTopicLog("compaction", w, nodes), quickScanMax: retention / 2}
}

// Finish implements Checker.
func (c *compactionChecker) Finish() Result {
	transactions := c.checkTransactions()
	c.checkJobs()
	c.checkFinalScans()
	for _, p := range c.partitions {
		keys := c.keysOf(p)
		for _, s := range c.scans {
			if s.partition == p && s.endedAt != 0 {
				c.checkScan(s, keys)
			}
		}
	}
	if c.compacted == 0 {
		c.markUnknown("no read shows that compaction has removed a record")
	}
	if c.quick == 0 {
		c.markUnknown("no read took less than %v", c.quickScanMax)
	}
	return c.result("%d reads of a whole partition, %d of them after a compaction, which lacked %d expired tombstones; %s",
		c.finished, c.compacted, c.expiredTombstones, transactions)
}

func (c *compactionChecker) keysOf(p *loggedPartition) map[string]*keyWrites {
	keys := map[string]*keyWrites{}
	for id, r := range c.records.all() {
		if r.partition != p {
			continue
		}
		k := keys[r.key]
		if k == nil {
			k = &keyWrites{}
			keys[r.key] = k
		}
		switch {
		case r.placed && c.isCommitted(r):
			k.committed = append(k.committed, keyWrite{id, r})
		case r.tombstone && (r.transaction == 0 || c.transactions.at(r.transaction).mayHaveCommitted()):
			k.doubtful = append(k.doubtful, r)
		}
	}
	for _, k := range keys {
		slices.SortFunc(k.committed, func(a, b keyWrite) int { return cmp.Compare(a.offset, b.offset) })
	}
	return keys
}

func (c *compactionChecker) checkScan(s *scan, keys map[string]*keyWrites) {
	written := 0
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		k := keys[key]
		n, _ := slices.BinarySearchFunc(k.committed, s.next, func(w keyWrite, end uint64) int { return cmp.Compare(w.offset, end) })
		written += n
		if n > 0 {
			c.checkKey(s, k, k.committed[n-1])
		}
	}
	c.finished++
	if c.isQuick(s) {
		c.quick++
	}
	if s.reads < written {
		c.compacted++
	}
}

func (c *compactionChecker) isQuick(s *scan) bool {
	return time.Duration(s.ended-s.began) < c.quickScanMax
}

// checkKey compares the last record that a scan has read of a key with the latest committed one.
func (c *compactionChecker) checkKey(s *scan, k *keyWrites, latest keyWrite) {
	id, hasRecord := s.latest[latest.key]
	got := c.records.at(id)
	switch {
	case hasRecord && got.offset >= latest.offset: // A later record is an aborted read.
	case !latest.tombstone:
		mayBeDeleted := k.mayBeDeleted(latest.offset, s.next) && (!hasRecord || !c.isQuick(s))
		if !mayBeDeleted {
			c.addAnomaly(Anomaly{Kind: Lost, ID: latest.id, Index: s.endedAt},
				"is the latest value of the key %s, at offset %d of %s, but a reader on %s did not get it",
				latest.key, latest.offset, s.partition.name, s.node)
		}
	case !hasRecord:
		c.expiredTombstones++
	case !got.tombstone && c.isQuick(s):
		c.addAnomaly(Anomaly{Kind: Resurrected, ID: id, Index: s.endedAt},
			"is the value of the key %s for a reader on %s, although message %d deleted that key at offset %d of %s",
			latest.key, s.node, latest.id, latest.offset, s.partition.name)
	}
}

// mayBeDeleted reports whether a doubtful tombstone can be between two offsets.
func (k *keyWrites) mayBeDeleted(after, before uint64) bool {
	return slices.ContainsFunc(k.doubtful, func(r *loggedRecord) bool {
		return !r.placed || after < r.offset && r.offset < before
	})
}
