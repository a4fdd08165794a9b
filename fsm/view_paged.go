package fsm

import "github.com/triagemq/triagemq/fsm/store"

// PagedOut counts the ready and unacknowledged messages of a queue whose body is in a data file of
// this replica and not in its own memory.
type PagedOut = store.EntryCount

// CountPagedOut takes one short step of a census. After the last step it returns the counts by the
// serial of the queue, leaving out queues that have no such message. Until then it returns nil.
func (s *State) CountPagedOut(census *store.FileCensus) map[uint64]PagedOut {
	if s.store.StepCensus(census) {
		return nil
	}
	counts := map[uint64]PagedOut{}
	for _, found := range census.Queues {
		p := s.parts[found.Serial]
		if p == nil || p.queue == nil {
			continue
		}
		if p.draining { // its ready messages have been purged
			found.Ready = PagedOut{}
		}
		sum := counts[p.queue.serial]
		sum.Entries += found.Ready.Entries + found.Held.Entries
		sum.BodyBytes += found.Ready.BodyBytes + found.Held.BodyBytes
		counts[p.queue.serial] = sum
	}
	return counts
}
