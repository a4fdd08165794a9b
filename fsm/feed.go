package fsm

import (
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/auth"
	"github.com/triagemq/triagemq/fsm/internal/feed"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/internal/record"
)

// This file connects package feed to the message path.

var feedKind = objectKind{
	record: record.KindFeed, level: feature.Level5, inOutline: true, sharesList: true,
	objects:   func(s *State, _ *allObjects) []kernel.Object { return s.feeds.Objects() },
	restore:   func(r *restorer) { r.s.feeds.Restore(&r.Reader) },
	check:     func(k *checker) { k.s.feeds.Check(&k.Checker) },
	dropVHost: func(s *State, v *vhost) { s.feeds.DropVHost(v.name) },
	keepOnly:  allInAVHost,
	refound:   keptAsTheyAre,
	cost:      func(s *State, _ *allObjects, add kernel.Tally) { s.feeds.Cost(add) },
	limits: func(s *State) []fixedLimit {
		return []fixedLimit{
			{"feeds", s.feeds.CountLimit(), func(v *vhost) int { return s.feeds.CountIn(v.name) }},
		}
	},
}

func feedsOf(s *State) *feed.Table { return &s.feeds }

// IsOwnQueue implements feed.Host.
func (*host) IsOwnQueue(name string) bool { return IsOwnQueue(name) }

// FindFeedLoop implements feed.Host.
func (h *host) FindFeedLoop(vhost string, d *command.FeedDefinition) (hold FeedHold, work int) {
	return h.state().findFeedLoop(h.vhosts[vhost], d)
}

// FeedsMayPublish implements feed.Host.
func (h *host) FeedsMayPublish(vhost string) FeedHold {
	return h.state().checkFeedsMayPublish(h.vhosts[vhost])
}

// BeginFeedStep implements feed.Host.
func (h *host) BeginFeedStep(owner *auth.Rights, d *command.FeedDefinition) feed.Publisher {
	return new(h.state().newFeedStep(owner, d))
}

// TopicGrowths implements feed.Host.
func (h *host) TopicGrowths(vhost, topic string) [][]uint64 {
	return h.vhosts[vhost].queues[topic].stream.growths()
}

// TopicChangedAt implements feed.Host.
func (h *host) TopicChangedAt(vhost, topic string) uint64 {
	q := h.vhosts[vhost].queues[topic]
	if q == nil || q.stream == nil {
		return 0
	}
	return q.stream.changedAt
}
