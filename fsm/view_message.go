package fsm

import (
	"cmp"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
)

// MessageView describes a message in a queue. Viewing a message does not change it. The view and
// its slices are valid only during the call that receives them.
type MessageView struct {
	store.Info
	store.Content
	Queue string
	Entry store.Entry // the message's slot (record number) in this replica's store
	// SinceMillis is the approximate time at which the message entered the queue, in Unix
	// milliseconds on the replicated clock, or 0 if that is unknown. See timeIndex for its
	// precision.
	SinceMillis int64
	DeadLetter  bool // the broker dead-lettered it, so x-death can be trusted
	// Consumer is the tag of the consumer of an unacked message. It is empty if the message was
	// fetched with basic.get or the consumer no longer exists.
	Consumer string
	Session  SessionKey
	// Failure is the reason for the last failed delivery, if this replica has recorded it. A dead
	// letter has its reason in a header instead.
	Failure string

	state      *State
	vhost      *vhost
	source     *queue
	forecaster forecaster
	home       string // caches Home, which may have to decode x-death

	// A search asks several questions about the headers of each message.
	scanned        *byte // start of the properties that scannedHeaders is from
	scannedHeaders []byte
	level          uint32
}

// Home returns the name of the queue to which a replay sends a dead letter.
func (m *MessageView) Home() string {
	switch {
	case m.home != "":
	case m.level < feature.Level4:
		m.home = findText(m.headers(), headerFirstDeathQueue)
	default:
		m.home = m.vhost.replayQueue(m.headers())
	}
	return m.home
}

// Forecast says whether the message is waiting for its time, and where it will go then.
func (m *MessageView) Forecast() Forecast {
	if m.source == nil {
		return Forecast{}
	}
	return m.forecaster.of(m.state, m.source, &m.Info)
}

// BoundFor returns the names of up to limit queues to which a waiting message will go.
func (m *MessageView) BoundFor(limit int) (names []string) {
	queues := m.Forecast().queues
	for _, q := range queues[:min(len(queues), limit)] {
		names = append(names, q.name)
	}
	return names
}

// headers returns the encoded table of headers, or nil.
func (m *MessageView) headers() []byte {
	// The caller may have replaced the content, so the cache remembers what it has scanned.
	if len(m.Properties) > 0 && m.scanned != &m.Properties[0] {
		found, _ := content.Scan(m.Properties)
		m.scanned, m.scannedHeaders = &m.Properties[0], found.Headers
	}
	return m.scannedHeaders
}

// IsDamaged reports whether the content is corrupt on this node's disk. Call it before displaying
// or storing the content. A search may skip the check.
func (m *MessageView) IsDamaged() bool { return !m.state.store.IsSound(m.Message) }

// MessagePosition is a cursor into the messages of a queue, and is valid on all replicas. The zero
// value is the position before the first message.
type MessagePosition struct {
	Part uint64 // serial of one of the queue's message lists (generations)
	store.Position
	// ByArrival makes a walk visit the ready and delayed messages together, in order of arrival.
	// Until it reaches the unacked ones, only After advances. A version that does not know this
	// field therefore starts again at the first message, and misses none.
	ByArrival bool `json:",omitempty"`
	// A nonzero Sweep makes WalkMessages delegate to SweepMessages.
	Sweep MessageSweep `json:",omitzero"`
}

// AtEnd reports whether no messages follow the position.
func (p MessagePosition) AtEnd() bool { return p.Section == store.SectionNone }

// WalkMessages calls f for the messages of a queue, starting at from, until f returns false or
// limit messages have been visited. It visits the ready messages in delivery order, then the
// delayed ones, and then the unacked ones, unless from.ByArrival is set. It returns the position at
// which to continue. ok is false if there is no such queue.
func (s *State) WalkMessages(queue ObjectName, from MessagePosition, limit int, f func(m *MessageView) bool) (next MessagePosition, ok bool) {
	q := s.findSource(queue)
	if q == nil {
		return from, false
	}
	if from.Sweep != (MessageSweep{}) {
		if atEnd, _ := s.SweepMessages(queue, &from.Sweep, limit, f); atEnd {
			from = MessagePosition{Position: store.Position{Section: store.SectionNone}}
		}
		return from, true
	}
	visit := s.messageVisitor(q, f)
	if from.ByArrival && from.Section == store.SectionReady {
		return s.walkByArrival(q, from, limit, visit), true
	}
	i := slices.IndexFunc(q.generations, func(gen *generation) bool { return gen.serial >= from.Part && !gen.draining })
	if i < 0 {
		return MessagePosition{Position: store.Position{Section: store.SectionNone}, ByArrival: from.ByArrival}, true
	}
	gen := q.generations[i]
	if gen.serial != from.Part {
		from = from.startOf(gen)
	}
	from.Position = gen.messages.Walk(from.Position, limit, visit)
	if from.AtEnd() && i+1 < len(q.generations) {
		from = from.startOf(q.generations[i+1])
	}
	return from, true
}

// NextDeliveryID returns the next unused delivery ID. Delay.Delivery is below it for the messages
// that are already delayed, and at least this ID for future delays.
func (s *State) NextDeliveryID() uint64 { return s.lastDelivery + 1 }

// messageVisitor returns a function that calls f with the view of an entry of q.
func (s *State) messageVisitor(q *queue, f func(m *MessageView) bool) func(store.Entry, store.Info) bool {
	var m MessageView // reused, because a walk may visit a million messages
	return func(e store.Entry, info store.Info) bool {
		m.Info, m.Content = info, s.store.Unchecked(info.Message)
		s.fillMessageView(&m, q, e)
		return f(&m)
	}
}

// walkByArrival visits the ready and delayed messages of all of a queue's generations by ID. The
// position after the last of them is before the first unacked message.
func (s *State) walkByArrival(
	q *queue, from MessagePosition, limit int, visit func(store.Entry, store.Info) bool,
) MessagePosition {
	var lists []*store.Queue
	for _, gen := range q.generations {
		if !gen.draining {
			lists = append(lists, gen.messages)
		}
	}
	last, atEnd := s.store.WalkByID(lists, from.After, limit, visit)
	if atEnd {
		return from.startOf(q.generations[0])
	}
	return MessagePosition{Position: store.Position{After: last}, ByArrival: true}
}

// startOf returns the position at which a walk that has reached p enters a generation.
func (p MessagePosition) startOf(gen *generation) MessagePosition {
	start := MessagePosition{Part: gen.serial, ByArrival: p.ByArrival}
	if p.ByArrival {
		start.Section = store.SectionHeld
	}
	return start
}

// fillMessageView sets the fields that do not come from the store. It overwrites all of them,
// because the view is reused.
func (s *State) fillMessageView(m *MessageView, q *queue, e store.Entry) {
	m.Queue, m.Entry, m.SinceMillis, m.DeadLetter = q.name, e, s.timeIndex.timeOf(m.ID.Index), flagsOf(m.ID)&fromDeadLetter != 0
	m.Consumer, m.Session, m.Failure, m.state = "", SessionKey{}, "", s
	m.vhost, m.source, m.level = q.vhost, q, s.env.Level
	m.home, m.scanned, m.scannedHeaders = "", nil, nil
	if m.Acquired > 0 {
		m.Failure = s.failures.lastReason(m.ID)
	}
	if m.Held {
		m.Consumer, m.Session = q.consumerOf(m.Hold.Consumer)
	}
}

// MessageAt returns the message with the given ID from a slot of this replica's store. ok is false
// if the message is no longer there.
func (s *State) MessageAt(queue ObjectName, id store.ID, e store.Entry) (m MessageView, ok bool) {
	q := s.findSource(queue)
	if q == nil {
		return m, false
	}
	for _, gen := range q.generations {
		if !gen.draining && gen.messages.IsAt(e, id) {
			m.Info = s.store.Info(e)
			m.Content = s.store.Unchecked(m.Message)
			s.fillMessageView(&m, q, e)
			return m, true
		}
	}
	return m, false
}

// FindMessage returns the message with the given ID, whatever its state. ok is false if the queue
// does not have it. If the message is neither ready nor delayed, this scans the unacked ones.
func (s *State) FindMessage(queue ObjectName, id store.ID) (m MessageView, ok bool) {
	q := s.findSource(queue)
	if q == nil {
		return m, false
	}
	for _, gen := range q.generations {
		if e := gen.messages.Find([]store.Sought{{ID: id}})[0]; e != 0 {
			return s.MessageAt(queue, id, e)
		}
	}
	return m, false
}

// consumerOf returns the tag and the session of the queue's consumer with the given serial, or zero
// values.
func (q *queue) consumerOf(serial uint64) (tag string, key SessionKey) {
	c := q.consumerWith(serial)
	if c == nil {
		return "", key
	}
	return c.tag, c.channel.session.key()
}

// consumerWith returns the queue's consumer with the given serial, or nil.
func (q *queue) consumerWith(serial uint64) *consumer {
	i, found := slices.BinarySearchFunc(q.consumers, serial, func(c *consumer, serial uint64) int { return cmp.Compare(c.serial, serial) })
	if !found {
		return nil
	}
	return q.consumers[i]
}

// findQueue returns the queue with the given name. It returns nil if there is none, or if name has
// a serial and the queue has a different one.
func (s *State) findQueue(name ObjectName) *queue {
	if strings.HasPrefix(name.Name, DelayedPrefix) {
		return nil
	}
	return s.findSource(name)
}

// findSource is like findQueue, but also accepts the name of a delayed exchange with DelayedPrefix.
func (s *State) findSource(name ObjectName) *queue {
	v := s.vhosts[name.VHost]
	if v == nil {
		return nil
	}
	if q := v.moveSource(name.Name); q != nil && (name.Serial == 0 || q.serial == name.Serial) {
		return q
	}
	return nil
}

// ReadRefused returns the error text that a user would get for reading from a queue, or "" if the
// user may read it.
func (s *State) ReadRefused(who Principal, queue string) string {
	return s.refusalText(who, func(p *principal) *refusal { return p.checkBrowseAccess(queue) })
}
