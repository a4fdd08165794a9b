package fsm

import (
	"cmp"
	"slices"
)

// ring is the order in which the consumers of a queue are served: by priority, and round robin within one. Only those that may have room are in it, so
// that the others cost an enqueue nothing. It is replicated state.
type ring struct {
	first, last *consumer
	ends        []*consumer // the last one of each priority that is in it, in its order (derived)
}

func (r *ring) push(c *consumer) {
	if r.first == nil { // while messages wait, each ack comes here, and the next delivery empties it again
		c.waiting, r.first, r.last, r.ends = true, c, c, append(r.ends, c)
		return
	}
	at, others := r.level(c.priority)
	var after *consumer
	switch {
	case others:
		after = r.ends[at]
		r.ends[at] = c
	default:
		if at > 0 {
			after = r.ends[at-1]
		}
		r.ends = slices.Insert(r.ends, at, c)
	}
	c.waiting, c.prev = true, after
	if after == nil {
		c.next, r.first = r.first, c
	} else {
		c.next, after.next = after.next, c
	}
	if c.next == nil {
		r.last = c
	} else {
		c.next.prev = c
	}
}

func (r *ring) remove(c *consumer) {
	if r.first == r.last {
		r.ends[0] = nil
		c.waiting, r.first, r.last, r.ends = false, nil, nil, r.ends[:0]
		return
	}
	if c.next == nil || c.next.priority != c.priority {
		at, _ := r.level(c.priority)
		if c.prev != nil && c.prev.priority == c.priority {
			r.ends[at] = c.prev
		} else {
			r.ends = without(r.ends, at)
		}
	}
	if c.prev == nil {
		r.first = c.next
	} else {
		c.prev.next = c.next
	}
	if c.next == nil {
		r.last = c.prev
	} else {
		c.next.prev = c.prev
	}
	c.waiting, c.next, c.prev = false, nil, nil
}

// level finds the place of a priority in ends, and whether it is there.
func (r *ring) level(priority int64) (at int, there bool) {
	if n := len(r.ends); n > 0 && r.ends[n-1].priority == priority { // by far the most frequent
		return n - 1, true
	}
	return slices.BinarySearchFunc(r.ends, priority, func(end *consumer, priority int64) int { return cmp.Compare(priority, end.priority) })
}
