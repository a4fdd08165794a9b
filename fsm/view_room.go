package fsm

import (
	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/store"
)

// Rooms tracks the capacity that queues have left during the dry run of a move.
type Rooms struct {
	queues map[string]*room
	editor *headerEditor // nil unless the move changes headers
}

// room holds what a queue with a length limit would contain after the messages that were taken.
type room struct {
	args         arguments.Queue
	ready, bytes int64
	added        map[store.KeyID]int64 // messages that were taken, by key
}

// Rooms returns the remaining capacity of the queues in a virtual host that have a length limit. It
// leaves out queues that are delivering to consumers, because deliveries free capacity, unless
// keys or limits may hold those deliveries back. headers is command.StartHeaderMove.Headers or nil.
func (s *State) Rooms(vhost string, headers []byte) *Rooms {
	r := &Rooms{queues: map[string]*room{}}
	if changes, ok := decodeHeaderChanges(headers); ok {
		r.editor = &headerEditor{changes: changes, by: &principal{}}
	}
	if v := s.vhosts[vhost]; v != nil {
		//fsm:unordered the result is a map
		for name, q := range v.queues {
			limited := q.args.Limited() || q.args.Scheduling.KeyMaxLength > 0
			if limited && (len(q.consumers) == 0 || q.paused || q.scheduler != nil) {
				r.queues[name] = &room{args: q.args, ready: int64(q.ready()), bytes: q.bytes()}
			}
		}
	}
	return r
}

// Take reports whether a message fits into the queue to which the move c sends it. If so, it
// subtracts the message from that queue's capacity. Call it only while the view is valid.
func (r *Rooms) Take(m *MessageView, c *command.MoveMessages, queue string) bool {
	to := r.queues[queue]
	if to == nil || c.Way == command.WayBack && m.takesPlaceOfCopy() {
		return true
	}
	if to.args.Exceeds(to.ready+1, to.bytes+int64(len(m.Body))) || to.args.Scheduling.KeyMaxLength > 0 && !r.takeKey(m, c, to) {
		return false
	}
	to.ready, to.bytes = to.ready+1, to.bytes+int64(len(m.Body))
	return true
}

// takeKey mirrors queue.keyHasRoom. It rewrites the message first, because a move can change the
// routing key and the headers.
func (r *Rooms) takeKey(m *MessageView, c *command.MoveMessages, to *room) bool {
	moved := movedMessage{content: m.Content, flags: flagsOf(m.ID), moveOptions: moveOptions{editor: r.editor}}
	if !moved.prepare(m.state, c, m.source) || moved.to == nil {
		return false
	}
	q := moved.to
	if q.args.Scheduling.KeyMaxLength == 0 {
		return true // The limit was removed during the dry run.
	}
	id := messageKey(q.args.Scheduling.KeyFrom, &moved.content).ID
	if !q.hasExactKeyCounts() || q.keyExceeds(id, to.added[id]+1) {
		return false
	}
	if to.added == nil {
		to.added = map[store.KeyID]int64{}
	}
	to.added[id]++
	return true
}
