package fsm

import "github.com/triagemq/triagemq/fsm/store"

// These views let a node copy messages into a queue with ordinary publishes.

// LastSequence returns the highest sequence number that a producer has had applied, or 0 if the
// producer is unknown.
func (s *State) LastSequence(vhost, producer string) uint64 {
	if v := s.vhosts[vhost]; v != nil && v.producers[producer] != nil {
		return v.producers[producer].last
	}
	return 0
}

// RoomFor returns how many of the messages, taken in order, fit within the length limits of a
// queue. Publishing more would be refused, or would push older messages out of the queue.
//
// It also stops at a storage quota, so that the caller need not probe for that with publishes that
// count as lost. A quota leaves at least one message, whose refusal then has the reason.
func (s *State) RoomFor(queue ObjectName, messages []store.Content) int {
	q := s.findQueue(queue)
	if q == nil {
		return 0
	}
	var usage Usage
	bodyBytes, added := q.bytes(), map[store.KeyID]int64{}
	for i := range messages {
		if bodyBytes += int64(len(messages[i].Body)); q.args.Exceeds(int64(q.ready()+i+1), bodyBytes) {
			return i
		}
		if q.args.Scheduling.KeyMaxLength > 0 {
			key := messageKey(q.args.Scheduling.KeyFrom, &messages[i]).ID
			if added[key]++; !q.hasExactKeyCounts() || q.keyExceeds(key, added[key]) {
				return i
			}
		}
		usage.Add(messages[i].Usage())
		if q.vhost.checkQuota(usage) != nil {
			return max(i, 1)
		}
	}
	return len(messages)
}
