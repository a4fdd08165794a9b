package fsm

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/route"
	"github.com/triagemq/triagemq/fsm/store"
)

var (
	errSnapshotShort     = errors.New("an object is truncated")
	errSnapshotLong      = errors.New("unexpected bytes after the last object")
	errSnapshotReference = errors.New("an object has an invalid reference")
	errSnapshotValue     = errors.New("a value is out of range")
)

// snapshotReader reads the encodings of snapshot_encode.go. After the first error, every field
// reads as zero.
type snapshotReader struct {
	b   []byte
	err error
}

func (r *snapshotReader) fail(err error) {
	if r.err == nil {
		r.err = err
	}
}

func (r *snapshotReader) uint(high uint64) uint64 {
	n, size := binary.Uvarint(r.b)
	if r.err != nil || size <= 0 {
		r.fail(errSnapshotShort)
		return 0
	}
	r.b = r.b[size:]
	if n > high {
		r.fail(errSnapshotValue)
		return 0
	}
	return n
}

func (r *snapshotReader) int() int64 {
	n, size := binary.Varint(r.b)
	if r.err != nil || size <= 0 {
		r.fail(errSnapshotShort)
		return 0
	}
	r.b = r.b[size:]
	return n
}

func (r *snapshotReader) uint8() uint8 {
	if r.err != nil || len(r.b) == 0 {
		r.fail(errSnapshotShort)
		return 0
	}
	b := r.b[0]
	r.b = r.b[1:]
	return b
}

func (r *snapshotReader) kind(want uint8) {
	if r.uint8() != want {
		r.fail(errSnapshotValue)
	}
}

// flags reads a byte that bits wrote, and returns a function that tests its bits.
func (r *snapshotReader) flags() func(bit int) bool {
	b := r.uint8()
	return func(bit int) bool { return b>>bit&1 != 0 }
}

func (r *snapshotReader) bytes() []byte {
	n := r.uint(uint64(len(r.b)))
	if r.err != nil || n > uint64(len(r.b)) {
		r.fail(errSnapshotShort)
		return nil
	}
	b := r.b[:n]
	r.b = r.b[n:]
	return b
}

// texts reads a list of strings. It returns nil for an empty list.
func (r *snapshotReader) texts() []string {
	var list []string
	for n := r.count(); n > 0 && r.err == nil; n-- {
		list = append(list, r.text())
	}
	return list
}

func (r *snapshotReader) text() string { return string(r.bytes()) }

// table reads an encoded field table. It returns nil for an empty table.
func (r *snapshotReader) table() []byte {
	b := slices.Clone(r.bytes())
	if len(b) == 0 {
		return nil
	}
	if _, rest, err := content.DecodeTable(b); err != nil || len(rest) > 0 {
		r.fail(errSnapshotValue)
		return nil
	}
	return b
}

// count reads the length of a list. Each element takes at least one byte, so a length beyond the
// remaining input is an error. That bounds what the caller allocates.
func (r *snapshotReader) count() int { return int(r.uint(uint64(len(r.b)))) }

// tags reads a list of delivery tags, which must be ascending and at most last.
func (r *snapshotReader) tags(last uint64) []uint64 {
	tags := r.uints()
	for i, tag := range tags {
		if tag == 0 || tag > last || i > 0 && tag <= tags[i-1] {
			r.fail(errSnapshotValue)
		}
	}
	return tags
}

func (r *snapshotReader) uints() []uint64 {
	var numbers []uint64
	for n := r.count(); n > 0 && r.err == nil; n-- {
		numbers = append(numbers, r.uint(math.MaxUint64))
	}
	return numbers
}

// restorer builds a State from its encoded objects. An object comes after the objects that it
// refers to, and link resolves the few exceptions.
type restorer struct {
	snapshotReader
	s         *State
	version   recordVersion
	vhosts    map[string]*vhost
	sessions  map[uint64]*session
	channels  map[uint64]*channel
	consumers map[uint64]*consumer
	waitLists map[*queue][]uint64 // serials of the waiting consumers, which are read later
	exclusive map[*queue]uint64
	active    map[*queue]uint64
	staleTags map[*channel][]uint64
	deferred  map[uint64]*deferredRequeue // by delivery ID
	settling  map[uint64][]*continuation

	orphanVHosts []orphanVHost // the virtual hosts are read later
}

func (s *State) restoreObjects(b []byte) error {
	r := &restorer{
		snapshotReader: snapshotReader{b: b}, s: s, vhosts: s.vhosts, sessions: make(map[uint64]*session), channels: make(map[uint64]*channel),
		consumers: make(map[uint64]*consumer), waitLists: make(map[*queue][]uint64), exclusive: make(map[*queue]uint64), active: make(map[*queue]uint64),
		staleTags: make(map[*channel][]uint64), deferred: make(map[uint64]*deferredRequeue), settling: make(map[uint64][]*continuation),
	}
	s.applied = r.uint(math.MaxUint64)
	continuations := r.head()
	r.records(r.origin)
	r.records(r.vhost)
	r.records(r.user)
	r.records(r.permission)
	r.records(r.topicPermission)
	r.records(r.policy)
	r.records(r.parameter)
	r.records(r.session)
	r.records(r.exchange)
	r.records(r.queue)
	r.records(r.binding)
	r.records(r.channel)
	r.records(r.consumer)
	if r.err == nil && s.level >= feature.LevelExactlyOnce {
		r.records(r.producer)
		r.records(r.idWindow)
	}
	if r.err == nil && s.level >= feature.Level3 {
		r.records(r.move)
		r.records(r.auditEntry)
	}
	if r.err == nil && s.level >= feature.Level4 {
		r.records(r.signOut)
		r.records(r.accessKey)
		r.records(r.defaultsOrSchedule)
	}
	if r.err == nil && s.level >= feature.Level5 {
		r.records(r.report)
		r.records(r.batchProducer)
		r.records(r.group)
		r.records(r.groupOffset)
	}
	r.next()
	if len(r.b) > 0 {
		r.fail(errSnapshotLong)
	}
	if r.err == nil {
		r.link(continuations)
	}
	if r.err == nil {
		r.restoreUnacked()
	}
	if r.err == nil && s.level < feature.Level4 {
		r.inferSearches()
	}
	return r.err
}

func (r *restorer) each(read func()) {
	for n := r.count(); n > 0 && r.err == nil; n-- {
		read()
	}
}

// continuationRecord is a decoded continuation (bulk work that is left for later log entries) whose
// references are not resolved yet.
type continuationRecord struct {
	kind       uint8
	serial, n  uint64
	settlement settlement
}

// head reads the state that belongs to no object. See State.encodeHead.
func (r *restorer) head() []continuationRecord {
	s := r.s
	r.kind(objectHead)
	s.nowMillis = r.int()
	s.store.SetTime(s.nowMillis)
	s.level = uint32(r.uint(math.MaxUint32))
	if s.level < 1 {
		r.fail(errSnapshotValue)
	}
	if s.level > feature.LevelMax {
		r.fail(&feature.LevelError{Level: s.level})
	}
	if s.level >= feature.Level5 {
		s.store.LimitOrderedKeys()
	}
	r.version = recordVersionAt(s.level)
	if r.version != recordsFixed && r.uint8() != uint8(r.version) {
		r.fail(errSnapshotValue)
	}
	s.lastSerial = r.uint(math.MaxUint64)
	s.lastDelivery = r.uint(math.MaxUint64)
	flag := r.flags()
	s.usersInitialized = flag(0)
	if flag(1) {
		s.clockLag = command.ClockLag{Term: r.uint(math.MaxUint64), Millis: uint32(r.uint(math.MaxUint32))}
	}
	r.generations(nil)
	var records []continuationRecord
	r.each(func() {
		record := continuationRecord{kind: r.uint8(), serial: r.uint(math.MaxUint64)}
		if record.kind == continuationEvict || record.kind == continuationSettle {
			record.n = r.uint(math.MaxUint64)
		}
		if record.kind == continuationSettle {
			record.settlement.kind = settleKind(r.uint8())
			if s.level >= feature.Level3 {
				record.settlement.reason, record.settlement.pauseMillis = r.text(), r.int()
			}
		}
		records = append(records, record)
	})
	if r.err == nil && s.level >= feature.LevelExactlyOnce {
		r.timeIndex()
	}
	r.nextHead()
	r.headFields()
	r.endRecord()
	return records
}

// generations reads the message lists of q, or those of deleted queues if q is nil.
func (r *restorer) generations(q *queue) {
	r.each(func() {
		serial := r.uint(r.s.lastSerial)
		if r.err != nil || serial == 0 || r.s.generations[serial] != nil {
			r.fail(errSnapshotReference)
			return
		}
		gen := &generation{serial: serial, messages: r.s.store.Queue(serial), queue: q}
		r.s.generations[serial] = gen
		if q != nil {
			q.generations = append(q.generations, gen)
			gen.countFor(q.vhost)
		}
		flag := r.flags()
		gen.draining = flag(0)
		n := r.count()
		// The slice must not be reallocated, because r.deferred points into it.
		gen.deferred = make([]deferredRequeue, 0, n)
		for ; n > 0 && r.err == nil; n-- {
			e := deferredRequeue{delivery: r.uint(r.s.lastDelivery), cause: store.ReturnCause(r.uint8())}
			if flag(1) {
				e.pauseMillis = r.int()
			}
			if e.cause > store.ReturnNodeCounted || e.pauseMillis < 0 {
				r.fail(errSnapshotValue)
			}
			gen.deferred = append(gen.deferred, e)
			r.deferred[e.delivery] = &gen.deferred[len(gen.deferred)-1]
		}
	})
}

func (r *restorer) serial() uint64 {
	n := r.uint(r.s.lastSerial)
	if n == 0 {
		r.fail(errSnapshotValue)
	}
	return n
}

func (r *restorer) origin() {
	r.kind(objectOrigin)
	o := &origin{node: r.text(), boot: r.uint(math.MaxUint64)}
	flag := r.flags()
	o.open = flag(0)
	if o.lastBatch = r.uint(math.MaxUint64); flag(1) {
		if o.partialCommands = int(r.uint(command.BytesMax)); o.partialCommands == 0 {
			r.fail(errSnapshotValue)
		}
	}
	o.sessions = make(map[uint32]*session)
	r.s.origins[o.node] = o
	r.s.markDirty(o)
}

func (r *restorer) vhost() {
	r.kind(objectVHost)
	v := newVHost(r.serial(), r.text())
	v.description, v.defaultQueueType, v.tags = r.text(), r.text(), r.texts()
	v.connectionsMax, v.queuesMax = r.limit(), r.limit()
	r.field(fieldVHostQuotas, func() { v.quotas = r.quotas() })
	r.field(fieldVHostJobRecords, func() { v.jobs = r.jobRecords() })
	r.s.vhosts[v.name] = v
	r.s.markDirty(v)
}

// limit reads a non-negative number or command.NoLimit.
func (r *restorer) limit() int64 {
	n := r.int()
	if n < command.NoLimit {
		r.fail(errSnapshotValue)
	}
	return n
}

func (r *restorer) user() {
	r.kind(objectUser)
	u := newUser(r.serial(), r.text())
	u.hash, u.algorithm, u.tags = r.text(), r.text(), r.texts()
	u.connectionsMax, u.channelsMax = r.limit(), r.limit()
	r.s.users[u.name] = u
	r.s.markDirty(u)
}

func (r *restorer) userNamed() *user {
	u := r.s.users[r.text()]
	if u == nil {
		r.fail(errSnapshotReference)
	}
	return u
}

func (r *restorer) permission() {
	r.kind(objectPermission)
	p, refused := newPermission(r.serial(), r.userNamed(), r.vhostNamed(), r.text(), r.text(), r.text())
	if r.err != nil || refused != nil {
		r.fail(errSnapshotValue)
		return
	}
	p.user.permissions[p.vhost.name] = p
	r.s.markDirty(p)
}

func (r *restorer) topicPermission() {
	r.kind(objectTopicPermission)
	serial, u, v := r.serial(), r.userNamed(), r.vhostNamed()
	exchange, write, read := r.text(), r.text(), r.text()
	if r.err != nil {
		return
	}
	t, refused := newTopicPermission(u, v, exchange, write, read)
	if refused != nil {
		r.fail(errSnapshotValue)
		return
	}
	t.serial = serial
	t.attach()
	r.s.markDirty(t)
}

// policy reads a policy. Policies precede the queues and exchanges that they apply to.
func (r *restorer) policy() {
	r.kind(objectPolicy)
	v := r.vhostNamed()
	flavour, subjects := policyKind(r.uint8()), policyTargets(r.uint8())
	c := command.PutPolicy{Operator: flavour == operatorPolicy, Name: r.text(), Pattern: r.text(), Priority: r.int(), Definition: r.table()}
	if r.err != nil || flavour >= policyKindCount || v.policyNamed(flavour, c.Name) != nil {
		r.fail(errSnapshotReference)
		return
	}
	p, refused := newPolicy(v, &c, r.s.level)
	if p.targets = subjects; refused != nil || p.applyTo() == "" {
		r.fail(errSnapshotValue)
		return
	}
	r.s.addPolicy(p)
}

func (r *restorer) parameter() {
	r.kind(objectParameter)
	p := &parameter{parameterKey: parameterKey{vhost: r.text(), component: r.text(), name: r.text()}, value: slices.Clone(r.bytes())}
	if r.err != nil || p.vhost != "" && r.vhosts[p.vhost] == nil {
		r.fail(errSnapshotReference)
		return
	}
	r.s.addParameter(p)
}

func (r *restorer) vhostNamed() *vhost {
	v := r.vhosts[r.text()]
	if v == nil {
		r.fail(errSnapshotReference)
	}
	return v
}

func (r *restorer) session() {
	r.kind(objectSession)
	ses := &session{serial: r.serial(), origin: r.s.origins[r.text()], conn: uint32(r.uint(math.MaxUint32))}
	ses.vhost = r.vhostNamed()
	ses.User, ses.name, ses.details = r.text(), r.text(), r.table()
	flag := r.flags()
	if ses.cancelNotify, ses.shared = flag(0), flag(2); flag(1) {
		ses.isolation = isolation{delivery: r.uint(r.s.lastDelivery), untilMillis: r.int()}
	}
	ses.Scopes = r.scopesField(fieldSessionScopes)
	untilMillis := int64(r.uintField(fieldSessionUntil))
	ses.channels = make(map[uint16]*channel)
	if r.err != nil || ses.origin == nil {
		r.fail(errSnapshotReference)
		return
	}
	ses.origin.sessions[ses.conn] = ses
	ses.vhost.sessions += ses.connections()
	ses.VHost = ses.vhost.name
	r.s.attachUser(ses)
	r.s.setExpiry(ses, untilMillis)
	r.sessions[ses.serial] = ses
	r.s.markDirty(ses)
}

func (r *restorer) exchange() {
	r.kind(objectExchange)
	x := &exchange{serial: r.serial(), vhost: r.vhostNamed(), name: r.text(), kind: route.Kind(r.uint8())}
	flag := r.flags()
	x.durable, x.autoDelete, x.internal = flag(0), flag(1), flag(2)
	x.arguments, x.attributes = r.table(), r.attributes(flag(4), true)
	x.deadlineMillis = int64(r.uintField(fieldExchangeDeadline))
	if !isExchangeKind(x.kind, r.s.level) || x.deadlineMillis != 0 && !flag(3) {
		r.fail(errSnapshotValue)
	}
	if r.err == nil && flag(3) {
		if r.s.generations[x.serial] != nil {
			r.fail(errSnapshotReference)
			return
		}
		r.s.addDelayed(x)
		if x.deadlineMillis != 0 {
			r.s.pushTimer(x)
		}
	}
	if r.err == nil {
		x.ids = placeholderWindow(x.serial, x.deduplication())
		r.s.addExchange(x)
	}
}

func (r *restorer) queue() {
	r.kind(objectQueue)
	q := &queue{serial: r.serial(), vhost: r.vhostNamed(), name: r.text()}
	flag := r.flags()
	q.durable, q.autoDelete, q.hadConsumer, q.paused = flag(0), flag(1), flag(2), flag(3)
	q.hadGet = r.s.level >= feature.Level4 && flag(5)
	if r.s.level >= feature.Level4 && flag(4) {
		q.candidateSearch = replicatedSearch
	}
	owner := r.uint(r.s.lastSerial)
	q.arguments = r.table()
	q.usedMillis, q.deadlineMillis = r.int(), r.int()
	r.generations(q)
	r.exclusive[q] = r.uint(r.s.lastSerial)
	r.active[q] = r.uint(r.s.lastSerial)
	for c := r.uint(r.s.lastSerial); c != 0; c = r.uint(r.s.lastSerial) {
		r.waitLists[q] = append(r.waitLists[q], c)
	}
	if q.attributes = r.attributes(flag(7), false); r.err != nil {
		return
	}
	if q.isJobStream() {
		r.jobStream(q)
		return
	}
	if len(q.generations) == 0 && r.s.level >= feature.Level5 {
		r.furtherPartition(q)
		return
	}
	args, fault := arguments.ParseQueue(tableOf(q.arguments), q.name, r.s.level)
	if q.owner = r.sessions[owner]; fault != "" || len(q.generations) == 0 || owner != 0 && q.owner == nil {
		r.fail(errSnapshotReference)
		return
	}
	args.Deduplication = q.attributes.deduplication(args.Deduplication)
	q.args = args
	q.ids = placeholderWindow(q.serial, args.Deduplication)
	q.newest().rebuildIDs(r.s, q)
	q.jobTypes.possible = true // The messages are not read.
	if q.owner != nil {
		q.owner.exclusive = append(q.owner.exclusive, q)
	}
	q.vhost.queues[q.name] = q
	r.s.targets[route.Dest(q.serial)] = target{queue: q}
	if q.deadlineMillis != 0 {
		r.s.pushTimer(q)
	}
	r.s.applyQueuePolicies(q)
	r.scheduler(q, r.s.level >= feature.Level4 && flag(6))
	if args.Stream.On {
		r.stream(q)
	}
	r.s.markDirty(q)
}

func (r *restorer) binding() {
	r.kind(objectBinding)
	b := &binding{serial: r.serial(), source: r.s.targets[route.Dest(r.serial())].exchange, dest: r.s.targets[route.Dest(r.serial())]}
	b.key, b.arguments = r.text(), r.table()
	if r.err != nil || b.source == nil || b.dest == (target{}) {
		r.fail(errSnapshotReference)
		return
	}
	b.table = tableOf(b.arguments)
	r.s.addBinding(b)
}

func (r *restorer) channel() {
	r.kind(objectChannel)
	ch := &channel{serial: r.serial(), session: r.sessions[r.serial()]}
	ch.number, ch.incarnation = uint16(r.uint(math.MaxUint16)), uint32(r.uint(math.MaxUint32))
	flag := r.flags()
	if ch.failed = flag(0); flag(1) {
		ch.renewedMillis = r.int()
	}
	ch.lastTag = r.uint(math.MaxUint64)
	ch.prefetchEach, ch.prefetchShared = uint16(r.uint(math.MaxUint16)), uint16(r.uint(math.MaxUint16))
	ch.lastServed = r.uint(r.s.lastSerial)
	ch.deadlineMillis = r.int()
	ch.evicting = r.uints()
	r.staleTags[ch] = r.tags(ch.lastTag)
	if r.err != nil || ch.session == nil {
		r.fail(errSnapshotReference)
		return
	}
	ch.session.channels[ch.number] = ch
	ch.session.countChannels(1)
	r.channels[ch.serial] = ch
	if ch.deadlineMillis != 0 {
		r.s.pushTimer(ch)
	}
	r.s.markDirty(ch)
}

func (r *restorer) consumer() {
	r.kind(objectConsumer)
	c := &consumer{serial: r.serial(), channel: r.channels[r.serial()], queue: r.s.targets[route.Dest(r.serial())].queue}
	c.tag = r.text()
	flag := r.flags()
	if c.noAck, c.ownTimeout = flag(0), flag(1); flag(2) {
		c.renewedMillis, c.progress = r.int(), r.text()
	}
	c.priority = r.int()
	c.prefetch = uint16(r.uint(math.MaxUint16))
	c.creditMessages, c.creditBytes, c.timeoutMillis = r.int(), r.int(), r.int()
	if r.err != nil || c.channel == nil || c.queue == nil {
		r.fail(errSnapshotReference)
		return
	}
	c.attach()
	r.consumerName(c)
	r.consumers[c.serial] = c
	r.s.markDirty(c)
}

// link resolves the references to objects that come later in the snapshot.
func (r *restorer) link(continuations []continuationRecord) {
	s := r.s
	//fsm:unordered queues do not affect one another
	for q, serials := range r.waitLists {
		for _, serial := range serials {
			c := r.consumers[serial]
			if c == nil || c.queue != q || c.waiting {
				r.fail(errSnapshotReference)
				return
			}
			q.waiting.push(c)
		}
	}
	//fsm:unordered queues do not affect one another
	for q, serial := range r.exclusive {
		if q.exclusive = r.consumers[serial]; serial != 0 && (q.exclusive == nil || q.exclusive.queue != q) {
			r.fail(errSnapshotReference)
			return
		}
	}
	//fsm:unordered queues do not affect one another
	for q, serial := range r.active {
		q.active = r.consumers[serial]
		if (q.active != nil) != (q.args.SingleActive && len(q.consumers) > 0) || q.active != nil && q.active.queue != q {
			r.fail(errSnapshotReference)
			return
		}
		q.updateStandby()
	}
	for _, record := range continuations {
		r.continuation(&record)
	}
	r.linkOrphanVHosts()
	s.updateLocalOrigin()
}

func (r *restorer) continuation(record *continuationRecord) {
	cont := &continuation{}
	switch record.kind {
	case continuationDrain:
		if cont.generation = r.s.generations[record.serial]; cont.generation == nil {
			r.fail(errSnapshotReference)
		}
	case continuationEvict:
		cont.channelSerial, cont.channel, cont.evicted = record.serial, r.channels[record.serial], record.n
		if cont.evicted == 0 {
			r.fail(errSnapshotValue)
		}
	case continuationSettle:
		cont.channelSerial, cont.channel, cont.upTo, cont.settlement = record.serial, r.channels[record.serial], record.n, record.settlement
		if cont.settlement.kind < acked || cont.settlement.kind > nodeLost || cont.settlement.pauseMillis < 0 {
			r.fail(errSnapshotValue)
		}
		r.settling[record.serial] = append(r.settling[record.serial], cont)
	case continuationOverflow:
		cont.overflowSerial = record.serial
		if cont.overflowSerial == 0 {
			r.fail(errSnapshotValue)
		}
		if cont.overflowQueue = r.s.targets[route.Dest(record.serial)].queue; cont.overflowQueue != nil {
			cont.overflowQueue.droppingOverflow = true
		}
	case continuationReindex:
		r.reindexContinuation(cont, record.serial)
	default:
		r.fail(errSnapshotValue)
	}
	r.s.continuations = append(r.s.continuations, cont)
}

// restoreUnacked assigns every unacked message in the store to its owner, which is a channel, a
// continuation or a deferred requeue.
func (r *restorer) restoreUnacked() {
	s := r.s
	s.store.EachHeld(func(e store.Entry, info store.Info) {
		h := &info.Hold
		if rc, _ := s.store.Receipt(e); rc.UntilMillis != 0 {
			if gen := s.generations[info.Queue]; gen == nil || gen.queue == nil && !gen.draining || h.Delivery > s.lastDelivery {
				r.fail(errSnapshotReference)
			}
			return // a lease has no owner
		}
		if deferred := r.deferred[h.Delivery]; deferred != nil {
			deferred.entry = e
			delete(r.deferred, h.Delivery)
			return
		}
		ch := r.channels[h.Channel]
		if cont := r.continuationOf(h); cont != nil {
			cont.unacked.Add(h.Tag, e)
		} else if ch != nil && !ch.failed && h.Tag <= ch.lastTag && r.addStaleTags(ch, h.Tag) {
			ch.unacked.Add(h.Tag, e)
		} else {
			r.fail(errSnapshotReference)
		}
		ch.countUnacked(h.Consumer, 1)
	})
	//fsm:unordered channels do not affect one another
	for _, ch := range r.channels {
		r.addStaleTags(ch, math.MaxUint64)
	}
	if len(r.deferred) > 0 && !s.diverged {
		r.fail(errSnapshotReference)
	}
	entries := 0
	//fsm:unordered a sum does not depend on the order
	for _, gen := range s.generations {
		entries += gen.queued() + gen.messages.Held()
	}
	if entries != s.store.Stats().Entries {
		r.fail(errSnapshotReference)
	}
}

// inferSearches fills in the pending searches for consumers of suspected poison messages (see
// candidateSearch). Snapshots do not record them before feature level 4.
func (r *restorer) inferSearches() {
	//fsm:unordered queues do not affect one another
	for _, t := range r.s.targets {
		if t.queue != nil {
			r.s.setSearch(t.queue, r.s.inferSearch(t.queue))
		}
	}
}

func (r *restorer) continuationOf(h *store.Hold) *continuation {
	for _, cont := range r.settling[h.Channel] { // sorted by upTo
		if h.Tag <= cont.upTo {
			return cont
		}
	}
	return nil
}

// addStaleTags restores a channel's stale tags up to, but not including, the tag below. A stale tag
// is one whose message was taken away from its consumer. ok is false if below is itself stale.
func (r *restorer) addStaleTags(ch *channel, below uint64) (ok bool) {
	stale := r.staleTags[ch]
	for len(stale) > 0 && stale[0] < below {
		ch.unacked.Add(stale[0], 0)
		ch.unacked.Void(stale[0])
		stale = stale[1:]
	}
	r.staleTags[ch] = stale
	return len(stale) == 0 || stale[0] > below
}
