package fsm

import (
	"cmp"
	"slices"

	"github.com/triagemq/triagemq/fsm/store"
)

// JobList is one list (generation) of the messages of a queue or a delayed exchange, for a caller
// that keeps its own index of them. It is valid only until the state changes.
type JobList struct {
	state  *State
	source *queue
	gen    *generation
}

// JobPlaces says where the jobs of one queue can be.
type JobPlaces struct {
	Own      []JobList
	Recorded bool // the queue keeps job records

	queue *queue
	state *State
}

// JobPlaces describes a queue for a user who must be allowed to read it. If code is not OK, text
// has the reason.
func (s *State) JobPlaces(who Principal, queue string) (places JobPlaces, code Code, text string) {
	if !s.MayEnter(who) {
		return places, AccessRefused, "access to vhost '" + who.VHost + "' refused for user '" + who.User + "'"
	}
	q, r := s.resolve(who).accessQueue(read, queue)
	if r != nil {
		return places, r.Code, r.Text
	}
	return JobPlaces{Own: s.appendJobLists(nil, q), Recorded: q.keeping().forMillis > 0, queue: q, state: s}, OK, ""
}

func (s *State) appendJobLists(lists []JobList, q *queue) []JobList {
	for _, gen := range q.generations {
		lists = append(lists, JobList{s, q, gen})
	}
	return lists
}

// Elsewhere returns the lists that may have jobs of the queue although they are not its own. Those
// are the delayed exchanges and delay queues that have messages. If the queue keeps no records,
// they also include its dead-letter queues. It visits every queue and exchange of the virtual host.
func (p *JobPlaces) Elsewhere() (lists []JobList) {
	s, v := p.state, p.queue.vhost
	var f forecaster
	//fsm:unordered the result is sorted
	for _, x := range v.exchanges {
		if x.delayed != nil && x.delayed.queued() > 0 {
			lists = s.appendJobLists(lists, x.asSource())
		}
	}
	//fsm:unordered the result is sorted
	for _, q := range v.queues {
		if q != p.queue && q.stream == nil && f.isDelayQueue(s, q) {
			lists = s.appendJobLists(lists, q)
		}
	}
	if !p.Recorded {
		for _, q := range p.deadLetterQueues(&f) {
			if q != nil && q != p.queue && q.stream == nil {
				lists = s.appendJobLists(lists, q)
			}
		}
	}
	slices.SortFunc(lists, func(a, b JobList) int { return cmp.Compare(a.Serial(), b.Serial()) })
	return slices.CompactFunc(lists, func(a, b JobList) bool { return a.gen == b.gen })
}

// deadLetterQueues returns the queues that a dead letter reaches if it has no headers and was
// published to the queue by name, and DeadQueue, which is nil if it does not exist.
func (p *JobPlaces) deadLetterQueues(f *forecaster) (queues []*queue) {
	q := p.queue
	if x, ok := q.deadExchange(); ok {
		key := q.name
		if q.args.DeadKeySet {
			key = q.args.DeadKey
		}
		j := journey{state: p.state, forecaster: f}
		queues = j.route(q.vhost, x, []string{key})
	}
	return append(queues, q.vhost.queues[DeadQueue])
}

// JobListsOf returns the lists of the queue or the delayed exchange that has a serial, or nil.
func (s *State) JobListsOf(serial uint64) []JobList {
	q := s.jobSourceOf(serial)
	if q == nil {
		return nil
	}
	return s.appendJobLists(nil, q)
}

// Serial identifies the list.
func (l JobList) Serial() uint64 { return l.gen.serial }

// Source returns the serial of the list's queue or delayed exchange.
func (l JobList) Source() uint64 { return l.source.serial }

// Len returns the number of messages in any state.
func (l JobList) Len() int { return l.gen.queued() + l.gen.messages.Held() }

// InsertIndex changes when an undo or an edit has put a message in the place of an earlier one. A
// JobCursor that is older may miss that message.
func (l JobList) InsertIndex() uint64 { return l.gen.insertIndex }

// JobCursor marks the messages of a JobList that have been visited. The zero value is before all
// of them. It is valid only for one State.
type JobCursor struct {
	passed, newest store.ID // all messages up to passed have been visited, and none after newest
	delivery       uint64   // the last delivery that has been passed
	near           store.Entry
}

// Advance calls visit for the messages that the cursor has not passed, until visit returns false.
// It reports whether it has reached the end. It misses no message, whatever happens between calls,
// for the reason that JobSearch explains. It may visit a message twice. properties is nil for an
// unacked message that is only being skipped.
func (l JobList) Advance(c *JobCursor, visit func(e store.Entry, id store.ID, properties []byte) bool) (atEnd bool) {
	s, messages := l.state.store, l.gen.messages
	step := func(e store.Entry, info store.Info) bool {
		if !c.passed.Less(info.ID) {
			return visit(e, info.ID, nil)
		}
		if c.newest.Less(info.ID) {
			c.newest = info.ID
		}
		return visit(e, info.ID, s.Unchecked(info.Message).Properties)
	}
	for e := messages.HeldAfter(c.delivery, c.near); e != 0; e = messages.HeldAfter(c.delivery, c.near) {
		info := s.Info(e)
		c.delivery, c.near = info.Hold.Delivery, e
		if !step(e, info) {
			return false
		}
	}
	if !l.gen.draining {
		const noLimit = 1 << 30
		c.passed, atEnd = s.WalkByID([]*store.Queue{messages}, c.passed, noLimit, step)
		if !atEnd {
			return false
		}
	}
	c.passed = c.newest
	return true
}

// IDAt returns the ID of the message in a slot. ok is false unless it is a message of the list.
func (l JobList) IDAt(e store.Entry) (id store.ID, ok bool) { return l.gen.messages.IDAt(e) }

// MessageAt returns the message in a slot. ok is false unless it is a message of the list that has
// not been purged.
func (l JobList) MessageAt(e store.Entry) (m MessageView, ok bool) {
	if _, ok := l.IDAt(e); !ok {
		return m, false
	}
	m.Info = l.state.store.Info(e)
	m.Content = l.state.store.Unchecked(m.Message)
	l.state.fillMessageView(&m, l.source, e)
	return m, m.Held || !l.gen.draining
}
