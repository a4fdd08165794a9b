package fsm

import (
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/internal/record"
)

// This file defines the canonical encodings of the objects, which snapshots and digests (state
// checksums) use. Fields that a restore can rebuild (derived) or that may differ between replicas
// (node-local) are left out. snapshot_restore.go reads the fields in the same order. New fields are
// tagged (see package record).

// These constants identify the kind of an encoded continuation, which is bulk work that is left for
// later log entries.
const (
	continuationDrain uint8 = iota + 1
	continuationEvict
	continuationSettle
	continuationOverflow
	continuationReindex
)

// encodeObjects encodes the head and the early kinds. It returns frozen copies of the deduplication
// windows, which the caller writes next.
func (s *State) encodeObjects(dst []byte, all *allObjects) (objects []byte, ids []idWindow) {
	dst = record.PutUint(dst, s.applied)
	dst = s.encodeHead(dst)
	dst = s.encodeKinds(dst, earlyKinds, all)
	if s.env.Level >= idWindowKind.level {
		windows := all.idWindows()
		dst = record.PutUint(dst, uint64(len(windows)))
		for _, w := range windows {
			ids = append(ids, w.frozen())
		}
	}
	return dst, ids
}

// allObjects lists the objects of all virtual hosts and origins. Each list is sorted by serial.
type allObjects struct {
	vhosts    []*vhost
	sessions  []*session
	exchanges []*exchange
	queues    []*queue
	bindings  []*binding
	channels  []*channel
	consumers []*consumer
}

func (s *State) collectObjects() (all allObjects) {
	//fsm:unordered sorted by serial below
	for _, o := range s.origins {
		all.sessions = append(all.sessions, kernel.BySerial(o.sessions)...)
	}
	all.vhosts = kernel.BySerial(s.vhosts)
	for _, v := range all.vhosts {
		all.exchanges = append(all.exchanges, kernel.BySerial(v.exchanges)...)
		all.queues = append(all.queues, kernel.BySerial(v.queues)...)
	}
	for _, x := range all.exchanges {
		all.bindings = append(all.bindings, kernel.BySerial(x.outbound)...)
	}
	for _, ses := range all.sessions {
		all.channels = append(all.channels, kernel.BySerial(ses.channels)...)
	}
	for _, q := range all.queues {
		all.consumers = append(all.consumers, q.consumers...)
	}
	kernel.SortBySerial(all.sessions)
	kernel.SortBySerial(all.exchanges)
	kernel.SortBySerial(all.queues)
	kernel.SortBySerial(all.bindings)
	kernel.SortBySerial(all.channels)
	kernel.SortBySerial(all.consumers)
	return all
}

// encodeHead encodes the state that belongs to no object, such as counters and continuations.
func (s *State) encodeHead(dst []byte) []byte {
	dst = append(dst, record.KindHead)
	dst = record.PutInt(dst, s.env.NowMillis)
	dst = record.PutUint(dst, uint64(s.env.Level))
	version := record.VersionAt(s.env.Level)
	if version != record.Fixed {
		dst = append(dst, uint8(version))
	}
	dst = record.PutUint(dst, s.env.LastSerial)
	dst = record.PutUint(dst, s.lastDelivery)
	lags := s.clockLag != command.ClockLag{}
	dst = append(dst, record.Bits(s.users.Initialized, lags))
	if lags {
		dst = record.PutUint(record.PutUint(dst, s.clockLag.Term), uint64(s.clockLag.Millis))
	}
	var orphans []*generation
	//fsm:unordered sorted by serial below
	for _, gen := range s.generations {
		if gen.queue == nil && gen.exchange == nil {
			orphans = append(orphans, gen)
		}
	}
	dst = encodeGenerations(dst, kernel.SortBySerial(orphans))
	dst = record.PutUint(dst, uint64(len(s.continuations)))
	for _, cont := range s.continuations {
		dst = cont.encode(dst, s.env.Level)
	}
	if s.env.Level >= feature.LevelExactlyOnce {
		dst = s.timeIndex.encode(dst)
	}
	dst = s.encodeHeadFields(s.encodeNextHead(dst), orphans)
	return version.End(dst)
}

func (cont *continuation) encode(dst []byte, level uint32) []byte {
	switch {
	case cont.generation != nil:
		return record.PutUint(append(dst, continuationDrain), cont.generation.serial)
	case cont.evicted != 0:
		return record.PutUint(record.PutUint(append(dst, continuationEvict), cont.channelSerial), cont.evicted)
	case cont.overflowSerial != 0:
		return record.PutUint(append(dst, continuationOverflow), cont.overflowSerial)
	case cont.reindexSerial != 0:
		return record.PutUint(append(dst, continuationReindex), cont.reindexSerial)
	}
	dst = record.PutUint(append(dst, continuationSettle), cont.channelSerial)
	dst = append(record.PutUint(dst, cont.upTo), uint8(cont.settlement.kind))
	if level >= feature.Level3 {
		dst = record.PutInt(record.PutText(dst, cont.settlement.reason), cont.settlement.pauseMillis)
	}
	return dst
}

// encodeGenerations encodes the state of message lists, without the messages themselves.
func encodeGenerations(dst []byte, generations []*generation) []byte {
	dst = record.PutUint(dst, uint64(len(generations)))
	for _, gen := range generations {
		dst = record.PutUint(dst, gen.serial)
		hasPauses := slices.ContainsFunc(gen.deferred, func(e deferredRequeue) bool { return e.pauseMillis > 0 })
		hasExact := slices.ContainsFunc(gen.deferred, func(e deferredRequeue) bool { return e.isExactPause })
		dst = append(dst, record.Bits(gen.draining, hasPauses, hasExact))
		dst = record.PutUint(dst, uint64(len(gen.deferred)))
		for _, e := range gen.deferred {
			if dst = append(record.PutUint(dst, e.delivery), uint8(e.cause)); hasPauses {
				dst = record.PutInt(dst, e.pauseMillis)
			}
			if hasExact {
				dst = append(dst, record.Bits(e.isExactPause))
			}
		}
	}
	return dst
}

func (o *origin) Encode(dst []byte) []byte {
	dst = append(dst, record.KindOrigin)
	dst = record.PutText(dst, o.node)
	dst = record.PutUint(dst, o.boot)
	dst = append(dst, record.Bits(o.open, o.partialCommands > 0))
	if dst = record.PutUint(dst, o.lastBatch); o.partialCommands > 0 {
		dst = record.PutUint(dst, uint64(o.partialCommands))
	}
	return dst
}

func (v *vhost) Encode(dst []byte) []byte {
	dst = record.PutText(record.PutUint(append(dst, record.KindVHost), v.serial), v.name)
	dst = record.PutText(dst, v.description)
	dst = record.PutText(dst, v.defaultQueueType)
	dst = record.PutTexts(dst, v.tags)
	dst = record.PutInt(record.PutInt(dst, v.connectionsMax), v.queuesMax)
	dst = record.PutField(dst, fieldVHostQuotas, v.quotas.encode())
	dst = record.PutField(dst, fieldVHostJobRecords, v.jobs.encode())
	dst = record.PutUintField(dst, fieldVHostLocked, uint64(v.lockedMillis))
	return record.PutUintField(dst, fieldVHostUnlocked, uint64(v.unlockedMillis))
}

func (p *policy) Encode(dst []byte) []byte {
	dst = record.PutText(append(dst, record.KindPolicy), p.vhost.name)
	dst = record.PutText(append(dst, uint8(p.kind), uint8(p.targets)), p.name)
	dst = record.PutText(dst, p.source)
	dst = record.PutInt(dst, p.priority)
	return record.PutText(dst, p.encoded)
}

func (x *exchange) Encode(dst []byte) []byte {
	dst = record.PutUint(append(dst, record.KindExchange), x.serial)
	dst = record.PutText(dst, x.vhost.name)
	dst = record.PutText(dst, x.name)
	dst = append(dst, uint8(x.kind), record.Bits(x.durable, x.autoDelete, x.internal, x.delayed != nil, x.attributes.Revision != 0))
	dst = x.attributes.Encode(record.PutText(dst, x.arguments))
	return record.PutUintField(dst, fieldExchangeDeadline, uint64(x.DeadlineMillis))
}

func (q *queue) Encode(dst []byte) []byte {
	dst = record.PutUint(append(dst, record.KindQueue), q.serial)
	dst = record.PutText(dst, q.vhost.name)
	dst = record.PutText(dst, q.name)
	dst = append(dst, record.Bits(q.durable, q.autoDelete, q.hadConsumer, q.paused, q.candidateSearch == replicatedSearch, q.hadGet, q.scheduler != nil, q.attributes.Revision != 0))
	dst = record.PutUint(dst, q.owner.serialOrZero())
	dst = record.PutText(dst, q.arguments)
	dst = record.PutInt(dst, q.usedMillis)
	dst = record.PutInt(dst, q.DeadlineMillis)
	dst = encodeGenerations(dst, q.generations)
	exclusive := uint64(0)
	if q.exclusive != nil {
		exclusive = q.exclusive.serial
	}
	dst = record.PutUint(dst, exclusive)
	active := uint64(0)
	if q.active != nil {
		active = q.active.serial
	}
	dst = record.PutUint(dst, active)
	for c := q.waiting.first; c != nil; c = c.next {
		dst = record.PutUint(dst, c.serial)
	}
	dst = record.PutUint(dst, 0) // 0 ends the wait list, because no serial is 0
	dst = q.stream.encode(q.scheduler.encode(q.attributes.Encode(dst)))
	return q.encodeOverrides(q.encodeReportAllowance(q.encodeJobPeriods(dst)))
}

func (ses *session) serialOrZero() uint64 {
	if ses == nil {
		return 0
	}
	return ses.serial
}

func (b *binding) Encode(dst []byte) []byte {
	dst = record.PutUint(append(dst, record.KindBinding), b.serial)
	dst = record.PutUint(dst, b.source.serial)
	dst = record.PutUint(dst, uint64(b.dest.dest()))
	dst = record.PutText(dst, b.key)
	return record.PutText(dst, b.arguments)
}

func (ses *session) Encode(dst []byte) []byte {
	dst = record.PutUint(append(dst, record.KindSession), ses.serial)
	dst = record.PutText(dst, ses.origin.node)
	dst = record.PutUint(dst, uint64(ses.conn))
	dst = record.PutText(dst, ses.vhost.name)
	dst = record.PutText(dst, ses.User)
	dst = record.PutText(dst, ses.name)
	dst = record.PutText(dst, ses.details)
	dst = append(dst, record.Bits(ses.cancelNotify, ses.isolation != isolation{}, ses.shared))
	if o := ses.isolation; o != (isolation{}) {
		dst = record.PutInt(record.PutUint(dst, o.delivery), o.untilMillis)
	}
	return ses.encodeToken(dst)
}

func (ch *channel) Encode(dst []byte) []byte {
	dst = record.PutUint(append(dst, record.KindChannel), ch.serial)
	dst = record.PutUint(dst, ch.session.serial)
	dst = record.PutUint(dst, uint64(ch.number))
	dst = record.PutUint(dst, uint64(ch.incarnation))
	if dst = append(dst, record.Bits(ch.failed, ch.renewedMillis != 0)); ch.renewedMillis != 0 {
		dst = record.PutInt(dst, ch.renewedMillis)
	}
	dst = record.PutUint(dst, ch.lastTag)
	dst = record.PutUint(dst, uint64(ch.prefetchEach))
	dst = record.PutUint(dst, uint64(ch.prefetchShared))
	dst = record.PutUint(dst, ch.lastServed)
	dst = record.PutInt(dst, ch.DeadlineMillis)
	dst = record.PutUints(dst, ch.evicting)
	dst = record.PutUints(dst, ch.unacked.Voids())
	return record.PutField(dst, fieldChannelKeptSlots, ch.encodeKeptSlots())
}

func (c *consumer) Encode(dst []byte) []byte {
	dst = record.PutUint(append(dst, record.KindConsumer), c.serial)
	dst = record.PutUint(dst, c.channel.serial)
	dst = record.PutUint(dst, c.queue.serial)
	dst = record.PutText(dst, c.tag)
	renewed := c.renewedMillis != 0 || c.progress != ""
	if dst = append(dst, record.Bits(c.noAck, c.ownTimeout, renewed)); renewed {
		dst = record.PutText(record.PutInt(dst, c.renewedMillis), c.progress)
	}
	dst = record.PutInt(dst, c.priority)
	dst = record.PutUint(dst, uint64(c.prefetch))
	dst = record.PutInt(dst, c.creditMessages)
	dst = record.PutInt(dst, c.creditBytes)
	dst = c.encodeName(record.PutInt(dst, c.timeoutMillis))
	return record.PutUintField(dst, fieldConsumerReported, uint64(c.reportedMillis))
}
