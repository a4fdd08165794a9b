package feed

import (
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/stream"
)

// From its start position on, a feed counts every record as either a job, skipped or missed. The
// replicated state does not have the timestamps of individual records. If records are removed while
// a feed is still searching for its start time, the feed therefore counts as missed all those that
// may have been written at or after that time.

// gaps describes the offsets for which the leader has found no record.
type gaps struct {
	first     uint64 // the partition's first offset
	areVacant bool   // from first on, they are markers, aborted or compacted
}

// pass moves a position to an offset, over offsets for which the leader has found no record.
func (t *Table) pass(f *feed, p *position, offset uint64, g gaps) {
	missedEnd := offset
	if g.areVacant {
		missedEnd = min(offset, g.first)
	}
	f.counts.Missed += t.missedBefore(p.next, missedEnd, g.first)
	p.next.Offset = offset
}

// missedBefore returns the number of records that a feed misses if it continues at an offset.
func (t *Table) missedBefore(from stream.Position, offset, first uint64) uint64 {
	switch {
	case from.TimeMillis == 0:
	case t.env.Level < feature.Level6 || from.TimeMillis > t.env.NowMillis:
		return 0
	default:
		offset = min(offset, first) // The records that still exist are older than the start.
	}
	return max(offset, from.Offset) - from.Offset
}

// startAt returns the first position of a feed that starts at a timestamp. It is as close to the
// first record as the state allows, so that few older records can be counted as missed.
func (t *Table) startAt(timeMillis int64, log *stream.View) stream.Position {
	switch {
	case t.env.Level < feature.Level6 || timeMillis == 0:
		return stream.Position{Offset: log.First(), TimeMillis: timeMillis}
	case timeMillis > t.env.NowMillis:
		return stream.Position{Offset: log.Next, TimeMillis: timeMillis}
	}
	return log.Since(timeMillis)
}

// DropTopic counts the unread records of a topic that is being deleted as missed.
func (t *Table) DropTopic(vhost, name string, topic kernel.Stream) {
	if t.env.Level < feature.Level6 {
		return
	}
	for _, f := range t.feeds.In(vhost) {
		t.env.Work += kernel.WorkDestination
		if f.definition.Topic != name {
			continue
		}
		t.env.Work += workPartition * topic.PartitionCount()
		for i := range topic.PartitionCount() {
			serial, log := topic.Partition(i)
			from := f.positionIn(i, serial).next
			missedMax := t.missedBefore(from, log.First(), log.First()) + log.Messages() // Offsets may be vacant.
			f.counts.Missed += min(t.missedBefore(from, log.Next, log.Next), missedMax)
		}
		f.positions = nil
		t.env.MarkDirty(f)
	}
}
