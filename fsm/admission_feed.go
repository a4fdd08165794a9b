package fsm

import (
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/feed"
)

// The record of a feed is safe in its topic, so its job waits for every limit and never displaces
// another message. Except for admitFeed, the functions in this file do not change the state. The
// leader calls them through a view, to learn without a log entry when a feed can continue.

// admitFeed checks the job of a feed. It enters all of its destinations or none.
func (s *State) admitFeed(a *arrival) FeedHold {
	// Duplicates come first, because they need no room.
	cacheFull, r := s.checkDuplicates(a)
	switch {
	case r != nil:
		return FeedHold{Cause: FeedQueueFull, Reason: r.Text}
	case len(cacheFull) > 0:
		q := cacheFull[0]
		return FeedHold{Cause: FeedQueueFull, Reason: tooManyIDs(queueLabel(q.name, q.vhost), &q.args.Deduplication)}
	case a.duplicateID:
		return FeedHold{}
	}
	return s.checkFeedRoom(a, len(a.content.Body))
}

// checkFeedsMayPublish returns what holds all feeds of a virtual host.
func (s *State) checkFeedsMayPublish(v *vhost) FeedHold {
	switch {
	case v.isLocked():
		return feed.Holdf(FeedLocked, "vhost '%s' is locked", v.name)
	case s.resources.MemoryAlarm:
		return FeedHold{Cause: FeedAlarm, Reason: "a memory alarm blocks publishers"}
	case s.resources.DiskAlarm:
		return FeedHold{Cause: FeedAlarm, Reason: "a disk alarm blocks publishers"}
	case v.quotas.PublishRate == 0:
		return feed.Holdf(FeedQuota, "vhost '%s' may not publish; %s is 0", v.name, command.QuotaPublishRate)
	}
	return FeedHold{}
}

// checkFeedRoom checks a job against all limits. It does not read the body of the arrival.
func (s *State) checkFeedRoom(a *arrival, bodyBytes int) FeedHold {
	hold := s.checkFeedsMayPublish(a.vhost)
	for i := 0; i < len(a.queues) && hold.Cause == FeedRunning; i++ {
		hold = a.queues[i].checkRoomForJob(a, bodyBytes)
	}
	if hold.Cause != FeedRunning {
		return hold
	}
	sizeBytes := a.content.Usage().Bytes + int64(bodyBytes-len(a.content.Body))
	streams, copies := int64(s.countStreams(a.queues)), int64(a.copies())
	switch {
	case (streams-1)*sizeBytes > StreamCopyBytesMax:
		return FeedHold{Cause: FeedTooLarge, Reason: tooManyStreamCopies}
	case s.streamsLackDisk(streams * sizeBytes):
		return FeedHold{Cause: FeedAlarm, Reason: noDiskForStreamCopies}
	}
	return s.checkQuotaForJob(a, Usage{Messages: copies, Bytes: copies * sizeBytes})
}

func (q *queue) checkRoomForJob(a *arrival, bodyBytes int) FeedHold {
	hold := q.checkLengthForJob(bodyBytes)
	if hold.Cause == FeedRunning && q.stream == nil && !q.keyHasRoom(&a.content) {
		return FeedHold{Cause: FeedQueueFull, Reason: keyLengthReason(q)}
	}
	return hold
}

func (q *queue) checkLengthForJob(bodyBytes int) FeedHold {
	switch {
	case q.stream != nil:
		return FeedHold{}
	case q.args.Limited() && q.args.Exceeds(1, int64(bodyBytes)):
		return feed.Holdf(FeedTooLarge, "the record does not fit even if the queue is empty: %s", lengthLimitReason(q))
	case !q.hasRoom(bodyBytes) || q.couldDropHead(bodyBytes):
		return FeedHold{Cause: FeedQueueFull, Reason: lengthLimitReason(q)}
	}
	return FeedHold{}
}

// couldDropHead reports whether one more message would exceed a length limit with drop-head once
// the unacked and delayed messages are ready. A feed keeps its queue full, so every retry would
// otherwise drop a job.
func (q *queue) couldDropHead(bodyBytes int) bool {
	if !q.dropsHead() {
		return false
	}
	stored := (*queueDestination)(q).usage()
	sizeBytes := q.bytes()
	if stored.Messages > int64(q.ready()) {
		sizeBytes = stored.Bytes // an upper bound, since it includes the properties
	}
	return q.args.Exceeds(stored.Messages+1, sizeBytes+int64(bodyBytes))
}

// checkQuotaForJob checks the usage that a job adds against the quotas of its virtual host.
func (s *State) checkQuotaForJob(a *arrival, change Usage) FeedHold {
	const reason = "vhost '%s' is at its quota; %s is %d"
	v := a.vhost
	bytesMax, messagesMax := v.quotas.Bytes, v.quotas.Messages
	if s.env.Level >= feature.Level6 && v.quotas.limitsStorage() && a.mayUseAllowance() {
		bytesMax, messagesMax = withAllowance(bytesMax, allowanceBytesMin), withAllowance(messagesMax, 0)
	}
	switch {
	case exceedsQuota(v.quotas.Bytes, 0, change.Bytes):
		return feed.Holdf(FeedTooLarge, "the record is larger than the quota of vhost '%s'; %s is %d",
			v.name, command.QuotaBytes, v.quotas.Bytes)
	case exceedsQuota(bytesMax, v.usage.Bytes, change.Bytes):
		return feed.Holdf(FeedQuota, reason, v.name, command.QuotaBytes, v.quotas.Bytes)
	case exceedsQuota(messagesMax, v.usage.Messages, change.Messages):
		return feed.Holdf(FeedQuota, reason, v.name, command.QuotaMessages, v.quotas.Messages)
	}
	return FeedHold{}
}

// mayUseAllowance reports whether a job may exceed a quota, so that a topic that fills the quota
// can still be processed. That is pointless for a stream, which consumers do not shrink. A queue
// gets only enough to keep its consumers busy, which leaves room for dead letters and other feeds.
func (a *arrival) mayUseAllowance() bool {
	isStream := func(q *queue) bool { return q.stream != nil }
	return !slices.ContainsFunc(a.queues, isStream) && !a.joinsBacklog()
}

// joinsBacklog reports whether a destination holds so many messages that no consumer can be waiting
// for another one.
func (a *arrival) joinsBacklog() bool {
	return !a.all(func(d destination) bool { return d.acceptsUnder(pressure{alarm: true, multiplies: true}) })
}
