package fsm

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
)

// MessageView is a message in a queue. Nothing of it changes by looking. It is valid during the call that it is given to, as are its slices.
type MessageView struct {
	store.Info
	store.Content
	Queue       string
	Entry       store.Entry // on this replica
	SinceMillis int64       // since when it is in the queue, in virtual Unix milliseconds; see trail for how exact. 0 = unknown
	DeadLetter  bool        // it came here from another queue, and x-death is the broker's
	Consumer    string      // tag of the consumer that has it; "" = none, or it is gone or was a get
	Session     SessionKey
	Failure     string // why it failed last, where this replica knows it and it is no dead letter

	store *store.Store
	vhost *vhost
	level uint32
}

// IsDead reports whether the message can be replayed: this cluster dead-lettered it, or import-from
// brought it over as a dead letter.
func (m *MessageView) IsDead() bool {
	return m.DeadLetter || isImportedDeadLetter(m.headers(), m.Queue)
}

// Home returns the name of the queue to which a replay sends a dead letter.
func (m *MessageView) Home() string {
	if m.level < feature.Level4 {
		return findText(m.headers(), headerFirstDeathQueue)
	}
	return m.vhost.homeOf(m.headers())
}

// headers returns the encoded table of headers, or nil.
func (m *MessageView) headers() []byte {
	found, _ := content.Scan(m.Properties)
	return found.Headers
}

// IsDamaged tells whether this node's disk has changed the content. Who shows or keeps it asks first; who only searches need not.
func (m *MessageView) IsDamaged() bool { return !m.store.IsSound(m.Message) }

// MessagePosition is a place between the messages of a queue. The zero MessagePosition is before the first. It holds for all replicas.
type MessagePosition struct {
	Part uint64 // serial of the queue's part; see part
	store.Position
}

// AtEnd tells that no message is behind.
func (p MessagePosition) AtEnd() bool { return p.Section == store.SectionNone }

// WalkMessages tells the messages of a queue from a position on until f returns false or most were looked at, and returns where to go on: ready ones in order of delivery, then those that are delayed, then
// those that consumers have. ok is false where there is no such queue.
func (s *State) WalkMessages(queue ObjectName, from MessagePosition, most int, f func(m *MessageView) bool) (next MessagePosition, ok bool) {
	q := s.findSource(queue)
	if q == nil {
		return from, false
	}
	i := slices.IndexFunc(q.parts, func(p *part) bool { return p.serial >= from.Part && !p.draining })
	if i < 0 {
		return MessagePosition{Position: store.Position{Section: store.SectionNone}}, true
	}
	p := q.parts[i]
	if p.serial != from.Part {
		from = MessagePosition{Part: p.serial}
	}
	var m MessageView // one for all: a million would be much garbage
	from.Position = p.messages.Walk(from.Position, most, func(e store.Entry, info store.Info) bool {
		m.Info, m.Content = info, s.store.Unchecked(info.Message)
		s.fill(&m, q, e)
		return f(&m)
	})
	if from.AtEnd() && i+1 < len(q.parts) {
		from = MessagePosition{Part: q.parts[i+1].serial}
	}
	return from, true
}

// fill adds what the state knows beside the store. It overwrites everything.
func (s *State) fill(m *MessageView, q *queue, e store.Entry) {
	m.Queue, m.Entry, m.SinceMillis, m.DeadLetter = q.name, e, s.trail.since(m.ID.Index), traitsOf(m.ID)&fromDeadLetter != 0
	m.Consumer, m.Session, m.Failure, m.store = "", SessionKey{}, "", s.store
	m.vhost, m.level = q.vhost, s.level
	if m.Failures > 0 {
		m.Failure = s.failures.said[m.ID]
	}
	if m.Held {
		m.Consumer, m.Session = q.holder(m.Hold.Consumer)
	}
}

// MessageAt returns a message that this replica had at an entry; ok is false where it is not there any more.
func (s *State) MessageAt(queue ObjectName, id store.ID, e store.Entry) (m MessageView, ok bool) {
	q := s.findSource(queue)
	if q == nil {
		return m, false
	}
	for _, p := range q.parts {
		if !p.draining && p.messages.IsAt(e, id) {
			m.Info = s.store.Info(e)
			m.Content = s.store.Unchecked(m.Message)
			s.fill(&m, q, e)
			return m, true
		}
	}
	return m, false
}

// holder finds a consumer of the queue.
func (q *queue) holder(serial uint64) (tag string, key SessionKey) {
	i, found := slices.BinarySearchFunc(q.consumers, serial, func(c *consumer, serial uint64) int { return cmp.Compare(c.serial, serial) })
	if !found {
		return "", key
	}
	return q.consumers[i].tag, q.consumers[i].channel.session.key()
}

// find returns the queue of a name; nil where there is none, or another by now.
func (s *State) find(name ObjectName) *queue {
	if strings.HasPrefix(name.Name, DelayedPrefix) {
		return nil
	}
	return s.findSource(name)
}

// findSource is find for the messages of delayed exchanges too.
func (s *State) findSource(name ObjectName) *queue {
	v := s.vhosts[name.VHost]
	if v == nil {
		return nil
	}
	if q := v.source(name.Name); q != nil && (name.Serial == 0 || q.serial == name.Serial) {
		return q
	}
	return nil
}

// ReadRefused tells why a user may not read a queue, in the words that refuse a command of his; "" = he may.
func (s *State) ReadRefused(vhost, user, queue string) string {
	return s.refused(vhost, user, func(ses *session) *refusal { return ses.mayLookInto(queue) })
}

// Room is what a queue takes within its length limits.
type Room struct{ Messages, Bytes int64 }

// Rooms tells it of the queues of a virtual host that have a limit, and no consumers who make room.
func (s *State) Rooms(vhost string) map[string]Room {
	left := func(limit, used int64) int64 {
		if limit < 0 {
			return math.MaxInt64
		}
		return limit - used
	}
	rooms := map[string]Room{}
	if v := s.vhosts[vhost]; v != nil {
		//fsm:unordered into a map
		for name, q := range v.queues {
			if q.args.limited() && (len(q.consumers) == 0 || q.paused) {
				rooms[name] = Room{Messages: left(q.args.maxLength, int64(q.ready())), Bytes: left(q.args.maxLengthBytes, q.bytes())}
			}
		}
	}
	return rooms
}
