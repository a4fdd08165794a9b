package fsm

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

// This file defines the canonical encodings of the objects, which snapshots and digests (state
// checksums) use. Integers are varints, strings are prefixed with their length, and each object
// starts with its kind. Fields that a restore can rebuild (derived) or that may differ between
// replicas (node-local) are left out. snapshot_restore.go reads the fields in the same order.
// New fields are tagged (see snapshot_fields.go).

// These constants identify the kind of an encoded object.
const (
	objectHead uint8 = iota + 1
	objectOrigin
	objectVHost
	objectExchange
	objectQueue
	objectBinding
	objectSession
	objectChannel
	objectConsumer
	objectUser
	objectPermission
	objectTopicPermission
	objectPolicy
	objectParameter
	objectProducer
	objectIDWindow
	objectMove
	objectAuditEntry
	objectSignOut
	objectVHostDefaults
	objectSchedule
	objectScheduleProgress
	objectAccessKey
	objectReport
	objectBatchProducer
	objectFeed
	objectGroup
	objectGroupOffset
)

// These constants identify the kind of an encoded continuation, which is bulk work that is left for
// later log entries.
const (
	continuationDrain uint8 = iota + 1
	continuationEvict
	continuationSettle
	continuationOverflow
	continuationReindex
)

func putUint(dst []byte, n uint64) []byte { return binary.AppendUvarint(dst, n) }

// bits packs flags into a byte, with the first flag in bit 0.
func bits(flags ...bool) (b uint8) {
	for i, set := range flags {
		if set {
			b |= 1 << i
		}
	}
	return b
}

func putInt(dst []byte, n int64) []byte { return binary.AppendVarint(dst, n) }

func putText[S string | []byte](dst []byte, s S) []byte {
	return append(putUint(dst, uint64(len(s))), s...)
}

func putTexts(dst []byte, list []string) []byte {
	dst = putUint(dst, uint64(len(list)))
	for _, s := range list {
		dst = putText(dst, s)
	}
	return dst
}

// encodeObjects encodes the state, except for the messages and the deduplication windows. It
// returns frozen copies of the windows, which the caller writes after the objects.
func (s *State) encodeObjects(dst []byte) (objects []byte, ids []idWindow) {
	version := recordVersionAt(s.level)
	dst = putUint(dst, s.applied)
	dst = s.encodeHead(dst)
	origins := make([]*origin, 0, len(s.origins))
	for _, node := range slices.Sorted(maps.Keys(s.origins)) {
		origins = append(origins, s.origins[node])
	}
	dst = encodeAll(dst, version, origins)
	dst = encodeAll(dst, version, bySerial(s.vhosts))
	dst = s.encodeUsers(dst)
	dst = encodeAll(dst, version, s.sortedPolicies())
	dst = encodeAll(dst, version, s.sortedParameters())
	all := s.collectObjects()
	dst = encodeAll(dst, version, all.sessions)
	dst = encodeAll(dst, version, all.exchanges)
	dst = encodeAll(dst, version, sortBySerial(append(s.unlistedStreams(), all.queues...)))
	dst = encodeAll(dst, version, all.bindings)
	dst = encodeAll(dst, version, all.channels)
	dst = encodeAll(dst, version, all.consumers)
	if s.level >= feature.LevelExactlyOnce {
		dst = s.producers.encode(dst, version)
		windows := all.idWindows()
		dst = putUint(dst, uint64(len(windows)))
		for _, w := range windows {
			ids = append(ids, w.frozen())
		}
	}
	return dst, ids
}

// encodeLaterLevels encodes the object lists that feature levels 3 to 5 added. They follow the
// lists of the earlier levels.
func (s *State) encodeLaterLevels(dst []byte) []byte {
	if s.level < feature.Level3 {
		return dst
	}
	version := recordVersionAt(s.level)
	dst = encodeAll(dst, version, s.moves())
	dst = encodeAll(dst, version, s.audit.entries)
	if s.level < feature.Level4 {
		return dst
	}
	dst = encodeAll(dst, version, s.signOuts)
	dst = encodeAll(dst, version, bySerial(s.accessKeys))
	dst = s.encodeDefaultsAndSchedules(dst, version)
	if s.level < feature.Level5 {
		return dst
	}
	dst = encodeAll(dst, version, s.allReports())
	dst = encodeAll(dst, version, s.allBatchProducers())
	dst = s.encodeGroups(dst, version)
	return dst
}

func encodeAll[T object](dst []byte, version recordVersion, objects []T) []byte {
	dst = putUint(dst, uint64(len(objects)))
	for _, o := range objects {
		dst = version.endRecord(o.encode(dst))
	}
	return dst
}

// allObjects lists the objects of all virtual hosts and origins. Each list is sorted by serial.
type allObjects struct {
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
		all.sessions = append(all.sessions, bySerial(o.sessions)...)
	}
	for _, v := range bySerial(s.vhosts) {
		all.exchanges = append(all.exchanges, bySerial(v.exchanges)...)
		all.queues = append(all.queues, bySerial(v.queues)...)
	}
	for _, x := range all.exchanges {
		all.bindings = append(all.bindings, bySerial(x.outbound)...)
	}
	for _, ses := range all.sessions {
		all.channels = append(all.channels, bySerial(ses.channels)...)
	}
	for _, q := range all.queues {
		all.consumers = append(all.consumers, q.consumers...)
	}
	sortBySerial(all.sessions)
	sortBySerial(all.exchanges)
	sortBySerial(all.queues)
	sortBySerial(all.bindings)
	sortBySerial(all.channels)
	sortBySerial(all.consumers)
	return all
}

// encodeHead encodes the state that belongs to no object, such as counters and continuations.
func (s *State) encodeHead(dst []byte) []byte {
	dst = append(dst, objectHead)
	dst = putInt(dst, s.nowMillis)
	dst = putUint(dst, uint64(s.level))
	version := recordVersionAt(s.level)
	if version != recordsFixed {
		dst = append(dst, uint8(version))
	}
	dst = putUint(dst, s.lastSerial)
	dst = putUint(dst, s.lastDelivery)
	lags := s.clockLag != command.ClockLag{}
	dst = append(dst, bits(s.usersInitialized, lags))
	if lags {
		dst = putUint(putUint(dst, s.clockLag.Term), uint64(s.clockLag.Millis))
	}
	var orphans []*generation
	//fsm:unordered sorted by serial below
	for _, gen := range s.generations {
		if gen.queue == nil && gen.exchange == nil {
			orphans = append(orphans, gen)
		}
	}
	dst = encodeGenerations(dst, sortBySerial(orphans))
	dst = putUint(dst, uint64(len(s.continuations)))
	for _, cont := range s.continuations {
		dst = cont.encode(dst, s.level)
	}
	if s.level >= feature.LevelExactlyOnce {
		dst = s.timeIndex.encode(dst)
	}
	dst = s.encodeHeadFields(s.encodeNextHead(dst), orphans)
	return version.endRecord(dst)
}

func (cont *continuation) encode(dst []byte, level uint32) []byte {
	switch {
	case cont.generation != nil:
		return putUint(append(dst, continuationDrain), cont.generation.serial)
	case cont.evicted != 0:
		return putUint(putUint(append(dst, continuationEvict), cont.channelSerial), cont.evicted)
	case cont.overflowSerial != 0:
		return putUint(append(dst, continuationOverflow), cont.overflowSerial)
	case cont.reindexSerial != 0:
		return putUint(append(dst, continuationReindex), cont.reindexSerial)
	}
	dst = putUint(append(dst, continuationSettle), cont.channelSerial)
	dst = append(putUint(dst, cont.upTo), uint8(cont.settlement.kind))
	if level >= feature.Level3 {
		dst = putInt(putText(dst, cont.settlement.reason), cont.settlement.pauseMillis)
	}
	return dst
}

// encodeGenerations encodes the state of message lists, without the messages themselves.
func encodeGenerations(dst []byte, generations []*generation) []byte {
	dst = putUint(dst, uint64(len(generations)))
	for _, gen := range generations {
		dst = putUint(dst, gen.serial)
		hasPauses := slices.ContainsFunc(gen.deferred, func(e deferredRequeue) bool { return e.pauseMillis > 0 })
		dst = append(dst, bits(gen.draining, hasPauses))
		dst = putUint(dst, uint64(len(gen.deferred)))
		for _, e := range gen.deferred {
			if dst = append(putUint(dst, e.delivery), uint8(e.cause)); hasPauses {
				dst = putInt(dst, e.pauseMillis)
			}
		}
	}
	return dst
}

func (o *origin) encode(dst []byte) []byte {
	dst = append(dst, objectOrigin)
	dst = putText(dst, o.node)
	dst = putUint(dst, o.boot)
	dst = append(dst, bits(o.open, o.partialCommands > 0))
	if dst = putUint(dst, o.lastBatch); o.partialCommands > 0 {
		dst = putUint(dst, uint64(o.partialCommands))
	}
	return dst
}

func (v *vhost) encode(dst []byte) []byte {
	dst = putText(putUint(append(dst, objectVHost), v.serial), v.name)
	dst = putText(dst, v.description)
	dst = putText(dst, v.defaultQueueType)
	dst = putTexts(dst, v.tags)
	dst = putInt(putInt(dst, v.connectionsMax), v.queuesMax)
	dst = putField(dst, fieldVHostQuotas, v.quotas.encode())
	return putField(dst, fieldVHostJobRecords, v.jobs.encode())
}

// encodeUsers encodes the users and then their permissions, each list sorted by serial.
func (s *State) encodeUsers(dst []byte) []byte {
	version, users := recordVersionAt(s.level), bySerial(s.users)
	var permissions []*permission
	var topics []*topicPermission
	for _, u := range users {
		permissions = append(permissions, bySerial(u.permissions)...)
		//fsm:unordered sorted by serial below
		for _, byExchange := range u.topics {
			topics = append(topics, bySerial(byExchange)...)
		}
	}
	dst = encodeAll(dst, version, users)
	dst = encodeAll(dst, version, sortBySerial(permissions))
	return encodeAll(dst, version, sortBySerial(topics))
}

func (u *user) encode(dst []byte) []byte {
	dst = putText(putUint(append(dst, objectUser), u.serial), u.name)
	dst = putText(putText(dst, u.hash), u.algorithm)
	dst = putTexts(dst, u.tags)
	return putInt(putInt(dst, u.connectionsMax), u.channelsMax)
}

func (p *permission) encode(dst []byte) []byte {
	dst = putUint(append(dst, objectPermission), p.serial)
	dst = putText(putText(dst, p.user.name), p.vhost.name)
	return putText(putText(putText(dst, p.configure.source), p.write.source), p.read.source)
}

func (t *topicPermission) encode(dst []byte) []byte {
	dst = putUint(append(dst, objectTopicPermission), t.serial)
	dst = putText(putText(putText(dst, t.user.name), t.vhost.name), t.exchange)
	return putText(putText(dst, t.writeSource), t.readSource)
}

func (p *policy) encode(dst []byte) []byte {
	dst = putText(append(dst, objectPolicy), p.vhost.name)
	dst = putText(append(dst, uint8(p.kind), uint8(p.targets)), p.name)
	dst = putText(dst, p.source)
	dst = putInt(dst, p.priority)
	return putText(dst, p.encoded)
}

func (p *parameter) encode(dst []byte) []byte {
	dst = putText(append(dst, objectParameter), p.vhost)
	dst = putText(dst, p.component)
	dst = putText(dst, p.name)
	return putText(dst, p.value)
}

func (x *exchange) encode(dst []byte) []byte {
	dst = putUint(append(dst, objectExchange), x.serial)
	dst = putText(dst, x.vhost.name)
	dst = putText(dst, x.name)
	dst = append(dst, uint8(x.kind), bits(x.durable, x.autoDelete, x.internal, x.delayed != nil, x.attributes.revision != 0))
	dst = x.attributes.encode(putText(dst, x.arguments))
	return putUintField(dst, fieldExchangeDeadline, uint64(x.deadlineMillis))
}

func (q *queue) encode(dst []byte) []byte {
	dst = putUint(append(dst, objectQueue), q.serial)
	dst = putText(dst, q.vhost.name)
	dst = putText(dst, q.name)
	dst = append(dst, bits(q.durable, q.autoDelete, q.hadConsumer, q.paused, q.candidateSearch == replicatedSearch, q.hadGet, q.scheduler != nil, q.attributes.revision != 0))
	dst = putUint(dst, q.owner.serialOrZero())
	dst = putText(dst, q.arguments)
	dst = putInt(dst, q.usedMillis)
	dst = putInt(dst, q.deadlineMillis)
	dst = encodeGenerations(dst, q.generations)
	exclusive := uint64(0)
	if q.exclusive != nil {
		exclusive = q.exclusive.serial
	}
	dst = putUint(dst, exclusive)
	active := uint64(0)
	if q.active != nil {
		active = q.active.serial
	}
	dst = putUint(dst, active)
	for c := q.waiting.first; c != nil; c = c.next {
		dst = putUint(dst, c.serial)
	}
	dst = putUint(dst, 0) // 0 ends the wait list, because no serial is 0
	dst = q.stream.encode(q.scheduler.encode(q.attributes.encode(dst)))
	return q.encodeJobPeriods(dst)
}

func (ses *session) serialOrZero() uint64 {
	if ses == nil {
		return 0
	}
	return ses.serial
}

func (b *binding) encode(dst []byte) []byte {
	dst = putUint(append(dst, objectBinding), b.serial)
	dst = putUint(dst, b.source.serial)
	dst = putUint(dst, uint64(b.dest.dest()))
	dst = putText(dst, b.key)
	return putText(dst, b.arguments)
}

func (ses *session) encode(dst []byte) []byte {
	dst = putUint(append(dst, objectSession), ses.serial)
	dst = putText(dst, ses.origin.node)
	dst = putUint(dst, uint64(ses.conn))
	dst = putText(dst, ses.vhost.name)
	dst = putText(dst, ses.User)
	dst = putText(dst, ses.name)
	dst = putText(dst, ses.details)
	dst = append(dst, bits(ses.cancelNotify, ses.isolation != isolation{}, ses.shared))
	if o := ses.isolation; o != (isolation{}) {
		dst = putInt(putUint(dst, o.delivery), o.untilMillis)
	}
	return ses.encodeToken(dst)
}

func (ch *channel) encode(dst []byte) []byte {
	dst = putUint(append(dst, objectChannel), ch.serial)
	dst = putUint(dst, ch.session.serial)
	dst = putUint(dst, uint64(ch.number))
	dst = putUint(dst, uint64(ch.incarnation))
	if dst = append(dst, bits(ch.failed, ch.renewedMillis != 0)); ch.renewedMillis != 0 {
		dst = putInt(dst, ch.renewedMillis)
	}
	dst = putUint(dst, ch.lastTag)
	dst = putUint(dst, uint64(ch.prefetchEach))
	dst = putUint(dst, uint64(ch.prefetchShared))
	dst = putUint(dst, ch.lastServed)
	dst = putInt(dst, ch.deadlineMillis)
	dst = encodeUints(dst, ch.evicting)
	return encodeUints(dst, ch.unacked.Voids())
}

func encodeUints(dst []byte, numbers []uint64) []byte {
	dst = putUint(dst, uint64(len(numbers)))
	for _, n := range numbers {
		dst = putUint(dst, n)
	}
	return dst
}

func (c *consumer) encode(dst []byte) []byte {
	dst = putUint(append(dst, objectConsumer), c.serial)
	dst = putUint(dst, c.channel.serial)
	dst = putUint(dst, c.queue.serial)
	dst = putText(dst, c.tag)
	renewed := c.renewedMillis != 0 || c.progress != ""
	if dst = append(dst, bits(c.noAck, c.ownTimeout, renewed)); renewed {
		dst = putText(putInt(dst, c.renewedMillis), c.progress)
	}
	dst = putInt(dst, c.priority)
	dst = putUint(dst, uint64(c.prefetch))
	dst = putInt(dst, c.creditMessages)
	dst = putInt(dst, c.creditBytes)
	return c.encodeName(putInt(dst, c.timeoutMillis))
}
