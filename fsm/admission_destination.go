package fsm

import (
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
)

// destination is a place that stores messages: a queue, a stream or a delayed exchange. Each type
// answers the questions of State.admit for itself.
type destination interface {
	// hasRoomFor reports whether it stays within its length limits with one more message.
	hasRoomFor(c *store.Content) bool
	// acceptsTrace reports whether it takes one more trace message.
	acceptsTrace(c *store.Content, level uint32) bool
	// acceptsUnder reports whether it takes a dead letter or a due message despite the pressure.
	acceptsUnder(p pressure) bool
}

type (
	queueDestination  queue
	streamDestination queue
	delayDestination  exchange
)

// destination returns the type of destination that a routing target is.
func (q *queue) destination() destination {
	if q.stream != nil {
		return (*streamDestination)(q)
	}
	return (*queueDestination)(q)
}

// alarmBacklogMax is the backlog at which a queue stops taking the broker's own messages during an
// alarm. It keeps a queue's consumers busy, and bounds the growth of a queue that has none.
const alarmBacklogMax = 1000

// allowsBacklog reports whether a place that holds a number of messages may take another one.
func (p pressure) allowsBacklog(messages int) bool {
	switch {
	case p.overQuota:
		return messages == 0
	case p.alarm:
		return messages < alarmBacklogMax
	}
	return true
}

func (d *queueDestination) hasRoomFor(c *store.Content) bool {
	q := (*queue)(d)
	return q.hasRoom(len(c.Body)) && q.keyHasRoom(c)
}

func (d *queueDestination) acceptsTrace(c *store.Content, level uint32) bool {
	q := (*queue)(d)
	if q.rejectsPublish(len(c.Body)) || q.rejectsKey(c) {
		return false
	}
	if level < feature.Level5 {
		return q.bytes()+int64(len(c.Body)) <= traceBytesMax
	}
	usage := c.Usage()
	for _, gen := range q.generations {
		usage.Add(gen.messages.Usage())
	}
	return usage.Bytes <= traceBytesMax
}

// acceptsUnder does not count postponed messages toward the queue's backlog. A work queue and its
// delay queue could otherwise wait for each other.
func (d *queueDestination) acceptsUnder(p pressure) bool {
	q := (*queue)(d)
	if p.overtakes && q.args.scheduling.keyOrdered {
		return false
	}
	return p.allowsBacklog(q.ready() + q.unacked() + q.delayed() - q.postponed())
}

// hasRoomFor is always true, because retention makes room in a stream after the append.
func (*streamDestination) hasRoomFor(*store.Content) bool { return true }

// acceptsTrace exempts a stream that has max-length-bytes from traceBytesMax. Such a stream shrinks
// only when messages arrive, so once above traceBytesMax it would never get a trace again.
func (d *streamDestination) acceptsTrace(c *store.Content, level uint32) bool {
	if level < feature.Level5 || d.args.stream.Bytes > 0 {
		return true
	}
	return d.stream.usage().Bytes+c.Usage().Bytes <= traceBytesMax
}

// acceptsUnder ignores a memory alarm, because a stream keeps its messages on disk. Consuming does
// not shrink a stream, so a stream accepts nothing above a quota.
func (*streamDestination) acceptsUnder(p pressure) bool {
	return !p.diskFull && !p.overQuota && !p.overtakes
}

func (*delayDestination) hasRoomFor(*store.Content) bool { return true }

func (*delayDestination) acceptsTrace(*store.Content, uint32) bool { return false }

func (d *delayDestination) acceptsUnder(p pressure) bool {
	messages := d.delayed.messages
	return p.allowsBacklog(messages.Delayed() - messages.Postponed())
}
