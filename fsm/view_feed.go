package fsm

import (
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/internal/feed"
)

// These types describe feeds. Package feed documents them.
type (
	FeedView          = feed.View
	FeedPartitionView = feed.PartitionView
	FeedCounts        = feed.Counts
	FeedHold          = feed.Hold
	FeedCause         = feed.Cause
	FeedStamp         = feed.Stamp
)

// These are the causes of a FeedHold.
const (
	FeedRunning            = feed.Running
	FeedQueueFull          = feed.QueueFull
	FeedQuota              = feed.Quota
	FeedAlarm              = feed.Alarm
	FeedMemory             = feed.Memory
	FeedTopicMissing       = feed.TopicMissing
	FeedDestinationMissing = feed.DestinationMissing
	FeedUserDeleted        = feed.UserDeleted
	FeedPermissionLost     = feed.PermissionLost
	FeedLoop               = feed.Loop
	FeedUnroutable         = feed.Unroutable
	FeedTooLarge           = feed.TooLarge
	FeedInvalid            = feed.Invalid
	FeedUnreadable         = feed.Unreadable
	FeedEarlierRecords     = feed.EarlierRecords
	FeedLocked             = feed.Locked
)

// FeedReasonReturned is the reason of a hold that lasts until the feed is resumed.
const FeedReasonReturned = feed.ReasonReturned

// These are the results of FeedView.State.
const (
	FeedStateRunning = feed.StateRunning
	FeedStatePaused  = feed.StatePaused
	FeedStateBlocked = feed.StateBlocked
	FeedStateFailing = feed.StateFailing
)

// Feed returns one feed.
func (s *State) Feed(vhost, name string) (view FeedView, ok bool) { return s.feeds.Get(vhost, name) }

// Feeds returns the feeds of a virtual host, or of all if vhost is empty, sorted by name.
func (s *State) Feeds(vhost string) []FeedView { return s.feeds.In(vhost) }

// HasFeeds reports whether any virtual host has a feed.
func (s *State) HasFeeds() bool { return s.feeds.Len() > 0 }

// DueFeeds returns the feeds that have records to read and that nothing holds as a whole.
func (s *State) DueFeeds() []FeedView { return s.feeds.Due() }

// AppendFeedStamps appends a stamp for each feed that is not paused and whose virtual host may
// publish, sorted by virtual host. Its work does not depend on the number of partitions.
func (s *State) AppendFeedStamps(stamps []FeedStamp) []FeedStamp { return s.feeds.AppendStamps(stamps) }

// MayChangeFeed reports whether a principal may change, pause or delete a feed.
func (s *State) MayChangeFeed(who Principal, name string) bool { return s.feeds.MayChange(who, name) }

// PutFeedRefused returns the error that a command would get now. The code is OK if there is none.
func (s *State) PutFeedRefused(c *command.PutFeed) (code Code, text string) {
	return s.feeds.PutRefused(c)
}

// FeedProbe is a job without its body.
type FeedProbe struct {
	RoutingKey, Properties []byte
	BodyBytes              int
}

// ProbeFeed predicts what would hold a job now, except for a full deduplication cache. backlogged
// reports that the job would join many others, so that no consumer is waiting for it.
func (s *State) ProbeFeed(vhost, name string, job *FeedProbe) (hold FeedHold, backlogged bool) {
	owner, d, hold := s.feeds.Inspect(vhost, name)
	if d == nil || hold.Cause != FeedRunning {
		return hold, false
	}
	step := s.newFeedStep(owner, d)
	t := newPreview()
	t.keys, t.keepsDelayed = []string{string(job.RoutingKey)}, true
	var plan publishPlan
	plan.exchange = step.exchange
	plan.queues, plan.delay, _ = t.traverse(s, step.owner.vhost, step.exchange, job.Properties)
	publish := command.Publish{
		Exchange: []byte(d.Exchange), RoutingKey: job.RoutingKey, Properties: job.Properties,
	}
	found, _ := content.Scan(job.Properties)
	hold = step.planJob(&plan, &publish, &found)
	if hold.Cause != FeedRunning {
		return hold, false
	}
	return s.checkFeedRoom(&plan.arrival, job.BodyBytes), plan.joinsBacklog()
}

// ProbeWholeFeed returns what would now hold any job of a feed whose body has at least bodyBytes.
// It needs no record. Holds that depend on a job's route or key are left to ProbeFeed.
func (s *State) ProbeWholeFeed(vhost, name string, bodyBytes int) FeedHold {
	_, d, hold := s.feeds.Inspect(vhost, name)
	if d == nil || hold.Cause != FeedRunning {
		return hold
	}
	a := arrival{vhost: s.vhosts[vhost]}
	a.queues = s.fixedDestinations(a.vhost, d)
	for i := 0; i < len(a.queues) && hold.Cause == FeedRunning; i++ {
		hold = a.queues[i].checkLengthForJob(bodyBytes)
	}
	if hold.Cause == FeedRunning {
		hold = s.checkQuotaForJob(&a, Usage{Messages: 1, Bytes: int64(max(bodyBytes, 1))})
	}
	if hold.Cause == FeedTooLarge {
		return FeedHold{} // This is reported at a specific record, so an operator can skip it.
	}
	return hold
}

// fixedDestinations returns the queues that get every job of a feed, or nil if its route depends on
// the record.
func (s *State) fixedDestinations(v *vhost, d *command.FeedDefinition) []*queue {
	if d.RouteByKey {
		return nil
	}
	t := newPreview()
	t.keys, t.keepsDelayed = []string{d.RoutingKey}, true
	queues, _, byKeyAlone := t.traverse(s, v, v.exchanges[d.Exchange], nil)
	if !byKeyAlone {
		return nil
	}
	return queues
}
