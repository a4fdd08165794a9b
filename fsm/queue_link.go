package fsm

import (
	"github.com/triagemq/triagemq/fsm/internal/batch"
	"github.com/triagemq/triagemq/fsm/store"
)

// A link ties a queued message to its batch and to the table of debounced jobs. The headers cannot
// serve that purpose, because a purge must not read messages. A link is set when the message is
// enqueued (linkArrival), passes to its copy when it is forwarded (takeLinks), and ends in
// State.remove (unlink).

// link is the value of a store.Link. From the lowest bit up, it has a batch.State, the flags below,
// and the serial of the batch of which the message is a member.
type link store.Link

const (
	linkCompletes link = 1 << (store.LinkClassBits + iota) // it is a waiting completion job
	linkDebounced                                          // a successor can replace it

	linkSerialShift = store.LinkClassBits + 2
)

func memberLink(serial uint64, state batch.State) link {
	return link(serial<<linkSerialShift | uint64(state))
}

func (l link) state() batch.State { return batch.State(store.Link(l).Class()) }
func (l link) batch() uint64      { return uint64(l >> linkSerialShift) }

func linkOf(s *State, e store.Entry) link { return link(s.store.Link(e)) }

// arrivalLinks says how the copies of an arrival are linked. The zero value links none.
type arrivalLinks struct {
	link      link
	only      uint64       // the serial of the only destination whose copy is a member, or 0 for all
	completes *batch.Batch // set if link has linkCompletes

	knowsLasting, hasLasting bool // the cached result of arrival.hasLastingDestination
}

// linkArrival prepares the link of the copy that the caller is about to push to a queue, and counts
// it. It returns the link and the time for which the copy waits. waitMillis is that time before
// batches and debouncing are considered.
func linkArrival(s *State, q *queue, a *arrival, place *store.Placement, waitMillis int64) (link, int64) {
	var l link
	if !isExtraCopy(s, a, q) {
		l = countMember(s, &a.links, q.serial, q.name)
	}
	if b := a.links.completes; b != nil {
		return l | linkCompletes, holdCompletionJob(s, b, q, a, place)
	}
	if key, ok := debounceKey(s, q, a); ok {
		flag, millis := debounceArrival(s, q, a, key, l)
		return l | flag, max(waitMillis, millis)
	}
	return l, waitMillis
}

// waitsForOthers reports whether linkArrival makes a new message wait in a queue.
func (a *arrival) waitsForOthers(s *State, q *queue) bool {
	_, debounced := debounceKey(s, q, a)
	return debounced || a.links.link&linkCompletes != 0
}

// arrivingID returns the ID that the next copy of an arrival gets.
func arrivingID(s *State, a *arrival) store.ID {
	if a.place != nil {
		return a.place.id
	}
	return s.messageID(s.ordinal+1, a.flags)
}

// takeLinks takes the links of a message that is about to be forwarded, and returns them for its
// copies. If the message is a member, the copies will be members in the given state. The caller
// must store at least one copy in a queue or a delayed exchange.
func takeLinks(s *State, e store.Entry, state batch.State) (taken arrivalLinks) {
	l := linkOf(s, e)
	if l == 0 {
		return taken
	}
	if b := canceledInnerBatchOf(s, e); b != nil {
		b.QueuedUpToIndex = s.index // The copies must not escape the cancellation.
	}
	info := s.store.Info(e)
	s.generations[info.Queue].messages.SetLink(e, store.Link(l&linkDebounced))
	if l.state() != batch.NoMember && s.batches.Count(l.batch(), l.state(), -1) != nil {
		taken.link = memberLink(l.batch(), state)
	}
	if b := s.batches.WithJob(info.ID); b != nil {
		taken.link |= linkCompletes
		taken.completes = b
	}
	return taken
}

// unlink updates the batches and the debounce table when a linked message is removed.
func unlink(s *State, e store.Entry, d *departure) {
	l := linkOf(s, e)
	if l.state() != batch.NoMember {
		result, reason := d.batchResult()
		s.batches.Finish(l.batch(), l.state(), result, reason)
	}
	if l&linkDebounced != 0 {
		s.debounced.Forget(s.store.Info(e).ID)
	}
	if l&linkCompletes != 0 {
		abandonBatch(s, s.store.Info(e).ID)
	}
}

// endLinkedWait is called when the delay of a message ends. It returns true if the message was a
// completion job, which a copy has replaced.
func endLinkedWait(s *State, gen *generation, e store.Entry) (replaced bool) {
	l := linkOf(s, e)
	if l&linkDebounced != 0 {
		endDebounce(s, gen, e)
	}
	return l&linkCompletes != 0 && releaseEarly(s, gen, e)
}

// findQueued returns a ready or delayed message of a generation. The entry is 0 if there is none.
func findQueued(s *State, generation uint64, id store.ID) (*generation, store.Entry) {
	gen := s.generations[generation]
	if gen == nil {
		return nil, 0
	}
	return gen, gen.messages.FindQueued([]store.Sought{{ID: id}})[0]
}
