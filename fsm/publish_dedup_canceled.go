package fsm

import "github.com/triagemq/triagemq/fsm/content"

// An inner batch that is sealed after its outer batch was canceled is canceled too, but no node
// searches for its members. They stay in their queues until they would be delivered. Deduplication
// ignores their IDs, because it would otherwise drop a new job in favor of one that never runs.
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

// countOriginals counts the messages with this ID that can still run, in a queue without a window.
// While a canceled inner batch exists, it counts the members of at most batchesPerIDMax batches.
func (q *queue) countOriginals(s *State, id dedupID) int {
	gen := q.newest()
	if len(s.batches.CanceledWhenSealed(q.vhost.name)) == 0 {
		return gen.ids[id]
	}
	members := gen.memberIDs[id]
	count := gen.ids[id] - members.total
	for _, m := range members.byBatch[:min(len(members.byBatch), batchesPerIDMax)] {
		s.env.Work++
		if !isCanceledWhenSealed(s, q.vhost, []byte(m.batch)) {
			count += m.count
		}
	}
	return count
}

// isCanceledWhenSealed reports whether deduplication ignores the members of the named batch.
func isCanceledWhenSealed(s *State, v *vhost, name []byte) bool {
	b := s.batches.Named(v.name, name)
	return b != nil && s.batches.CanceledWhenSealed(v.name)[b.Serial] != nil
}

// hasLostID reports whether a message's batch was canceled when it was sealed, and another job now
// owns its ID. The window must have the ID.
func (w *idWindow) hasLostID(s *State, id dedupID, properties []byte) bool {
	found, _ := content.Scan(properties)
	owner := ownerOfID(s, w.vhost, &found)
	canceled := s.batches.CanceledWhenSealed(w.vhost.name)
	return canceled[uint64(owner)] != nil && w.ownerOf(s, id) != owner
}
