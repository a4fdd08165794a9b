package store

// Sweep is a cursor for Queue.Sweep, and is valid on every replica. The zero value is before the
// first entry.
type Sweep struct {
	// SkipsFresh leaves out the entries that have been ready ever since they were pushed. These are
	// usually most of a backlog, and Walk never misses them.
	SkipsFresh bool

	Queued   ID     // the last ready or delayed entry that was visited
	Delivery uint64 // the delivery ID of the last unacked entry that was passed
	Near     Entry  // the probable handle of that entry
}

// Sweep takes one step of a search for which the order does not matter, and reports whether it has
// reached the end. It calls f until f returns false. A step examines up to limit unacked entries,
// and then up to limit ready or delayed ones. f must not change the Store.
//
// Walk misses an entry that is requeued or promoted to a part of the queue that it has finished. A
// sweep visits every entry that stays in the queue, whatever happens to it between the steps. Each
// step first visits the entries that have been delivered since the last step. Only when none of
// those is left does it continue with the ready and delayed entries, in order of ID. If an entry is
// unacked when the sweep reaches its ID, it has therefore been visited already. An entry that is
// requeued may be visited more than once.
func (q *Queue) Sweep(c *Sweep, limit int, f func(e Entry, i Info) bool) (atEnd bool) {
	if !q.sweepUnacked(c, limit, f) {
		return false
	}
	heads := q.store.headsAfter([]*Queue{q}, c.Queued, !c.SkipsFresh)
	c.Queued, atEnd = q.store.walkHeads(heads, c.Queued, limit, f)
	return atEnd
}

// sweepUnacked visits the entries that have been delivered since the last step, and reports
// whether none is left. It skips those whose ID the sweep has reached already.
func (q *Queue) sweepUnacked(c *Sweep, limit int, f func(e Entry, i Info) bool) (caughtUp bool) {
	for range limit {
		e := q.HeldAfter(c.Delivery, c.Near)
		if e == 0 {
			return true
		}
		info := q.store.Info(e)
		c.Delivery, c.Near = info.Hold.Delivery, e
		isAhead := c.Queued.Less(info.ID)
		if isAhead && !f(e, info) {
			return false
		}
	}
	return false
}
