package fsm

import (
	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/stream"
)

// CompactionHold says why a partition is not compacted, although it has enough to clean. The values
// are stable, so that they can appear in the API.
type CompactionHold string

// These are the holds. The empty one means that nothing waits.
const (
	CompactionHeldByLevel       CompactionHold = "feature_level" // the cluster is below level 6
	CompactionHeldByLock        CompactionHold = "vhost_locked"
	CompactionHeldByAlarm       CompactionHold = "disk_alarm"
	CompactionHeldByFeed        CompactionHold = "feed"
	CompactionHeldByTransaction CompactionHold = "transaction"
	CompactionHeldByLag         CompactionHold = "min_lag" // min.compaction.lag.ms
	CompactionHeldByFailure     CompactionHold = "error"   // the leader tries again after a while
)

const (
	// sealMillisMin is the lowest age at which the newest segment is sealed for compaction.
	sealMillisMin = 1000
	// uncleanedSegmentsMax stops that sealing while compaction is held. The number of segments
	// would otherwise grow with time.
	uncleanedSegmentsMax = 64

	// A full quota refuses the records that would make a pass due. While a quota is nearly full, a
	// pass therefore begins at a low ratio, or for any uncleaned record after a pause.
	quotaDirtyRatio  = arguments.RatioOne / 20
	quotaPauseMillis = 60_000
	// quotaPauseBytesPerMilli lengthens that pause for a large partition, because a pass may
	// rewrite all of it to free one record.
	quotaPauseBytesPerMilli = 256
)

// CompactionView describes the compaction of one partition. It never changes, so any goroutine may
// keep it.
type CompactionView struct {
	VHost, Topic string
	Partition    int
	Log          stream.View
	Settings     arguments.Stream
	stream.Compaction

	// UncleanedBytes is the size of the segments that have offsets from Cleaned on, including the
	// one that is being written.
	UncleanedBytes int64
	// PassBytes is the size of the segments that the current pass has yet to visit.
	PassBytes int64

	Hold CompactionHold
	Feed string // for CompactionHeldByFeed

	// These fields tell the leader what to do. They are zero while a hold forbids that.
	SealDue      bool   // the newest segment should be sealed
	PassDue      bool   // a pass should begin or continue
	CleanableEnd uint64 // the highest offset at which a pass may end; set if PassDue is

	isNearQuota bool
}

// PassPercent returns the share of its offsets that the current pass has visited, or 0 if there is
// no pass.
func (v *CompactionView) PassPercent() int {
	first := v.Log.FirstStored()
	if v.Pass.End <= first {
		return 0
	}
	done := min(max(v.Pass.At, first), v.Pass.End) - first
	return int(done * 100 / (v.Pass.End - first))
}

// Compactions describes the partitions of all compacted topics, in order of serial. nowMillis is
// the virtual time, or 0 for that of the last entry. It visits the segments of those partitions.
func (s *State) Compactions(nowMillis int64) (views []CompactionView) {
	for _, p := range s.streams.all {
		if p.settings().Topic.Compact {
			views = append(views, s.viewCompaction(p, nowMillis))
		}
	}
	return views
}

// DueCompactions is like Compactions, but returns only the serials and virtual hosts of the
// partitions for which the leader has something to do.
func (s *State) DueCompactions(nowMillis int64) (names []ObjectName) {
	for _, p := range s.streams.all {
		if !p.settings().Topic.Compact {
			continue
		}
		if v := s.viewCompaction(p, nowMillis); v.SealDue || v.PassDue || v.HasStaging() {
			names = append(names, ObjectName{VHost: v.VHost, Name: v.Topic, Serial: v.Log.Serial})
		}
	}
	return names
}

// TopicCompaction describes the partitions of one topic in order, or returns nil unless it is
// compacted. It checks no permission.
func (s *State) TopicCompaction(vhost, topic string, nowMillis int64) (views []CompactionView) {
	v := s.vhosts[vhost]
	if v == nil || v.topic(topic) == nil || !v.topic(topic).settings().Topic.Compact {
		return nil
	}
	for _, p := range v.topic(topic).partitions {
		views = append(views, s.viewCompaction(p, nowMillis))
	}
	return views
}

// PartitionCompaction describes the partition that has a serial. ok is false unless it exists and
// is compacted.
func (s *State) PartitionCompaction(serial uint64, nowMillis int64) (view CompactionView, ok bool) {
	p := s.streamBySerial(serial)
	if p == nil || !p.settings().Topic.Compact {
		return view, false
	}
	return s.viewCompaction(p, nowMillis), true
}

func (s *State) viewCompaction(p *partition, nowMillis int64) CompactionView {
	nowMillis = max(nowMillis, s.env.NowMillis)
	log := p.log.View()
	v := CompactionView{
		VHost: p.queue.vhost.name, Topic: p.queue.name, Partition: p.number(),
		Log: *log, Settings: *p.settings(), Compaction: log.Progress(),
		isNearQuota: p.queue.vhost.isNearQuota(p.settings().Topic.BatchBytesMax()),
	}
	for segment := range log.Segments() {
		if segment.Next > v.Cleaned {
			v.UncleanedBytes += int64(segment.Bytes)
		}
		if segment.Next > v.Pass.At && segment.First < v.Pass.End {
			v.PassBytes += int64(segment.Bytes)
		}
	}
	v.SealDue = v.wantsSeal(nowMillis)
	sealedEnd := log.Next - (log.Tail.Next - log.Tail.First)
	if v.wantsPass(sealedEnd, nowMillis) {
		v.planPass(s.cleanableLimit(p, nowMillis), nowMillis)
	}
	v.applyHold(s.holdOfAllCompaction(p))
	return v
}

// isNearQuota reports whether less than a tenth of a storage quota is left, or less than a batch.
func (v *vhost) isNearQuota(batchBytes int64) bool {
	return exceedsQuota(v.quotas.Bytes, v.usage.Bytes, max(v.quotas.Bytes/10, batchBytes)) ||
		exceedsQuota(v.quotas.Messages, v.usage.Messages, v.quotas.Messages/10+1)
}

// holdOfAllCompaction returns a hold that does not depend on the partition's records.
func (s *State) holdOfAllCompaction(p *partition) CompactionHold {
	switch {
	case s.env.Level < feature.Level6:
		return CompactionHeldByLevel
	case p.queue.vhost.isLocked():
		return CompactionHeldByLock
	case s.resources.DiskAlarm:
		return CompactionHeldByAlarm
	}
	return ""
}

func (v *CompactionView) applyHold(hold CompactionHold) {
	switch isDue := v.SealDue || v.PassDue; {
	case isDue && hold != "":
		v.Hold, v.Feed = hold, ""
		v.SealDue, v.PassDue, v.CleanableEnd = false, false, 0
	case v.PassDue && v.Failure != "":
		v.Hold = CompactionHeldByFailure
	}
}

// planPass decides about a partition whose sealed segments call for a pass.
func (v *CompactionView) planPass(limit cleanableLimit, nowMillis int64) {
	if limit.end >= max(v.Cleaned, v.Pass.End) && v.wantsPass(limit.end, nowMillis) {
		v.PassDue, v.CleanableEnd = true, limit.end
		return
	}
	v.Hold, v.Feed = limit.hold, limit.feed
}

// wantsPass reports whether the segments before an offset call for a pass.
func (v *CompactionView) wantsPass(end uint64, nowMillis int64) bool {
	return v.Pass.InProgress() || v.hasExpiredTombstones(nowMillis) || v.isDirty(end, nowMillis)
}

// hasExpiredTombstones reports whether tombstones alone call for a pass. Such a pass reads the
// whole partition, so it waits for half of their retention after any other.
func (v *CompactionView) hasExpiredTombstones(nowMillis int64) bool {
	retentionMillis := v.Settings.Topic.Compaction.DeleteRetentionMillis
	return v.ExpiredBefore(nowMillis-retentionMillis) > 0 && nowMillis-v.CleanedMillis >= retentionMillis/2
}

// isDirty reports whether too much of the segments before an offset is uncleaned, or some of it is
// too old.
func (v *CompactionView) isDirty(end uint64, nowMillis int64) bool {
	settings := &v.Settings.Topic.Compaction
	var totalBytes, dirtyBytes int64
	for segment := range v.Log.Segments() {
		if segment.Next > end {
			break
		}
		totalBytes += int64(segment.Bytes)
		if segment.Next <= v.Cleaned {
			continue
		}
		dirtyBytes += int64(segment.Bytes)
		if nowMillis-segment.FirstMillis >= settings.LagMaxMillis {
			return true
		}
	}
	return dirtyBytes > 0 && dirtyBytes*arguments.RatioOne >= totalBytes*v.dirtyRatio(nowMillis)
}

// dirtyRatio returns the share of uncleaned bytes that starts a pass now.
func (v *CompactionView) dirtyRatio(nowMillis int64) int64 {
	ratio := v.Settings.Topic.Compaction.DirtyRatio
	switch {
	case !v.isNearQuota:
		return ratio
	case nowMillis-v.CleanedMillis >= max(quotaPauseMillis, v.Log.Bytes/quotaPauseBytesPerMilli):
		return 0
	}
	return min(ratio, quotaDirtyRatio)
}

// wantsSeal reports whether the newest segment is old enough to be sealed, and a pass would then be
// due.
func (v *CompactionView) wantsSeal(nowMillis int64) bool {
	settings, tail := &v.Settings.Topic.Compaction, &v.Log.Tail
	ageMillis := max(min(settings.SegmentMillis, settings.LagMaxMillis), sealMillisMin)
	uncleaned := len(v.Log.Sealed) - v.Log.SealedBefore(v.Cleaned)
	if v.isNearQuota && uncleaned == 0 { // Otherwise a held partition would get a file every second.
		ageMillis = sealMillisMin
	}
	if tail.Bytes == 0 || nowMillis-tail.FirstMillis < ageMillis || uncleaned >= uncleanedSegmentsMax {
		return false
	}
	return v.isDirty(v.Log.Next, nowMillis)
}
