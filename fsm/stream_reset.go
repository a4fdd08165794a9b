package fsm

import (
	"cmp"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/internal/consumergroup"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
)

func (s *State) validateResetOffset(ch *channel, c *command.ResetOffset) (*partition, *refusal) {
	t, r := ch.session.accessStreamToReset(c.Queue)
	if r != nil {
		return nil, r
	}
	if o, _ := t.findOffset(c.Name); o == nil && (c.Delete || !c.Create) {
		return nil, noConsumerName(t, c.Name)
	}
	return t, s.checkReset(t, c.Name, c.Delete)
}

func (s *State) resetOffset(ch *channel, c *command.ResetOffset, p *partition) {
	s.resetPartition(p, 0, c.Name, c.Offset, c.Delete)
	ch.reply(s, command.KindResetOffset, false, Effect{})
}

func (s *State) validateResetOffsets(ch *channel, c *command.ResetOffsets) (*partition, *refusal) {
	t, r := ch.session.accessStreamToReset(c.Queue)
	if r != nil {
		return nil, r
	}
	s.env.Work += kernel.WorkObject*t.PartitionCount() + consumergroup.WorkOffset*len(c.Offsets)
	exists := false
	for _, p := range t.partitions {
		o, _ := p.findOffset(c.Name)
		exists = exists || o != nil
	}
	if !exists && (c.Delete || !c.Create) {
		return nil, noConsumerName(t, c.Name)
	}
	for _, target := range c.Offsets {
		if target.Partition >= uint32(t.PartitionCount()) {
			return nil, refuse(NotFound, "no partition %d in %s", target.Partition, t.label())
		}
		if r := s.checkReset(t.partition(int(target.Partition)), c.Name, c.Delete); r != nil {
			return nil, r
		}
	}
	return t, nil
}

func (s *State) resetOffsets(ch *channel, c *command.ResetOffsets, p *partition) {
	for _, target := range c.Offsets {
		s.resetPartition(p, target.Partition, c.Name, target.Offset, c.Delete)
	}
	ch.reply(s, command.KindResetOffsets, false, Effect{})
}

// accessStreamToReset looks up a stream and checks that the principal may configure and read it.
func (p *principal) accessStreamToReset(name string) (*partition, *refusal) {
	if r := p.CheckQueueAccess(configure, kernel.WithoutLineBreaks(name)); r != nil {
		return nil, r
	}
	return p.accessStream(name)
}

func noConsumerName(p *partition, name string) *refusal {
	return refuse(NotFound, "no consumer name '%s' in %s", name, p.label())
}

// checkReset checks that a name can be set in one partition, or be removed from it.
func (s *State) checkReset(p *partition, name string, remove bool) *refusal {
	switch o, _ := p.findOffset(name); {
	case !remove:
		return cmp.Or(p.checkName(name), s.checkNoActiveGroup(p, name))
	case o != nil && len(o.consumers) > 0:
		return refuse(PreconditionFailed, "consumer name '%s' in %s in use", name, p.label())
	}
	return s.checkNoActiveGroup(p, name)
}

// resetPartition sets the stored offset of a name in one partition, or removes it.
func (s *State) resetPartition(topic *partition, number uint32, name string, offset uint64, remove bool) {
	p := topic.partition(int(number))
	s.env.MarkDirty(p.queue)
	start := p.log.View().Nearest(offset)
	switch o, _ := p.findOffset(name); {
	case remove && o == nil:
	case remove:
		s.groups.Release(o.committed)
		p.deleteOffset(name)
	case o == nil:
		s.ensureOffset(p, name, start)
		s.groups.Adopt(p.queue.vhost.name, p, number, name)
	default:
		o.epoch, o.position, o.movedMillis = s.env.NextSerial(), start, s.env.NowMillis
		s.groups.AfterReset(o.committed)
		s.resume(o)
	}
}
