package fsm

import (
	"math"
	"slices"

	"github.com/triagemq/triagemq/fsm/internal/record"
	"github.com/triagemq/triagemq/fsm/stream"
)

// Streams describes the segments that the snapshot needs, in order of serial. The snapshot itself
// contains only these descriptions, so the caller must store the segment files with it.
func (sn *Snapshot) Streams() []stream.View { return sn.streams }

// encode appends what a stream adds to the encoding of its queue. A nil partition adds nothing.
func (p *partition) encode(dst []byte) []byte {
	if p == nil {
		return dst
	}
	v := p.log.View()
	dst = record.PutUint(record.PutUint(dst, v.FirstStored()), uint64(v.Len()))
	for s := range v.Segments() {
		dst = record.PutInt(record.PutInt(record.PutUint(dst, s.Next-s.First), s.FirstMillis), s.LastMillis)
		dst = record.PutUint(record.PutUint(record.PutUint(dst, uint64(s.RecordsEnd)), uint64(s.Bytes)), uint64(s.CRC))
	}
	dst = record.PutUint(dst, uint64(len(v.Index)))
	for _, e := range v.Index {
		dst = record.PutUint(record.PutInt(record.PutUint(dst, e.Offset), e.TimeMillis), uint64(e.Position))
	}
	dst = record.PutUint(dst, uint64(len(p.offsets)))
	for _, o := range p.offsets {
		dst = record.PutUint(record.PutUint(record.PutText(dst, o.name), o.epoch), o.activeEpoch)
		dst = record.PutInt(record.PutUint(dst, o.position.Offset), o.position.TimeMillis)
		dst = record.PutUint(record.PutInt(dst, o.movedMillis), o.missed)
	}
	dst = record.PutUintField(encodeTopicFields(dst, v), fieldQueueIDPrefix, p.idPrefix)
	dst = record.PutUintField(dst, fieldQueueForgottenProducer, p.forgottenProducer)
	dst = encodeOlderEnds(dst, p.olderEnds)
	dst = encodeTransactionFields(encodeSegmentCounts(dst, v), v)
	return encodeCompaction(dst, v)
}

// encodeSegmentCounts appends what markers and compaction add to the descriptions of segments.
func encodeSegmentCounts(dst []byte, v *stream.View) []byte {
	if v.Vacant == 0 { // Each abort marker is a vacant offset.
		return dst
	}
	var value []byte
	for s := range v.Segments() {
		value = record.PutUint(value, uint64(s.Vacant))
		value = record.PutUint(record.PutUint(value, uint64(s.AbortedCount)), s.AbortedFrom)
	}
	return record.PutField(dst, fieldQueueSegmentCounts, value)
}

func (r *restorer) segmentCounts(v *stream.View) {
	read := func(s *stream.Segment) {
		s.Vacant = r.Uint32()
		s.AbortedCount, s.AbortedFrom = uint16(r.Uint(stream.AbortedRangesMax)), r.Uint(math.MaxInt64)
	}
	r.Field(fieldQueueSegmentCounts, func() {
		for i := range v.Sealed {
			read(&v.Sealed[i])
		}
		if v.Tail.Bytes > 0 {
			read(&v.Tail)
		}
	})
}

// encodeTransactionFields appends a stream's oldest open transaction, its uncommitted end, and the
// aborted ranges of its newest segment.
func encodeTransactionFields(dst []byte, v *stream.View) []byte {
	if !v.HasOpen && v.FinalUncommitted == 0 && len(v.Aborted) == 0 {
		return dst
	}
	value := record.PutUint([]byte{record.Bits(v.HasOpen)}, v.OpenFrom)
	value = record.PutUint(record.PutUint(value, v.FinalMarkers), v.FinalUncommitted)
	value = record.PutUint(value, uint64(len(v.Aborted)))
	for _, a := range v.Aborted {
		value = record.PutUint(record.PutUint(record.PutInt(value, a.ProducerID), a.First), a.Marker)
	}
	return record.PutField(dst, fieldQueueTransactions, value)
}

func (r *restorer) transactionFields(v *stream.View) {
	r.Field(fieldQueueTransactions, func() {
		v.HasOpen, v.OpenFrom = r.Uint(1) == 1, r.Uint(math.MaxInt64)
		v.FinalMarkers, v.FinalUncommitted = r.Uint(math.MaxInt64), r.Uint(math.MaxInt64)
		for n := r.Uint(stream.AbortedRangesMax); n > 0 && r.Err == nil; n-- {
			a := stream.AbortedRange{ProducerID: r.Int(), First: r.Uint(math.MaxInt64), Marker: r.Uint(math.MaxInt64)}
			v.Aborted = append(v.Aborted, a)
		}
	})
}

// stream reads what partition.encode wrote.
func (r *restorer) stream(q *queue) {
	view := r.streamView(q.serial)
	q.stream = &partition{queue: q}
	r.s.streams.all = append(r.s.streams.all, q.stream)
	for n := r.Count(); n > 0 && r.Err == nil; n-- {
		o := &storedOffset{name: r.Text(), epoch: r.Serial(), activeEpoch: r.Serial(), position: stream.Position{Offset: r.Uint(math.MaxInt64), TimeMillis: r.Int()}}
		o.movedMillis, o.missed = r.Int(), r.Uint(math.MaxUint64)
		q.stream.offsets = append(q.stream.offsets, o)
	}
	r.topicFields(&view)
	q.stream.idPrefix = r.UintField(fieldQueueIDPrefix)
	q.stream.forgottenProducer = r.UintField(fieldQueueForgottenProducer)
	q.stream.olderEnds = r.olderEnds(q)
	r.segmentCounts(&view)
	r.transactionFields(&view)
	r.compaction(&view)
	log, err := stream.RestoreLog(view)
	if err != nil {
		r.Fail(err)
	}
	q.stream.log = log
	r.s.recountStream(q.stream)
	if !q.stream.offsetsValid() {
		r.Fail(record.ErrValue)
	}
}

func (r *restorer) streamView(serial uint64) stream.View {
	v := stream.View{Serial: serial, Next: r.Uint(math.MaxInt64)}
	for n := r.Count(); n > 0 && r.Err == nil; n-- {
		s := stream.Segment{SegmentID: stream.SegmentID{Stream: serial, First: v.Next}}
		s.Next, s.FirstMillis, s.LastMillis = s.First+r.Uint(math.MaxUint32), r.Int(), r.Int()
		s.RecordsEnd, s.Bytes, s.CRC = r.Uint32(), r.Uint32(), r.Uint32()
		if v.Next = s.Next; n > 1 || s.Sealed() {
			v.Sealed = append(v.Sealed, s)
		} else {
			v.Tail = s
		}
	}
	for n := r.Count(); n > 0 && r.Err == nil; n-- {
		v.Index = append(v.Index, stream.IndexEntry{Offset: r.Uint(math.MaxInt64), TimeMillis: r.Int(), Position: r.Uint32()})
	}
	return v
}

// encodeName appends what a stream's consumer adds to the encoding of a consumer.
func (c *consumer) encodeName(dst []byte) []byte {
	if c.queue.stream == nil {
		return dst
	}
	return c.partition.encode(record.PutText(dst, c.offsetName()))
}

// offsetName returns the consumer's x-stream-consumer-name, or "" if it has none.
func (c *consumer) offsetName() string {
	if c.offset == nil {
		return ""
	}
	return c.offset.name
}

// consumerName reads what consumer.encodeName wrote.
func (r *restorer) consumerName(c *consumer) {
	if c.queue.stream == nil {
		return
	}
	name := r.Text()
	c.partition = r.partitionChoice(c.queue.stream)
	if name != "" {
		if c.offset, _ = c.source().findOffset(name); c.offset == nil {
			r.Fail(record.ErrReference)
			return
		}
		c.offset.consumers = append(c.offset.consumers, c)
	}
}

// offsetsValid reports whether the stored offsets are sorted by name, have consistent epochs and
// lie within the stream.
func (p *partition) offsetsValid() bool {
	v, previous := p.log.View(), ""
	for _, o := range p.offsets {
		if o.name <= previous || o.activeEpoch > o.epoch || o.position.Offset < v.First() || o.position.Offset > v.Next {
			return false
		}
		previous = o.name
	}
	return true
}

// checkStream verifies the invariants of a queue that may be a stream.
func (k *checker) checkStream(q *queue) {
	if q.args.Stream.On != (q.stream != nil) || slices.Contains(k.s.streams.all, q.stream) != (q.stream != nil) {
		k.Failf("queue %d is only partly a stream", q.serial)
	}
	if q.stream == nil {
		return
	}
	if err := q.stream.log.Check(); err != nil {
		k.Failf("stream %d: %v", q.serial, err)
	}
	if q.stream.log.View().LastMillis() > k.s.env.NowMillis && k.s.clockSteps.count == 0 {
		k.Failf("stream %d has a message from the future", q.serial)
	}
	if q.ready()+q.unacked()+q.delayed() > 0 || q.waiting.first != nil || q.scheduler != nil {
		k.Failf("stream %d is used as a queue", q.serial)
	}
	if dueMillis, ok := q.args.Stream.Due(q.stream.log.View()); ok && (q.DeadlineMillis == 0 || q.DeadlineMillis > max(dueMillis, k.s.env.Pause.UntilMillis)) {
		k.Failf("stream %d has no deadline for its oldest segment", q.serial)
	}
	if !q.stream.offsetsValid() {
		k.Failf("stream %d has an invalid stored offset", q.serial)
	}
	for _, o := range q.stream.offsets {
		named := slices.DeleteFunc(slices.Clone(q.stream.topic().queue.consumers), func(c *consumer) bool { return c.offset != o })
		if !slices.Equal(named, o.consumers) {
			k.Failf("the name %q of stream %d lists the wrong consumers", o.name, q.serial)
		}
	}
}
