package forkcopy

import (
	"cmp"
	"context"
	"slices"

	"github.com/triagemq/triagemq/broker/feed"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/fsm/content"
)

// skipReason says why a message that entered its queue after the fork is not copied.
type skipReason string

const (
	notSkipped    skipReason = ""
	skipCopied    skipReason = "copied by an earlier run"
	skipMoved     skipReason = "already in the new cluster, and only moved since"
	skipSchedule  skipReason = "from a schedule that the new cluster runs too"
	skipFeed      skipReason = "from a feed that the new cluster runs too"
	skipExclusive skipReason = "in an exclusive queue"
)

// skipper decides which messages of one source the new cluster has, or will make, by itself.
type skipper struct {
	src    *source
	makers *makers
	// departed counts the messages that existed at the fork and have left their place since. It is
	// nil if that is unknown.
	departed map[fingerprint]int32
	// matched counts the messages of this source that have been attributed to those. One message
	// can be dead-lettered to several queues, so each source counts separately.
	matched map[fingerprint]int32
}

// reason must be called once for each message, in order.
func (s *skipper) reason(m *message) skipReason {
	headers := m.properties.Headers
	manual, _ := headers.Get("x-schedule-manual")
	switch {
	case s.src.exclusive:
		return skipExclusive
	case manual != true && isMadeBy(m, "x-schedule", s.makers.schedules):
		// The new cluster has made this run too, or treats it as missed, as after any outage.
		return skipSchedule
	case s.src.partition == nil && isMadeBy(m, feed.HeaderFeed, s.makers.feeds):
		// The new cluster's feed continues at the fork, and also reads the records that are copied.
		return skipFeed
	case s.departed == nil || !hasMoved(m):
		return notSkipped
	}
	id := fingerprintOf(&m.properties, m.body)
	if s.matched[id] >= s.departed[id] {
		return notSkipped
	}
	s.matched[id]++
	return skipMoved
}

// hasMoved reports whether a message may have come from another queue or from a delayed exchange.
// It then has a new ID, which says nothing about when it was published.
func hasMoved(m *message) bool {
	return slices.ContainsFunc(m.properties.Headers, func(f content.Field) bool {
		return f.Name == "x-death" || f.Name == content.HeaderMoved || f.Name == headerDelay
	})
}

// isMadeBy reports whether a message comes from the schedule or feed that a header names. A worker
// may pass that header on to a job of its own, so the message must also have the maker's address.
func isMadeBy(m *message, header string, makers map[string]maker) bool {
	value, _ := m.properties.Headers.Get(header)
	name, _ := value.(string)
	made, exists := makers[name]
	return exists && m.exchange == made.Exchange && (made.RouteByKey || m.routingKey == cmp.Or(made.Queue, made.RoutingKey))
}

// maker is the part of a schedule or a feed in the management API that says where it publishes.
type maker struct {
	Name, Exchange, Queue string
	RoutingKey            string `json:"routing_key"`
	RouteByKey            bool   `json:"route_by_key"`
}

// makers holds the schedules and feeds of a virtual host in the new cluster, by name.
type makers struct{ schedules, feeds map[string]maker }

func (c *copier) readMakers(ctx context.Context, vhost string) (m *makers, err error) {
	m = &makers{}
	m.schedules, err = c.readMakersOf(ctx, "schedules", vhost)
	if err == nil {
		m.feeds, err = c.readMakersOf(ctx, "feeds", vhost)
	}
	return m, err
}

func (c *copier) readMakersOf(ctx context.Context, kind, vhost string) (map[string]maker, error) {
	var list []maker
	err := c.api.Get(ctx, api.Path(kind, vhost), &list)
	byName := map[string]maker{}
	for _, item := range list {
		byName[item.Name] = item
	}
	return byName, err
}
