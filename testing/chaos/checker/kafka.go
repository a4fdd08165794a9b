package checker

import "github.com/triagemq/triagemq/testing/chaos/history"

// kafkaChecker checks the partitions of a topic and the consumer group that reads them. The jobs of
// the topic's feed are left to totalChecker and onceChecker.
//
// Unlike the streams of streamChecker, each partition has a sequence of its own, and retention
// removes nothing.
type kafkaChecker struct {
	findings
	nodes      []string
	records    table[kafkaRecord]
	partitions []*partitionState
	byName     map[string]*partitionState
	readers    map[readerKey]*partitionReader

	reads, commits, resumes int
}

// kafkaRecord records what happened to one record.
type kafkaRecord struct {
	publishState
	producer        int
	partition       *partitionState // the one that the producer chose
	confirmedAt     uint32          // index of the acknowledgement; 0 if none
	confirmedOffset uint64
	read            bool
	offset          uint64 // where it was read first
}

type partitionState struct {
	name     string
	sequence table[uint64]     // record ID by offset; 0 if no reader has seen the offset
	length   uint64            // the highest offset seen, plus 1
	ends     map[string]uint64 // where the final read ended, by node

	groupNext uint64 // the highest offset that the group has read, plus 1
	// resumeMin is the lowest offset that the group can have stored. It is not the last confirmed
	// commit, because an earlier commit that the client has retried can still take effect, until
	// the next rebalance.
	resumeMin uint64
}

type readerKey struct {
	process   int
	partition *partitionState
}

// partitionReader is a final read of a partition, or one assignment of it to a member of the group.
type partitionReader struct {
	member      bool
	reading     bool   // a record has arrived
	first, next uint64 // the first offset received, and the one expected next
	resumeMin   uint64 // that of the partition when it was assigned
}

func newKafkaChecker(w *history.Workload, nodes []string) *kafkaChecker {
	c := &kafkaChecker{
		findings: newFindings("kafka", w.Name), nodes: nodes,
		byName: map[string]*partitionState{}, readers: map[readerKey]*partitionReader{},
	}
	for _, s := range w.Streams {
		p := &partitionState{name: s.Name, ends: map[string]uint64{}}
		c.partitions, c.byName[s.Name] = append(c.partitions, p), p
	}
	return c
}

// Observe implements Checker.
func (c *kafkaChecker) Observe(e *history.Event) {
	p := c.byName[e.Value.Queue]
	if e.Workload != c.workload || p == nil {
		return
	}
	key := readerKey{e.Process, p}
	switch r := c.readers[key]; {
	case e.F == "publish":
		c.observePublish(p, e)
	case e.F == "assign":
		c.readers[key] = &partitionReader{member: e.Value.Consumer != "", resumeMin: p.resumeMin}
	case e.F == "lag" && e.Value.Count > 0:
		c.addAnomaly(Anomaly{Kind: Stuck, Index: e.Index},
			"the group did not receive the last %d records of %s", e.Value.Count, p.name)
	case r == nil:
	case e.F == "read":
		c.reads++
		c.checkRecord(p, e)
		c.checkPosition(p, r, e)
	case e.F == "commit" && r.reading:
		c.commits++
		p.resumeMin = max(p.resumeMin, r.first+1)
	case e.F == "end":
		p.ends[e.Node] = r.next
	}
}

func (c *kafkaChecker) observePublish(p *partitionState, e *history.Event) {
	m := c.records.at(e.Value.ID)
	m.observe(e)
	switch e.Type {
	case history.Invoke:
		m.producer, m.partition = e.Value.Producer, p
	case history.OK:
		m.confirmedAt, m.confirmedOffset = eventIndex(e), e.Value.Offset
	}
}

// checkRecord compares a read with the partition's sequence, and adds it if the offset is new.
func (c *kafkaChecker) checkRecord(p *partitionState, e *history.Event) {
	v := &e.Value
	report := func(kind, format string, values ...any) {
		c.addAnomaly(Anomaly{Kind: kind, ID: v.ID, Index: e.Index}, "was read at offset %d of %s, "+format,
			append([]any{v.Offset, p.name}, values...)...)
	}
	m, known := c.records.at(v.ID), p.sequence.at(v.Offset)
	p.length = max(p.length, v.Offset+1)
	switch {
	case m.partition != p:
		report(Phantom, "but was never produced to that partition")
	case *known == v.ID:
	case *known != 0:
		report(Forked, "where another reader got message %d", *known)
	case m.read:
		*known = v.ID
		report(Duplicate, "and also at offset %d", m.offset)
	default:
		*known, m.read, m.offset = v.ID, true, v.Offset
	}
}

// checkPosition checks that a read has the offset that its reader must receive next. A member may
// begin with records that the group has read before.
func (c *kafkaChecker) checkPosition(p *partitionState, r *partitionReader, e *history.Event) {
	offset := e.Value.Offset
	at := Anomaly{ID: e.Value.ID, Index: e.Index}
	if !r.reading {
		r.reading, r.first = true, offset
		if r.member {
			r.next = min(offset, p.groupNext)
			c.checkResume(p, r, at)
		}
	}
	switch {
	case offset > r.next:
		at.Kind = Gap
		c.addAnomaly(at, "was read at offset %d of %s by a consumer that skipped offset %d", offset, p.name, r.next)
	case offset < r.next:
		at.Kind = Reordered
		c.addAnomaly(at, "was read at offset %d of %s by a consumer that expected offset %d", offset, p.name, r.next)
	}
	r.next = offset + 1
	if r.member {
		p.groupNext = max(p.groupNext, r.next)
	}
}

func (c *kafkaChecker) checkResume(p *partitionState, r *partitionReader, at Anomaly) {
	if r.first > 0 {
		c.resumes++
	}
	if r.first < r.resumeMin {
		at.Kind = Stale
		c.addAnomaly(at, "was read again at offset %d of %s, although the group had committed at least offset %d",
			r.first, p.name, r.resumeMin)
	}
}

// Finish implements Checker.
func (c *kafkaChecker) Finish() Result {
	complete, length := true, uint64(0)
	for _, p := range c.partitions {
		c.checkOrder(p)
		complete = c.checkEnds(p) && complete
		length += p.length
	}
	for id, m := range c.records.all() {
		switch {
		case m.confirmedAt == 0:
		case !m.read && complete:
			c.addAnomaly(Anomaly{Kind: Lost, ID: id}, "was acknowledged but is not in %s", m.partition.name)
		case m.read && m.offset != m.confirmedOffset:
			c.addAnomaly(Anomaly{Kind: Misplaced, ID: id}, "was acknowledged at offset %d of %s, but is at offset %d",
				m.confirmedOffset, m.partition.name, m.offset)
		}
	}
	if c.resumes == 0 {
		c.markUnknown("no member of the group resumed from a committed offset")
	}
	return c.result("%d records in %d partitions, %d reads, %d commits, %d resumptions from a committed offset",
		length, len(c.partitions), c.reads, c.commits, c.resumes)
}

// checkOrder checks that no record follows a later one of its producer, or one that was produced
// after its acknowledgement.
func (c *kafkaChecker) checkOrder(p *partitionState) {
	var latest uint64            // the record that was produced last, of those before offset
	latestOf := map[int]uint64{} // the same for each producer
	for offset := range p.length {
		id := *p.sequence.at(offset)
		m := *c.records.at(id)
		if id == 0 || m.offset != offset {
			continue // A duplicate has been reported already.
		}
		at, latestInvoked := Anomaly{Kind: Reordered, ID: id}, c.records.at(latest).invoked
		switch {
		case id < latestOf[m.producer]:
			c.addAnomaly(at, "is at offset %d of %s, behind message %d, which its producer sent later",
				offset, p.name, latestOf[m.producer])
		case m.confirmedAt != 0 && m.confirmedAt < latestInvoked:
			c.addAnomaly(at, "is at offset %d of %s, behind message %d, which was sent after its acknowledgement",
				offset, p.name, latest)
		case m.invoked > latestInvoked:
			latest = id
		}
		latestOf[m.producer] = max(latestOf[m.producer], id)
	}
}

// checkEnds checks that every node has all acknowledged records of a partition that any reader has
// seen, and that the group has read them. A record with an unknown outcome can be appended after a
// final read. checkEnds reports whether all final reads are complete.
func (c *kafkaChecker) checkEnds(p *partitionState) (complete bool) {
	var last, end uint64 // the last acknowledged record, and the offset after it
	for offset, id := range p.sequence.all() {
		if c.records.at(*id).confirmedAt != 0 {
			last, end = *id, offset+1
		}
	}
	if p.groupNext < end {
		c.markUnknown("the group did not reach the end of %s", p.name)
	}
	complete = true
	for _, node := range c.nodes {
		next, finished := p.ends[node]
		switch {
		case !finished:
			complete = false
			c.markUnknown("the final read of %s on %s did not finish", p.name, node)
		case next < end:
			c.addAnomaly(Anomaly{Kind: Lost, ID: last},
				"was read at offset %d, but %s ends before it on %s", end-1, p.name, node)
		}
	}
	return complete
}
