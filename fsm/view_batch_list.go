package fsm

import (
	"cmp"
	"slices"

	"github.com/triagemq/triagemq/fsm/internal/batch"
	"github.com/triagemq/triagemq/fsm/store"
)

// BatchWalk is a walk over the batches of a virtual host, latest first. It works in short steps,
// between which the state may change.
type BatchWalk struct {
	Who        Principal
	Unfiltered bool // it includes the batches that Who may not see
	Ended      bool // it visits the batches that have ended instead of those that have not

	last uint64 // the serial of the last batch that it has visited
}

// batchWalkStep is the number of batches that one step of a BatchWalk visits.
const batchWalkStep = 250

// WalkBatches takes one step of a walk, and calls f for its batches. It reports whether the walk is
// over, because no batch is left or f has returned false. f must not change or keep its argument.
func (s *State) WalkBatches(w *BatchWalk, f func(b *BatchView) bool) (done bool) {
	p := s.resolve(w.Who)
	left := batchWalkStep
	done = true
	s.batches.EachAfter(w.Who.VHost, w.Ended, w.last, func(b *batch.Batch) bool {
		if left == 0 {
			done = false
			return false
		}
		left--
		w.last = b.Serial
		isVisible := w.Unfiltered || p.maySee(b)
		return !isVisible || f(&b.Info)
	})
	return done
}

// DeadMemberQueues returns the queues that hold a dead letter of any batch, and from which the user
// may take messages. They are sorted by name.
func (s *State) DeadMemberQueues(who Principal) []ObjectName {
	p := s.resolve(who)
	if p == nil {
		return nil
	}
	return sortedByName(p.queuesWithMembers(batch.Dead))
}

// PendingMemberPlaces returns the queues and the delayed exchanges that hold a pending member of
// any batch, and that the user may read. They are sorted by name.
func (s *State) PendingMemberPlaces(who Principal) []ObjectName {
	p := s.resolve(who)
	if p == nil {
		return nil
	}
	places := p.queuesWithMembers(batch.Pending)
	//fsm:unordered the result is sorted
	for _, x := range p.vhost.exchanges {
		name := DelayedPrefix + x.name
		if x.delayed != nil && x.delayed.holdsMembers(batch.Pending) && p.checkBrowseAccess(name) == nil {
			places = append(places, ObjectName{VHost: who.VHost, Name: name, Serial: x.serial})
		}
	}
	return sortedByName(places)
}

func (p *principal) queuesWithMembers(state batch.State) (queues []ObjectName) {
	//fsm:unordered the callers sort the result
	for _, q := range p.vhost.queues {
		if !q.holdsMembers(state) {
			continue
		}
		if _, r := p.accessMoveSource(q.name); r == nil {
			queues = append(queues, ObjectName{VHost: p.vhost.name, Name: q.name, Serial: q.serial})
		}
	}
	return queues
}

func sortedByName(names []ObjectName) []ObjectName {
	slices.SortFunc(names, func(a, b ObjectName) int { return cmp.Compare(a.Name, b.Name) })
	return names
}

func (q *queue) holdsMembers(state batch.State) bool {
	return slices.ContainsFunc(q.generations, func(gen *generation) bool { return gen.holdsMembers(state) })
}

// holdsMembers reports whether the generation has a member, of any batch, in the given state.
func (gen *generation) holdsMembers(state batch.State) bool {
	return gen.messages.Linked(uint8(state)) > 0
}

// memberWalkStep is the number of messages that one call of WalkPendingMembers visits.
const memberWalkStep = 2000

// WalkPendingMembers takes one step over the messages of a queue or a delayed exchange, and calls f
// for each pending member, with the serial of its batch. It reads no message. The walk is over when
// the result has the section store.SectionNone.
func (s *State) WalkPendingMembers(name ObjectName, from store.Position, f func(serial uint64, info store.Info)) store.Position {
	q := s.findSource(name)
	if q == nil || q.stream != nil || !q.newest().holdsMembers(batch.Pending) {
		return store.Position{Section: store.SectionNone}
	}
	return q.newest().messages.Walk(from, memberWalkStep, func(e store.Entry, info store.Info) bool {
		if l := linkOf(s, e); l.state() == batch.Pending {
			f(l.batch(), info)
		}
		return true
	})
}
