package fsm

import (
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
)

// destination is a place that stores messages: a queue, a stream or a delayed exchange. Each type
// answers the questions of State.admit for itself. The methods take the content by value, because
// passing a pointer through an interface would move every arrival to the heap.
type destination interface {
	// hasRoomFor reports whether it stays within its length limits with one more message.
	hasRoomFor(c store.Content) bool
	// acceptsTrace reports whether it takes one more trace message.
	acceptsTrace(c store.Content, level uint32) bool
	// acceptsUnder reports whether it takes a dead letter or a due message despite the pressure.
	acceptsUnder(p pressure) bool
}

type (
	queueDestination  queue
	streamDestination partition
	delayDestination  exchange
)

// destination returns the type of destination that a routing target is.
func (q *queue) destination() destination {
	if q.stream != nil {
		return (*streamDestination)(q.stream)
	}
	return (*queueDestination)(q)
}

// During an alarm, a queue takes the broker's own messages only while its backlog is below these
// limits. They keep a queue's consumers busy, and bound the growth of a queue that has none.
const (
	alarmBacklogMax      = 1000
	alarmBacklogBytesMax = 4 << 20 // only for a message with several destinations
)

// allowsBacklog reports whether a queue or a delayed exchange may take another message. Its backlog
// includes the given number of postponed messages.
func (p pressure) allowsBacklog(backlog Usage, postponed int) bool {
	switch {
	case p.overQuota:
		return !p.multiplies && backlog.Messages == 0
	case !p.alarm:
		return true
	case p.multiplies:
		return backlog.Messages < alarmBacklogMax && backlog.Bytes < alarmBacklogBytesMax
	}
	// Postponed messages do not count, or a work queue and its delay queue could wait for each
	// other.
	return backlog.Messages-int64(postponed) < alarmBacklogMax
}

// usage returns what the queue adds to the usage of its virtual host.
func (d *queueDestination) usage() (total Usage) {
	for _, gen := range d.generations {
		total.Add(gen.messages.Usage())
	}
	return total
}

func (d *queueDestination) hasRoomFor(c store.Content) bool {
	q := (*queue)(d)
	return q.hasRoom(len(c.Body)) && q.keyHasRoom(&c)
}

func (d *queueDestination) acceptsTrace(c store.Content, level uint32) bool {
	q := (*queue)(d)
	if q.rejectsPublish(len(c.Body)) || q.rejectsKey(&c) {
		return false
	}
	if level < feature.Level5 {
		return q.bytes()+int64(len(c.Body)) <= traceBytesMax
	}
	return d.usage().Bytes+c.Usage().Bytes <= traceBytesMax
}

func (d *queueDestination) acceptsUnder(p pressure) bool {
	q := (*queue)(d)
	if p.overtakes && q.args.Scheduling.KeyOrdered {
		return false
	}
	return p.allowsBacklog(d.usage(), q.postponed())
}

// hasRoomFor is always true, because retention makes room in a stream after the append.
func (*streamDestination) hasRoomFor(store.Content) bool { return true }

// acceptsTrace exempts a stream that has max-length-bytes from traceBytesMax. Such a stream shrinks
// only when messages arrive, so once above traceBytesMax it would never get a trace again.
func (d *streamDestination) acceptsTrace(c store.Content, level uint32) bool {
	if level < feature.Level5 || d.queue.args.Stream.Bytes > 0 {
		return true
	}
	return (*partition)(d).topicUsage().Bytes+c.Usage().Bytes <= traceBytesMax
}

// acceptsUnder ignores a memory alarm, because a stream keeps its messages on disk. Consuming does
// not shrink a stream, so it accepts nothing beyond the allowance of a quota.
func (*streamDestination) acceptsUnder(p pressure) bool {
	return !p.diskFull && !p.overQuota && !p.overtakes
}

func (*delayDestination) hasRoomFor(store.Content) bool { return true }

func (*delayDestination) acceptsTrace(store.Content, uint32) bool { return false }

func (d *delayDestination) acceptsUnder(p pressure) bool {
	messages := d.delayed.messages
	return p.allowsBacklog(messages.Usage(), messages.Postponed())
}
