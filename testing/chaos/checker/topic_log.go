package checker

import "github.com/triagemq/triagemq/testing/chaos/history"

// topicLog is the part that transformChecker and compactionChecker share. It learns which records a
// topic has from their producers, from read_committed readers and from the jobs of a feed. It
// checks that all of them agree, and that exactly the committed transactions are visible.
//
// A commit with an unknown outcome counts as committed if any of its records was read or became a
// job. Otherwise, it may or may not have committed.
type topicLog struct {
	findings
	nodes        []string
	drain        drainState
	records      table[loggedRecord]
	transactions table[loggedTransaction]
	partitions   []*loggedPartition
	byName       map[string]*loggedPartition
	scans        []*scan           // in the order in which they began
	latestScans  map[scanKey]*scan // the current one of each reader
}

// loggedRecord records what happened to one record.
type loggedRecord struct {
	partition   *loggedPartition // nil if no producer sent it
	transaction uint64           // 0 if it has none
	source      uint64
	key         string
	tombstone   bool

	acknowledged bool
	placed       bool // offset is known, from the acknowledgement or from a read
	offset       uint64
	read         bool
	jobs         copyCounter
	seenAt       uint32 // index of the first read or delivery; 0 if none
}

type loggedPartition struct {
	name     string
	sequence table[uint64] // record ID by offset; 0 if unknown
	// isStable is set once all transactions have ended, and isFed once the feed is at the end.
	isStable, isFed bool
}

type scanKey struct {
	process   int
	partition *loggedPartition
}

// scan is one read of a partition from its start.
type scan struct {
	partition *loggedPartition
	node      string
	isFinal   bool   // it began after all transactions had ended
	reads     int    // the number of records
	next      uint64 // it has read everything before this offset
	endedAt   uint64 // index of the event at which it reached the end; 0 if it did not

	began, ended int64
	latest       map[string]uint64 // ID of the last record that it read, by key
}

func newTopicLog(checker string, w *history.Workload, nodes []string) topicLog {
	l := topicLog{
		findings: newFindings(checker, w.Name), nodes: nodes, drain: newDrainState(w),
		byName: map[string]*loggedPartition{}, latestScans: map[scanKey]*scan{},
	}
	for _, s := range w.Streams {
		p := &loggedPartition{name: s.Name}
		l.partitions, l.byName[s.Name] = append(l.partitions, p), p
	}
	return l
}

// Observe implements Checker.
func (l *topicLog) Observe(e *history.Event) {
	if e.Workload != l.workload {
		return
	}
	switch e.F {
	case "transact", "rollback":
		l.transactions.at(e.Value.ID).observe(e)
	case "deliver", "ack":
		l.observeJob(e)
	case "left":
		l.drain.observe(e)
	case "lag":
		l.observeLag(e)
	default:
		if p := l.byName[e.Value.Queue]; p != nil {
			l.observePartition(p, e)
		}
	}
}

func (l *topicLog) observePartition(p *loggedPartition, e *history.Event) {
	key := scanKey{e.Process, p}
	switch s := l.latestScans[key]; {
	case e.F == "publish", e.F == "write":
		l.observeWrite(p, e)
	case e.F == "assign":
		s = &scan{partition: p, node: e.Node, isFinal: p.isStable, began: e.Time, latest: map[string]uint64{}}
		l.scans, l.latestScans[key] = append(l.scans, s), s
	case s == nil:
	case e.F == "read":
		l.observeRead(s, e)
	case e.F == "end":
		s.next, s.endedAt, s.ended = e.Value.Offset, e.Index, e.Time
	}
}

func (l *topicLog) observeWrite(p *loggedPartition, e *history.Event) {
	v := &e.Value
	r := l.records.at(v.ID)
	switch e.Type {
	case history.Invoke:
		*r = loggedRecord{partition: p, transaction: v.Transaction, source: v.Source, key: v.Key, tombstone: v.Tombstone}
		if v.Transaction != 0 {
			t := l.transactions.at(v.Transaction)
			t.records = append(t.records, v.ID)
		}
	case history.OK:
		r.acknowledged = true
		l.place(r, e)
	}
}

// place checks the offset that an acknowledgement or a read gives a record.
func (l *topicLog) place(r *loggedRecord, e *history.Event) {
	v := &e.Value
	known := r.partition.sequence.at(v.Offset)
	switch {
	case *known == v.ID:
	case *known != 0:
		l.addAnomaly(Anomaly{Kind: Forked, ID: v.ID, Index: e.Index},
			"is at offset %d of %s, where message %d is too", v.Offset, v.Queue, *known)
	case r.placed:
		*known = v.ID
		l.addAnomaly(Anomaly{Kind: Duplicate, ID: v.ID, Index: e.Index},
			"is at the offsets %d and %d of %s", r.offset, v.Offset, v.Queue)
	default:
		*known, r.placed, r.offset = v.ID, true, v.Offset
	}
}

func (l *topicLog) observeRead(s *scan, e *history.Event) {
	v := &e.Value
	if v.Offset < s.next {
		l.addAnomaly(Anomaly{Kind: Reordered, ID: v.ID, Index: e.Index},
			"was read at offset %d of %s by a consumer that had passed that offset", v.Offset, v.Queue)
		return
	}
	s.next = v.Offset + 1
	r := l.records.at(v.ID)
	if r.partition != s.partition || r.key != v.Key || r.tombstone != v.Tombstone {
		l.addAnomaly(Anomaly{Kind: Phantom, ID: v.ID, Index: e.Index},
			"was read at offset %d of %s, but no such record was produced to that partition", v.Offset, v.Queue)
		return
	}
	l.place(r, e)
	r.read = true
	r.markSeen(e)
	s.reads++
	s.latest[r.key] = v.ID
}

func (r *loggedRecord) markSeen(e *history.Event) {
	if r.seenAt == 0 {
		r.seenAt = eventIndex(e)
	}
}

func (l *topicLog) observeJob(e *history.Event) {
	id := e.Value.ID
	r := l.records.at(id)
	if r.partition == nil {
		l.addAnomaly(Anomaly{Kind: Phantom, ID: id, Index: e.Index}, "became a job, but was never produced")
		return
	}
	r.markSeen(e)
	if r.jobs.observe(e) {
		l.addAnomaly(Anomaly{Kind: Duplicate, ID: id, Index: e.Index}, "became more than one job")
	}
}

func (l *topicLog) observeLag(e *history.Event) {
	v := &e.Value
	switch p := l.byName[v.Queue]; {
	case v.Count > 0:
		l.addAnomaly(Anomaly{Kind: Stuck, Index: e.Index},
			"the %s stayed %d offsets behind the end of %s", v.Consumer, v.Count, v.Queue)
	case p == nil:
	case v.Consumer == history.LagOfStableOffset:
		p.isStable = true
	case v.Consumer == history.LagOfFeed:
		p.isFed = true
	}
}

// isCommitted reports whether a record is known to be visible. It needs checkTransactions.
func (l *topicLog) isCommitted(r *loggedRecord) bool {
	if r.transaction != 0 {
		return l.transactions.at(r.transaction).isCommitted
	}
	return r.acknowledged || r.seenAt != 0
}

// checkFinalScans checks that the final scans reach every acknowledged and committed record. One
// with an unknown outcome can be appended after them. It reports whether all nodes have such scans.
func (l *topicLog) checkFinalScans() (complete bool) {
	complete = true
	for _, p := range l.partitions {
		var last, end uint64 // the last such record, and the offset after it
		for offset, id := range p.sequence.all() {
			if r := l.records.at(*id); r.acknowledged && l.isCommitted(r) {
				last, end = *id, offset+1
			}
		}
		finished := map[string]bool{}
		for _, s := range l.scans {
			if s.partition != p || !s.isFinal || s.endedAt == 0 {
				continue
			}
			finished[s.node] = true
			if s.next < end {
				l.addAnomaly(Anomaly{Kind: Lost, ID: last, Index: s.endedAt},
					"was acknowledged at offset %d, but %s ends before it on %s", end-1, p.name, s.node)
			}
		}
		for _, node := range l.nodes {
			if !finished[node] {
				complete = false
				l.markUnknown("the final read of %s on %s did not finish", p.name, node)
			}
		}
	}
	return complete
}

// checkJobs checks that each committed record has become a job.
func (l *topicLog) checkJobs() {
	l.requireDrained(&l.drain)
	for _, p := range l.partitions {
		if !p.isFed {
			l.markUnknown("the feed did not reach the end of %s", p.name)
			return
		}
	}
	if !l.drain.empty() {
		return
	}
	hasJob := func(r *loggedRecord) bool { return r.jobs.copies() > 0 }
	l.checkAtomicity("among the feed's jobs", hasJob)
	for id, r := range l.records.all() {
		if r.transaction == 0 && r.acknowledged && !hasJob(r) {
			l.addAnomaly(Anomaly{Kind: Lost, ID: id}, "was acknowledged, but did not become a job")
		}
	}
}
