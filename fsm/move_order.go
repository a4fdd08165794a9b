package fsm

import (
	"encoding/binary"

	"github.com/triagemq/triagemq/fsm/command"
)

// A move keeps the order of an ordered key by two rules. It takes the messages in order of arrival,
// and once it has had to leave a message behind, it leaves the later ones of that key too. The
// node that picks the messages follows both rules from one step to the next (package browse). Apply
// follows the second within a step, because only it knows which messages fit into their queue.

// isOrdered reports whether the queue delivers the messages of each key in order of arrival. That
// includes every FIFO queue. q may be nil.
func (q *queue) isOrdered() bool {
	return q != nil && q.keys() != nil && q.args.Scheduling.KeyOrdered
}

// IsOrdered reports whether the message is in an ordered queue.
func (m *MessageView) IsOrdered() bool { return m.source.isOrdered() }

// MovesByArrival reports whether a move must take its messages in order of arrival, and not in the
// order in which they are listed. limited says whether it moves only a given number of them.
func (s *State) MovesByArrival(vhost string, c *command.MoveMessages, limited bool) bool {
	v := s.vhosts[vhost]
	if v == nil {
		return false
	}
	if v.queues[c.Queue].isOrdered() || v.queues[c.To].isOrdered() {
		return true
	}
	knowsDestination := c.Way == command.WayTo || c.Way == command.WayTrash || c.Way == command.WayGone
	if limited && knowsDestination {
		return false // The user means the first messages of the list.
	}
	// The messages may be on their way from or to any ordered queue, such as dead letters that an
	// operator parks in another queue before replaying them.
	//fsm:unordered the result does not depend on which queue is found
	for _, q := range v.queues {
		if q.isOrdered() {
			return true
		}
	}
	return false
}

// OrderKey is a hash that is equal for messages that must not overtake each other in a move. It is
// 0 for a message whose order does not matter.
type OrderKey uint64

// OrderKey returns the OrderKey of a message for the move c. task says whether that is a move task.
func (m *MessageView) OrderKey(c *command.MoveMessages, task bool) OrderKey {
	if m.source == nil || m.state.isExpired(m.Entry) {
		return 0
	}
	moved := movedMessage{content: m.Content, flags: flagsOf(m.ID), moveOptions: moveOptions{task: task}}
	if !moved.prepare(m.state, c, m.source) {
		return 0
	}
	return moved.orderKey(m.source, m.RoutingKey, m.Properties)
}

// orderKey combines the destination of a prepared message with the key that it has there, or else
// with the key that it has in the queue from, where it has the given routing key and properties.
func (m *movedMessage) orderKey(from *queue, routingKey, properties []byte) OrderKey {
	keyed, source := m.content, m.to
	switch {
	case m.to.isOrdered():
	case m.to != nil && from.isOrdered():
		keyed.RoutingKey, keyed.Properties, source = routingKey, properties, from
	default:
		return 0
	}
	id := messageKey(source.args.Scheduling.KeyFrom, &keyed).ID
	return OrderKey(max(binary.BigEndian.Uint64(id[:])+m.to.serial, 1))
}
