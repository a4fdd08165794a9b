package fsm

import "github.com/triagemq/triagemq/fsm/feature"

// trialSearch records whether a queue has to search its waiting consumers for one that can try a
// suspect. Every event that can make a consumer eligible requests a search, so that other events,
// such as a publish, do not pay for one.
//
// A pending search can decide a delivery, so it is replicated from level 4 on. Level 3 keeps it
// out of snapshots and digests, and a restored replica has to infer it.
type trialSearch uint8

const (
	noSearch         trialSearch = iota
	localSearch                  // pending, before level 4
	replicatedSearch             // pending, and part of the queue's encoding
)

// requestSearch makes the queue search for an eligible consumer when it is next dispatched.
func (s *State) requestSearch(q *queue) {
	s.setSearch(q, true)
	s.wake(q)
}

func (s *State) setSearch(q *queue, pending bool) {
	search := noSearch
	switch {
	case pending && s.level >= feature.Level4:
		search = replicatedSearch
	case pending:
		search = localSearch
	}
	if (search == replicatedSearch) != (q.search == replicatedSearch) {
		s.touch(q)
	}
	q.search = search
}

// replicateSearches runs when the cluster reaches level 4. Replicas may disagree about the pending
// searches until then, so it replaces them with values that depend on replicated state alone.
func (s *State) replicateSearches() {
	for _, q := range s.gather().queues {
		q.search = noSearch
		if _, _, ok := q.firstSuspect(); ok {
			s.requestSearch(q)
		}
	}
}

// inferSearch estimates whether a replica that was never restored has a search pending for the
// queue. It is for snapshots from before level 4.
//
// A queue that has waiting consumers or a length limit to enforce is dispatched after every
// request, so its search is pending only if it has to be repeated once the ready messages are gone.
// For any other queue the snapshot does not tell, and this assumes a pending search, as version 0.3
// does.
func (s *State) inferSearch(q *queue) bool {
	if q.paused || q.waiting.first == nil {
		return q.paused || !q.sheds()
	}
	_, suspect, ok := q.firstSuspect()
	_, front, ready := s.front(q)
	if !ok || !ready {
		return false
	}
	if s.store.Info(front).Priority > s.store.Info(suspect).Priority {
		return true
	}
	for c := q.waiting.first; c != nil; c = c.next {
		if !c.noAck && c.canTake() && c.channel.session.isFree(false) {
			return true
		}
	}
	return false
}
