package fsm

import (
	"math"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/attribute"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/internal/record"
	"github.com/triagemq/triagemq/fsm/route"
	"github.com/triagemq/triagemq/fsm/store"
)

// tags reads a list of delivery tags, which must be ascending and at most last.
func (r *restorer) tags(last uint64) []uint64 {
	tags := r.Uints()
	for i, tag := range tags {
		if tag == 0 || tag > last || i > 0 && tag <= tags[i-1] {
			r.Fail(record.ErrValue)
		}
	}
	return tags
}

// restorer builds a State from its encoded objects. An object comes after the objects that it
// refers to, and link resolves the few exceptions.
type restorer struct {
	record.Reader
	s         *State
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
		Reader: record.Reader{Rest: b}, s: s, vhosts: s.vhosts, sessions: make(map[uint64]*session), channels: make(map[uint64]*channel),
		consumers: make(map[uint64]*consumer), waitLists: make(map[*queue][]uint64), exclusive: make(map[*queue]uint64), active: make(map[*queue]uint64),
		staleTags: make(map[*channel][]uint64), deferred: make(map[uint64]*deferredRequeue), settling: make(map[uint64][]*continuation),
	}
	s.applied = r.Uint(math.MaxUint64)
	continuations := r.head()
	r.restoreKinds(objectKinds)
	r.next()
	if len(r.Rest) > 0 {
		r.Fail(record.ErrLong)
	}
	if r.Err == nil {
		r.link(continuations)
	}
	if r.Err == nil {
		r.restoreUnacked()
	}
	if r.Err == nil && s.env.Level < feature.Level4 {
		r.inferSearches()
	}
	if r.Err == nil {
		s.transactions.FinishRestore(&r.Reader, s.transactionPartitions())
		r.recountMetadata()
	}
	return r.Err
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
	r.Kind(record.KindHead)
	s.env.NowMillis = r.Int()
	s.store.SetTime(s.env.NowMillis)
	s.env.Level = uint32(r.Uint(math.MaxUint32))
	r.Level = s.env.Level
	if s.env.Level < 1 {
		r.Fail(record.ErrValue)
	}
	if s.env.Level > feature.LevelMax {
		r.Fail(&feature.LevelError{Level: s.env.Level})
	}
	if s.env.Level >= feature.Level5 {
		s.store.LimitOrderedKeys()
	}
	r.Version = record.VersionAt(s.env.Level)
	if r.Version != record.Fixed && r.Uint8() != uint8(r.Version) {
		r.Fail(record.ErrValue)
	}
	s.env.LastSerial = r.Uint(math.MaxUint64)
	r.LastSerial = s.env.LastSerial
	s.lastDelivery = r.Uint(math.MaxUint64)
	if s.lastDelivery < s.store.LastDeliveryID() {
		r.Fail(record.ErrValue)
	}
	flag := r.Flags()
	s.users.Initialized = flag(0)
	if flag(1) {
		s.clockLag = command.ClockLag{Term: r.Uint(math.MaxUint64), Millis: uint32(r.Uint(math.MaxUint32))}
	}
	r.generations(nil)
	var records []continuationRecord
	r.Each(func() {
		stored := continuationRecord{kind: r.Uint8(), serial: r.Uint(math.MaxUint64)}
		if stored.kind == continuationEvict || stored.kind == continuationSettle {
			stored.n = r.Uint(math.MaxUint64)
		}
		if stored.kind == continuationSettle {
			stored.settlement.kind = settleKind(r.Uint8())
			if s.env.Level >= feature.Level3 {
				stored.settlement.reason, stored.settlement.pauseMillis = r.Text(), r.Int()
			}
		}
		records = append(records, stored)
	})
	if r.Err == nil && s.env.Level >= feature.LevelExactlyOnce {
		r.timeIndex()
	}
	r.nextHead()
	r.headFields()
	r.End()
	return records
}

// generations reads the message lists of q, or those of deleted queues if q is nil.
func (r *restorer) generations(q *queue) {
	r.Each(func() {
		serial := r.Uint(r.s.env.LastSerial)
		if r.Err != nil || serial == 0 || r.s.generations[serial] != nil {
			r.Fail(record.ErrReference)
			return
		}
		gen := &generation{serial: serial, messages: r.s.store.Queue(serial), queue: q}
		r.s.generations[serial] = gen
		if q != nil {
			q.generations = append(q.generations, gen)
			gen.countFor(q.vhost)
		}
		flag := r.Flags()
		gen.draining = flag(0)
		n := r.Count()
		// The slice must not be reallocated, because r.deferred points into it.
		gen.deferred = make([]deferredRequeue, 0, n)
		for ; n > 0 && r.Err == nil; n-- {
			e := deferredRequeue{delivery: r.Uint(r.s.lastDelivery), cause: store.ReturnCause(r.Uint8())}
			if flag(1) {
				e.pauseMillis = r.Int()
			}
			if flag(2) {
				e.isExactPause = r.Flags()(0)
			}
			if e.cause > store.ReturnNodeCounted || e.pauseMillis < 0 {
				r.Fail(record.ErrValue)
			}
			gen.deferred = append(gen.deferred, e)
			r.deferred[e.delivery] = &gen.deferred[len(gen.deferred)-1]
		}
	})
}

func (r *restorer) origin() {
	r.Kind(record.KindOrigin)
	o := &origin{node: r.Text(), boot: r.Uint(math.MaxUint64)}
	flag := r.Flags()
	o.open = flag(0)
	if o.lastBatch = r.Uint(math.MaxUint64); flag(1) {
		if o.partialCommands = int(r.Uint(command.BytesMax)); o.partialCommands == 0 {
			r.Fail(record.ErrValue)
		}
	}
	o.sessions = make(map[uint32]*session)
	r.s.origins[o.node] = o
	r.s.env.MarkDirty(o)
}

func (r *restorer) vhost() {
	r.Kind(record.KindVHost)
	v := newVHost(r.s, r.Serial(), r.Text())
	v.description, v.defaultQueueType, v.tags = r.Text(), r.Text(), r.Texts()
	v.connectionsMax, v.queuesMax = r.Limit(), r.Limit()
	r.Field(fieldVHostQuotas, func() { v.quotas = r.quotas() })
	r.Field(fieldVHostJobRecords, func() { v.jobs = r.jobRecords() })
	v.lockedMillis = int64(r.UintField(fieldVHostLocked))
	v.unlockedMillis = int64(r.UintField(fieldVHostUnlocked))
	r.s.vhosts[v.name] = v
	r.s.env.MarkDirty(v)
}

// policy reads a policy. Policies precede the queues and exchanges that they apply to.
func (r *restorer) policy() {
	r.Kind(record.KindPolicy)
	v := r.vhostNamed()
	flavour, subjects := policyKind(r.Uint8()), policyTargets(r.Uint8())
	c := command.PutPolicy{Operator: flavour == operatorPolicy, Name: r.Text(), Pattern: r.Text(), Priority: r.Int(), Definition: r.Table()}
	if r.Err != nil || flavour >= policyKindCount || v.policyNamed(flavour, c.Name) != nil {
		r.Fail(record.ErrReference)
		return
	}
	p, refused := newPolicy(v, &c, r.s.env.Level)
	if p.targets = subjects; refused != nil || p.applyTo() == "" {
		r.Fail(record.ErrValue)
		return
	}
	r.s.addPolicy(p)
}

func (r *restorer) vhostNamed() *vhost {
	v := r.vhosts[r.Text()]
	if v == nil {
		r.Fail(record.ErrReference)
	}
	return v
}

func (r *restorer) session() {
	r.Kind(record.KindSession)
	ses := &session{serial: r.Serial(), origin: r.s.origins[r.Text()], conn: uint32(r.Uint(math.MaxUint32))}
	ses.vhost = r.vhostNamed()
	ses.User, ses.name, ses.details = r.Text(), r.Text(), r.Table()
	flag := r.Flags()
	if ses.cancelNotify, ses.shared = flag(0), flag(2); flag(1) {
		ses.isolation = isolation{delivery: r.Uint(r.s.lastDelivery), untilMillis: r.Int()}
	}
	ses.Scopes = r.scopesField(fieldSessionScopes)
	untilMillis := int64(r.UintField(fieldSessionUntil))
	ses.channels = make(map[uint16]*channel)
	if r.Err != nil || ses.origin == nil {
		r.Fail(record.ErrReference)
		return
	}
	ses.origin.sessions[ses.conn] = ses
	ses.vhost.sessions += ses.connections()
	ses.VHost = ses.vhost.name
	r.s.attachUser(ses)
	r.s.setExpiry(ses, untilMillis)
	r.sessions[ses.serial] = ses
	r.s.env.MarkDirty(ses)
}

func (r *restorer) exchange() {
	r.Kind(record.KindExchange)
	x := &exchange{serial: r.Serial(), vhost: r.vhostNamed(), name: r.Text(), kind: route.Kind(r.Uint8())}
	flag := r.Flags()
	x.durable, x.autoDelete, x.internal = flag(0), flag(1), flag(2)
	x.arguments, x.attributes = r.Table(), attribute.Restore(&r.Reader, flag(4), true)
	x.DeadlineMillis = int64(r.UintField(fieldExchangeDeadline))
	if !isExchangeKind(x.kind, r.s.env.Level) || x.DeadlineMillis != 0 && !flag(3) {
		r.Fail(record.ErrValue)
	}
	if r.Err == nil && flag(3) {
		if r.s.generations[x.serial] != nil {
			r.Fail(record.ErrReference)
			return
		}
		r.s.addDelayed(x)
		if x.DeadlineMillis != 0 {
			r.s.env.PushTimer(x)
		}
	}
	if r.Err == nil {
		x.ids = placeholderWindow(x.vhost, x.serial, x.deduplication())
		r.s.addExchange(x)
	}
}

func (r *restorer) queue() {
	r.Kind(record.KindQueue)
	q := &queue{serial: r.Serial(), vhost: r.vhostNamed(), name: r.Text()}
	flag := r.Flags()
	q.durable, q.autoDelete, q.hadConsumer, q.paused = flag(0), flag(1), flag(2), flag(3)
	q.hadGet = r.s.env.Level >= feature.Level4 && flag(5)
	if r.s.env.Level >= feature.Level4 && flag(4) {
		q.candidateSearch = replicatedSearch
	}
	owner := r.Uint(r.s.env.LastSerial)
	q.arguments = r.Table()
	q.usedMillis, q.DeadlineMillis = r.Int(), r.Int()
	r.generations(q)
	r.exclusive[q] = r.Uint(r.s.env.LastSerial)
	r.active[q] = r.Uint(r.s.env.LastSerial)
	for c := r.Uint(r.s.env.LastSerial); c != 0; c = r.Uint(r.s.env.LastSerial) {
		r.waitLists[q] = append(r.waitLists[q], c)
	}
	if q.attributes = attribute.Restore(&r.Reader, flag(7), false); r.Err != nil {
		return
	}
	if q.isJobStream() {
		r.jobStream(q)
		return
	}
	if len(q.generations) == 0 && r.s.env.Level >= feature.Level5 {
		r.furtherPartition(q)
		return
	}
	args, fault := arguments.ParseQueue(kernel.TableOf(q.arguments), q.name, r.s.env.Level)
	if q.owner = r.sessions[owner]; fault != "" || len(q.generations) == 0 || owner != 0 && q.owner == nil {
		r.Fail(record.ErrReference)
		return
	}
	args.Deduplication = q.attributes.Deduplication(args.Deduplication)
	q.args = args
	q.ids = placeholderWindow(q.vhost, q.serial, args.Deduplication)
	q.newest().rebuildIDs(r.s, q)
	q.jobTypes.possible = true // The messages are not read.
	if q.owner != nil {
		q.owner.exclusive = append(q.owner.exclusive, q)
	}
	q.vhost.queues[q.name] = q
	r.s.targets[route.Dest(q.serial)] = target{queue: q}
	if q.DeadlineMillis != 0 {
		r.s.env.PushTimer(q)
	}
	var keyIndex uint64
	if r.s.env.Level >= feature.Level4 && flag(6) {
		q.scheduler, keyIndex = r.scheduler()
	}
	if args.Stream.On {
		r.stream(q)
	}
	r.reportAllowance(q)
	r.overrides(q)
	if r.Err != nil {
		return
	}
	r.s.applyQueuePolicies(q)
	r.linkScheduler(q, keyIndex)
	r.s.env.MarkDirty(q)
}

func (r *restorer) binding() {
	r.Kind(record.KindBinding)
	b := &binding{serial: r.Serial(), source: r.s.targets[route.Dest(r.Serial())].exchange, dest: r.s.targets[route.Dest(r.Serial())]}
	b.key, b.arguments = r.Text(), r.Table()
	if r.Err != nil || b.source == nil || b.dest == (target{}) {
		r.Fail(record.ErrReference)
		return
	}
	b.table = kernel.TableOf(b.arguments)
	r.s.addBinding(b)
}

func (r *restorer) channel() {
	r.Kind(record.KindChannel)
	ch := &channel{serial: r.Serial(), session: r.sessions[r.Serial()]}
	ch.number, ch.incarnation = uint16(r.Uint(math.MaxUint16)), uint32(r.Uint(math.MaxUint32))
	flag := r.Flags()
	if ch.failed = flag(0); flag(1) {
		ch.renewedMillis = r.Int()
	}
	ch.lastTag = r.Uint(math.MaxUint64)
	ch.prefetchEach, ch.prefetchShared = uint16(r.Uint(math.MaxUint16)), uint16(r.Uint(math.MaxUint16))
	ch.lastServed = r.Uint(r.s.env.LastSerial)
	ch.DeadlineMillis = r.Int()
	ch.evicting = r.Uints()
	r.staleTags[ch] = r.tags(ch.lastTag)
	r.Field(fieldChannelKeptSlots, func() { r.keptSlots(ch) })
	if r.Err != nil || ch.session == nil {
		r.Fail(record.ErrReference)
		return
	}
	ch.session.channels[ch.number] = ch
	ch.session.countChannels(1)
	r.channels[ch.serial] = ch
	if ch.DeadlineMillis != 0 {
		r.s.env.PushTimer(ch)
	}
	r.s.env.MarkDirty(ch)
}

func (r *restorer) consumer() {
	r.Kind(record.KindConsumer)
	c := &consumer{serial: r.Serial(), channel: r.channels[r.Serial()], queue: r.s.targets[route.Dest(r.Serial())].queue}
	c.tag = r.Text()
	flag := r.Flags()
	if c.noAck, c.ownTimeout = flag(0), flag(1); flag(2) {
		c.renewedMillis, c.progress = r.Int(), r.Text()
	}
	c.priority = r.Int()
	c.prefetch = uint16(r.Uint(math.MaxUint16))
	c.creditMessages, c.creditBytes, c.timeoutMillis = r.Int(), r.Int(), r.Int()
	if r.Err != nil || c.channel == nil || c.queue == nil {
		r.Fail(record.ErrReference)
		return
	}
	c.attach()
	r.consumerName(c)
	c.reportedMillis = int64(r.UintField(fieldConsumerReported))
	r.consumers[c.serial] = c
	r.s.env.MarkDirty(c)
}

// link resolves the references to objects that come later in the snapshot.
func (r *restorer) link(continuations []continuationRecord) {
	s := r.s
	//fsm:unordered queues do not affect one another
	for q, serials := range r.waitLists {
		for _, serial := range serials {
			c := r.consumers[serial]
			if c == nil || c.queue != q || c.waiting {
				r.Fail(record.ErrReference)
				return
			}
			q.waiting.push(c)
		}
	}
	//fsm:unordered queues do not affect one another
	for q, serial := range r.exclusive {
		if q.exclusive = r.consumers[serial]; serial != 0 && (q.exclusive == nil || q.exclusive.queue != q) {
			r.Fail(record.ErrReference)
			return
		}
	}
	//fsm:unordered queues do not affect one another
	for q, serial := range r.active {
		q.active = r.consumers[serial]
		if (q.active != nil) != (q.args.SingleActive && len(q.consumers) > 0) || q.active != nil && q.active.queue != q {
			r.Fail(record.ErrReference)
			return
		}
		q.updateStandby()
	}
	for _, stored := range continuations {
		r.continuation(&stored)
	}
	r.linkOrphanVHosts()
	s.updateLocalOrigin()
}

func (r *restorer) continuation(stored *continuationRecord) {
	cont := &continuation{}
	switch stored.kind {
	case continuationDrain:
		if cont.generation = r.s.generations[stored.serial]; cont.generation == nil {
			r.Fail(record.ErrReference)
		}
	case continuationEvict:
		cont.channelSerial, cont.channel, cont.evicted = stored.serial, r.channels[stored.serial], stored.n
		if cont.evicted == 0 {
			r.Fail(record.ErrValue)
		}
	case continuationSettle:
		cont.channelSerial, cont.channel, cont.upTo, cont.settlement = stored.serial, r.channels[stored.serial], stored.n, stored.settlement
		if cont.settlement.kind < acked || cont.settlement.kind > nodeLost || cont.settlement.pauseMillis < 0 {
			r.Fail(record.ErrValue)
		}
		r.settling[stored.serial] = append(r.settling[stored.serial], cont)
	case continuationOverflow:
		cont.overflowSerial = stored.serial
		if cont.overflowSerial == 0 {
			r.Fail(record.ErrValue)
		}
		if cont.overflowQueue = r.s.targets[route.Dest(stored.serial)].queue; cont.overflowQueue != nil {
			cont.overflowQueue.droppingOverflow = true
		}
	case continuationReindex:
		r.reindexContinuation(cont, stored.serial)
	default:
		r.Fail(record.ErrValue)
	}
	r.s.continuations = append(r.s.continuations, cont)
}

// restoreUnacked assigns every unacked message in the store to its owner, which is a channel, a
// continuation or a deferred requeue.
func (r *restorer) restoreUnacked() {
	s := r.s
	s.store.EachHeld(func(e store.Entry, info store.Info) {
		h := &info.Hold
		restoreRunning(s, e, &info)
		if rc, _ := s.store.Receipt(e); rc.UntilMillis != 0 {
			if gen := s.generations[info.Queue]; gen == nil || gen.queue == nil && !gen.draining {
				r.Fail(record.ErrReference)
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
			r.Fail(record.ErrReference)
		}
		ch.countUnacked(h.Consumer, 1)
	})
	//fsm:unordered channels do not affect one another
	for _, ch := range r.channels {
		r.addStaleTags(ch, math.MaxUint64)
		ch.countKeptSlots()
	}
	if len(r.deferred) > 0 && !s.diverged {
		r.Fail(record.ErrReference)
	}
	entries := 0
	//fsm:unordered a sum does not depend on the order
	for _, gen := range s.generations {
		entries += gen.queued() + gen.messages.Held()
		if gen.messages.LastID().Index > s.applied {
			r.Fail(record.ErrReference)
		}
	}
	if entries != s.store.Stats().Entries {
		r.Fail(record.ErrReference)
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
