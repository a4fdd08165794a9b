package fsm

import (
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/store"
)

// messageFlags are facts about a queued message that are not part of its content. A message's ID is
// the index of the log entry that enqueued it and an ordinal within that entry. The flags are
// stored in the lowest bits of the ordinal.
type messageFlags uint32

const (
	// fromDeadLetter means that the broker wrote the x-death header. Without this flag, the header
	// comes from a client and is not interpreted.
	fromDeadLetter messageFlags = 1 << iota
	// hasBCC means that the message has a BCC header. The header is kept for routing dead letters,
	// and is never shown to clients.
	hasBCC
)

const flagBits = 2

func flagsOf(id store.ID) messageFlags { return messageFlags(id.Ordinal) & (1<<flagBits - 1) }

// enqueueOptions are the settings of a message that apply in every queue that it enters.
type enqueueOptions struct {
	priority  uint8
	ttlMillis int64 // the message's own TTL, or noTTL
	flags     messageFlags
	imported  bool   // it may have content.HeaderImported
	jobType   []byte // the type property if it is known, which saves a scan of the properties

	// A message that a client has just published waits for its queue's delay, or for its own.
	published, ownDelay bool
	ownDelayMillis      int64
	dueTimes            arrivalDue

	expiresMillis int64         // deadline carried over from another queue, or 0
	source        store.Message // the stored message that has the body, or 0 for a new message
	sourceEntry   store.Entry   // the message whose attachments and idempotency key it inherits, or 0
}

// delayMillis returns the message's SQS delay in a queue.
func (opts *enqueueOptions) delayMillis(q *queue) int64 {
	switch {
	case opts.ownDelay:
		return opts.ownDelayMillis
	case opts.published:
		return q.attributes.DelayMillis
	}
	return 0
}

// storeContent adds a message's content to the store. From feature level 4 on, a message that only
// changes its queue shares the body of its source. Earlier versions cannot read a snapshot that has
// such messages.
func (s *State) storeContent(c store.Content, opts *enqueueOptions) store.Message {
	if s.env.Level < feature.Level4 {
		return s.store.Put(c)
	}
	return s.store.Share(opts.source, c)
}

// newPlace says where a message has arrived, for the job's record. Of several destinations, it is
// the first that is not a stream, if there is one.
type newPlace struct {
	name string
	id   store.ID // zero in a stream
}

func (p *newPlace) note(name string, id store.ID) {
	if p.id == (store.ID{}) {
		*p = newPlace{name, id}
	}
}

// enqueue stores a message that State.admit has admitted in all its destinations, and cannot fail.
// Queues with drop-head enforce their length limit after the command.
func (s *State) enqueue(a *arrival) {
	if a.verdict != verdictAdmitted {
		panic("fsm: a message was enqueued without being admitted")
	}
	s.env.Work += kernel.WorkCopy * len(a.queues)
	var m store.Message
	var finder keyFinder
	for _, q := range a.queues {
		if a.batch != nil {
			s.writeBatch(q.stream, a.batch)
			continue
		}
		if a.marker != nil {
			s.writeMarker(q.stream, a.marker)
			continue
		}
		if q.stream != nil {
			s.appendToStream(q.stream, &a.content, a.flags)
			a.first.note(q.name, store.ID{})
			continue
		}
		if m == 0 {
			m = s.storeContent(a.content, &a.enqueueOptions)
		}
		s.pushToQueue(q, m, a, &finder)
	}
	if m != 0 {
		s.store.Release(m)
	}
	if len(a.delay.exchanges) > 0 {
		s.pushToExchanges(a)
	}
	s.yieldJobRecords(a.vhost)
}

func (s *State) pushToQueue(q *queue, m store.Message, a *arrival, finder *keyFinder) {
	gen := q.newest()
	if gen.ids != nil {
		gen.countID(a.content.Properties, 1)
	}
	if q.jobTypes.possible || content.MayHaveType(a.content.Properties) {
		q.jobTypes.possible = true
		s.labelJob(q.vhost, m, a)
	}
	place := store.Placement{Priority: q.args.ClampPriority(a.priority), ExpiresMillis: s.expiryMillis(q.args.MessageTTL, &a.enqueueOptions)}
	delayMillis := a.waitMillis(&s.env, q)
	var l link
	if a.links.link != 0 || q.args.Debounce.On() || a.ownDebounce.On() {
		l, delayMillis = linkArrival(s, q, a, &place, delayMillis)
	}
	if delayMillis > 0 {
		place.Delay = s.nextDelay(delayMillis)
	}
	if delayMillis > 0 && place.ExpiresMillis != 0 && q.defersTTL(s.env.Level) {
		place.ExpiresMillis = s.expiryMillis(noTTL, &a.enqueueOptions) // see startLimits
	}
	var opensMillis int64
	if q.keys() != nil {
		s.env.Work += workKey
		place.Key = finder.find(s, q, &a.content)
		opensMillis = s.keyOpensMillis(q, place.Key.ID)
	}
	if opensMillis != 0 && delayMillis <= 0 {
		place.ExpiresMillis = s.expiryMillis(s.postponedTTL(q, opensMillis), &a.enqueueOptions)
	}
	var e store.Entry
	if a.place == nil {
		id := s.nextID(a.flags)
		e = gen.messages.Push(m, id, place)
		a.first.note(q.name, id)
		if opensMillis != 0 {
			gen.messages.SetNote(e, store.FirstDue, opensMillis)
		}
	} else {
		a.first.note(q.name, a.place.id)
		e = gen.messages.Insert(m, a.place.id, place)
		gen.insertIndex = s.index
		s.failures.remove(a.place.id) // They belong to the earlier message with this ID.
		if a.place.firstDueMillis != 0 && delayMillis <= 0 {
			gen.messages.SetNote(e, store.FirstDue, min(a.place.firstDueMillis, s.env.NowMillis))
		}
	}
	if a.dueTimes.isRelative && delayMillis > 0 && s.env.Level >= feature.ClockSteps {
		gen.messages.SetNote(e, store.RelativeDue, 1)
	}
	noteDebounceID(s, q, a, e)
	if l != 0 {
		gen.messages.SetLink(e, store.Link(l))
	}
	if a.sourceEntry != 0 {
		inheritAttachments(s, gen, e, a.sourceEntry)
	}
	noteRequest(s, gen, e, a)
	if a.unique != nil {
		holdKey(s, q, a.unique, s.store.Info(e).ID, l)
	}
	if a.flags&fromDeadLetter != 0 || a.source != 0 || a.imported {
		gen.historyIndex = s.index
	}
	if a.cause != causeRelease {
		s.count(&q.counters, q.serial, PublishCount, 1)
	}
	if delayMillis > 0 && s.env.Level >= feature.Level5 {
		s.scheduleDispatch(q) // the new message may close its key
		return
	}
	s.becameReady(q, e, true)
}

// pushToExchanges stores a message in its delayed exchanges.
func (s *State) pushToExchanges(a *arrival) {
	m := s.storeContent(a.content, &a.enqueueOptions)
	for _, x := range a.delay.exchanges {
		place := store.Placement{Priority: a.priority, Delay: s.nextDelay(a.delay.millis)}
		id := s.nextID(a.flags)
		e, name := x.delayed.messages.Push(m, id, place), DelayedPrefix+x.name
		a.first.note(name, id)
		if a.sourceEntry != 0 {
			inheritAttachments(s, x.delayed, e, a.sourceEntry)
		}
		noteRequest(s, x.delayed, e, a)
		if l := countMember(s, &a.links, x.serial, name); l != 0 {
			x.delayed.messages.SetLink(e, store.Link(l))
		}
	}
	s.store.Release(m)
}

// becameReady must be called whenever a message of a queue becomes ready: when it is enqueued, when
// its delay ends and when it is requeued. isNew is set if it has not been ready before, in which
// case it may displace an older message of its key. Below feature level 5, a delayed message counts
// as new when it is enqueued instead.
func (s *State) becameReady(q *queue, e store.Entry, isNew bool) {
	if isNew && q.dropsKeyHeads() {
		s.noteArrival(q, e)
	}
	s.scheduleDispatch(q)
}
