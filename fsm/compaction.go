package fsm

import (
	"slices"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/stream"
)

// The state machine cannot read a topic, so the leader decides which records compaction keeps (see
// package broker/compaction). This file applies its commands. It checks everything that may have
// changed since the leader looked, which is the version, the settings, the feeds, the open
// transactions and the alarms. docs/design/compaction.md has the reasons for the rules.

// workCompaction is the work to find a partition and to compare it with the feeds of its virtual
// host.
const workCompaction = 1000

// changeCompaction applies a ChangeCompaction.
func (s *State) changeCompaction(c *command.ChangeCompaction) *refusal {
	p, r := s.partitionToCompact(c.CompactionTarget)
	if r != nil {
		return r
	}
	if c.Action == command.CompactionDiscard { // This frees space, so nothing holds it.
		p.log.DiscardStaging(c.Failure)
		s.streamChanged(p)
		return nil
	}
	if r := s.checkMayCompact(p); r != nil {
		return r
	}
	switch c.Action {
	case command.CompactionSeal:
		return s.sealForCompaction(p, c.Offset)
	case command.CompactionBeginPass:
		return s.beginPass(p, c.Offset)
	}
	return s.continuePass(p, c)
}

// partitionToCompact returns the partition that a command was built for, if it is still current.
func (s *State) partitionToCompact(target command.CompactionTarget) (*partition, *refusal) {
	s.env.Work += workCompaction
	p := s.streamBySerial(target.Stream)
	switch {
	case p == nil:
		return nil, refuse(NotFound, "the partition has been deleted")
	case !p.settings().Topic.Compact:
		return nil, refuse(PreconditionFailed, "%s is not compacted", p.label())
	case p.log.View().Progress().Version != target.Version:
		return nil, refuse(PreconditionFailed, "the compaction of %s has moved on", p.label())
	}
	return p, nil
}

func (s *State) checkMayCompact(p *partition) *refusal {
	switch {
	case p.queue.vhost.isLocked():
		return refuseLocked(p.queue.vhost.name)
	case s.resources.DiskAlarm:
		return refuseCompactionDisk()
	}
	return nil
}

func refuseCompactionDisk() *refusal {
	return refuse(ResourceError, "a node does not have enough disk space for compaction")
}

func (s *State) sealForCompaction(p *partition, first uint64) *refusal {
	v := p.log.View()
	if v.Tail.Bytes == 0 || v.Tail.First != first {
		return refuse(PreconditionFailed, "the segment of %s is already sealed", p.label())
	}
	s.env.Work += kernel.WorkCopy * (len(v.Index) + len(v.Aborted))
	before := v.Bytes
	p.log.Seal(&s.streams.writer)
	s.afterWrite(p, before)
	return nil
}

func (s *State) beginPass(p *partition, end uint64) *refusal {
	v := p.log.View()
	if end == 0 || end < v.Progress().Cleaned {
		return refuse(PreconditionFailed, "a pass over %s must not end before the previous one", p.label())
	}
	if r := s.checkCleanable(p, end); r != nil {
		return r
	}
	expiredMillis := s.env.ExpiryMillis() - p.settings().Topic.Compaction.DeleteRetentionMillis
	p.log.BeginPass(end, s.env.NowMillis, expiredMillis)
	s.streamChanged(p)
	return nil
}

// continuePass applies the actions that need a pass.
func (s *State) continuePass(p *partition, c *command.ChangeCompaction) *refusal {
	v := p.log.View()
	pass := v.Progress().Pass
	source, _ := v.Find(stream.Position{Offset: c.Offset})
	isRemaining := source.Sealed() && source.First == c.Offset && pass.At <= c.Offset && c.Offset < pass.End
	switch {
	case !pass.InProgress():
		return refuse(PreconditionFailed, "%s has no pass in progress", p.label())
	case c.Action == command.CompactionComplete:
		p.log.CompletePass(s.env.NowMillis, c.HasTombstones)
	case !isRemaining:
		return refuse(PreconditionFailed, "the pass over %s has no segment left at offset %d", p.label(), c.Offset)
	case c.Action == command.CompactionAdvance:
		p.log.AdvancePass(c.Offset)
	case c.Action == command.CompactionBeginStaging:
		// Serials differ between the successors of a cluster, so no two files ever get the same
		// name.
		p.log.BeginStaging(&s.streams.writer, c.Offset, s.env.NextSerial())
	default:
		return refuse(PreconditionFailed, "the action %d of a compaction is unknown", c.Action)
	}
	s.streamChanged(p)
	return nil
}

// stepCompaction applies a StepCompaction. A staging segment does not count toward any quota.
func (s *State) stepCompaction(c *command.StepCompaction) *refusal {
	p, r := s.partitionToCompact(c.CompactionTarget)
	if r != nil {
		return r
	}
	if r := s.checkMayCompact(p); r != nil {
		return r
	}
	progress, sizeBytes := p.log.View().Progress(), int64(len(c.Data))
	switch {
	case !progress.HasStaging() || progress.Staging.Bytes != c.Position:
		return refuse(PreconditionFailed, "this step of the compaction of %s is not the next one", p.label())
	case int64(c.Position)+sizeBytes > stream.RewrittenBytesMax:
		return refuse(PreconditionFailed, "the staging segment of %s is too large", p.label())
	case s.streamsLackDisk(sizeBytes):
		return refuseCompactionDisk()
	}
	s.env.Work += workPerStreamKiB * len(c.Data) >> 10
	p.log.Stage(&s.streams.writer, c.Data)
	s.streams.writtenBytes += uint64(sizeBytes)
	s.streamChanged(p)
	return nil
}

// swapCompaction applies a SwapCompaction. A disk alarm does not hold it, because it frees space.
func (s *State) swapCompaction(c *command.SwapCompaction) *refusal {
	p, r := s.partitionToCompact(c.CompactionTarget)
	if r != nil {
		return r
	}
	if p.queue.vhost.isLocked() {
		return refuseLocked(p.queue.vhost.name)
	}
	v := p.log.View()
	s.env.Work += kernel.WorkCopy * v.Len()
	done := stream.Rewritten{
		Next: c.Next, RecordsEnd: c.RecordsEnd, Bytes: c.Bytes, CRC: c.CRC, Messages: c.Messages, SourcesCRC: c.SourcesCRC,
	}
	if err := v.CheckSwap(done); err != nil {
		return refuse(PreconditionFailed, "cannot swap segments of %s: %v", p.label(), err)
	}
	if r := s.checkCleanable(p, c.Next); r != nil {
		return r
	}
	p.log.Swap(done)
	s.streamChanged(p)
	s.trimStream(p) // The oldest segment may have another time and size.
	return nil
}

// checkCleanable refuses to compact the segments that have an offset below end, unless all of them
// may be compacted now.
func (s *State) checkCleanable(p *partition, end uint64) *refusal {
	if limit := s.cleanableLimit(p, s.env.NowMillis); end > limit.end {
		return refuse(PreconditionFailed, "%s can be compacted only up to offset %d, because %s",
			p.label(), limit.end, limit.reason())
	}
	return nil
}

// cleanableLimit says how far a partition may be compacted.
type cleanableLimit struct {
	end  uint64         // a boundary between segments
	hold CompactionHold // what keeps end from being the end of the sealed segments, if anything
	feed string         // for CompactionHeldByFeed
}

// cleanableLimit is the only owner of the rules that protect records from compaction.
func (s *State) cleanableLimit(p *partition, nowMillis int64) cleanableLimit {
	v := p.log.View()
	count, limit := len(v.Sealed), cleanableLimit{}
	lower := func(offset uint64, hold CompactionHold) {
		if n := v.SealedBefore(offset); n < count {
			count, limit.hold = n, hold
		}
	}
	lower(v.ReadableEnd(), CompactionHeldByTransaction)
	feed, offset, hasFeed := s.feeds.Slowest(p.queue.vhost.name, p.queue.name, p.number(), p.queue.serial)
	if hasFeed {
		lower(offset, CompactionHeldByFeed)
	}
	lagMillis := p.settings().Topic.Compaction.LagMinMillis
	if young, ok := v.Find(stream.Position{TimeMillis: nowMillis - lagMillis + 1}); ok {
		lower(young.First, CompactionHeldByLag)
	}
	if limit.hold == CompactionHeldByFeed {
		limit.feed = feed
	}
	limit.end = v.FirstStored()
	if count > 0 {
		limit.end = v.Sealed[count-1].Next
	}
	return limit
}

func (l cleanableLimit) reason() string {
	switch l.hold {
	case CompactionHeldByFeed:
		return "feed '" + l.feed + "' has not passed the later records"
	case CompactionHeldByTransaction:
		return "a transaction is open"
	case CompactionHeldByLag:
		return "the later records are younger than " + arguments.TopicLagMin
	}
	return "no later segment is sealed"
}

// number returns the index of a partition within its topic.
func (p *partition) number() int {
	i, found := slices.BinarySearchFunc(p.topic().further, p.queue.serial, kernel.CompareSerial)
	if !found {
		return 0
	}
	return i + 1
}

// cancelOutdatedPasses ends the passes of a topic that began under other settings.
func (s *State) cancelOutdatedPasses(t *partition, old *arguments.Topic) {
	if now := &t.settings().Topic; now.Compact == old.Compact && now.Compaction == old.Compaction {
		return
	}
	for _, p := range t.partitions {
		s.cancelPass(p)
	}
}

func (s *State) cancelPass(p *partition) {
	if p.log.View().Compaction != nil {
		p.log.CancelPass()
		s.streamChanged(p)
	}
}

// cancelAllPasses is part of Refound. A recovery may have lost records that a pass relied on, and
// does not verify staging segments.
func (s *State) cancelAllPasses() {
	for _, p := range s.streams.all {
		s.cancelPass(p)
		if !s.exact && p.log.View().Compaction != nil {
			p.log.ForgetCleaned() // It may have records that the old cluster's passes never saw.
		}
	}
}
