package fsm

import "github.com/triagemq/triagemq/fsm/content"

// No search follows the cancellation of an inner batch that is sealed after its outer batch was
// canceled. Its members stay in their queues until they would be delivered, and never run. A job
// that was dropped as a duplicate of one of them would be lost, so their IDs no longer count.
//
// A window does not know which members have finished already. It ignores their IDs too, because a
// duplicate is better than a loss.

// isDuplicate reports whether the window drops a message with the given ID.
func (w *idWindow) isDuplicate(s *State, id dedupID) bool {
	if !w.has(id, s.env.NowMillis) {
		return false
	}
	canceled := s.batches.CanceledWhenSealed(w.vhost.name)
	return len(canceled) == 0 || canceled[uint64(w.ownerOf(s, id))] == nil
}

// batchesPerIDMax bounds the work of countOriginals. Only canceled members and messages that bypass
// deduplication let several batches share an ID.
const batchesPerIDMax = 64

// countOriginals returns the number of messages that have an ID and can still run, in a queue
// without a window. In doubt, it returns 0.
func (q *queue) countOriginals(s *State, id dedupID) int {
	gen := q.newest()
	count := gen.ids[id]
	canceled := s.batches.CanceledWhenSealed(q.vhost.name)
	if len(canceled) == 0 {
		return count
	}
	if len(gen.memberIDs[id]) > batchesPerIDMax {
		return 0
	}
	for _, members := range gen.memberIDs[id] {
		s.env.Work++
		b := s.batches.Named(q.vhost.name, []byte(members.batch))
		if b != nil && canceled[b.Serial] != nil {
			count -= members.count
		}
	}
	return count
}

// hasLostID reports whether the message with these properties is such a member, and another job has
// taken over its ID. The window must have the ID.
func (w *idWindow) hasLostID(s *State, id dedupID, properties []byte) bool {
	found, _ := content.Scan(properties)
	owner := ownerOfID(s, w.vhost, &found)
	canceled := s.batches.CanceledWhenSealed(w.vhost.name)
	return canceled[uint64(owner)] != nil && w.ownerOf(s, id) != owner
}
