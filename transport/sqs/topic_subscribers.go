package sqs

import (
	"strings"
	"sync"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/transport/sqs/filter"
	"github.com/triagemq/triagemq/transport/subscription"
)

// subscriber is a subscription in the form that a publish needs. It is immutable.
type subscriber struct {
	queue  string
	raw    bool
	policy *filter.Policy
}

// topicSubscribers holds the parsed subscriptions of one version of a topic. It is immutable.
type topicSubscribers struct {
	version     uint64 // of the topic
	subscribers []subscriber
	sizeBytes   int

	// brokenQueue is the first queue that is left out because of its filter policy, and brokenBy is
	// the fault in that policy.
	brokenQueue string
	brokenBy    error
}

// parseSubscribers parses the subscriptions of a topic. A binding that an earlier release accepted
// can have an invalid filter policy. Such a policy matches no message, because its queue must
// neither stop the other subscribers nor get the messages that it meant to exclude.
func parseSubscribers(t *topicState) topicSubscribers {
	const overheadBytes = 16
	parsed := topicSubscribers{version: t.Version}
	for _, sub := range t.subscriptions {
		attributes := fsm.StringsOf(sub.Arguments)
		parsed.sizeBytes += overheadBytes + len(attributes[fsm.SubscriptionFilter])
		policy, err := subscription.Filter(attributes)
		if err == nil {
			raw := attributes[fsm.SubscriptionRaw] == "true"
			parsed.subscribers = append(parsed.subscribers, subscriber{sub.Queue, raw, policy})
		} else if parsed.brokenBy == nil {
			parsed.brokenQueue, parsed.brokenBy = sub.Queue, err
		}
	}
	return parsed
}

// brokenLogInterval is the least time between two warnings about broken subscriptions.
const brokenLogInterval = time.Minute

// reportBroken logs that a publish has left out a subscription.
func (s *Server) reportBroken(topic topicKey, parsed *topicSubscribers) {
	now, last := time.Now().UnixMilli(), s.brokenLoggedMillis.Load()
	if now-last < brokenLogInterval.Milliseconds() || !s.brokenLoggedMillis.CompareAndSwap(last, now) {
		return
	}
	s.cfg.Logger.Warn("a subscription gets no messages because its filter policy is invalid",
		"vhost", topic.vhost, "topic", topic.name, "queue", parsed.brokenQueue, "error", parsed.brokenBy)
}

// subscriberCacheBytesMax limits the source text of what a subscriberCache holds. The parsed form
// is several times as large.
const subscriberCacheBytesMax = 4 << 20

// subscriberCache keeps the parsed subscriptions of the topics that were published to recently.
// When it is full, it starts again empty. The zero value is ready to use.
type subscriberCache struct {
	mu        sync.Mutex
	topics    map[topicKey]topicSubscribers
	sizeBytes int // of all topics
}

type topicKey struct{ vhost, name string }

func (c *subscriberCache) get(key topicKey, version uint64) (topicSubscribers, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	cached := c.topics[key]
	return cached, cached.version == version
}

func (c *subscriberCache) put(key topicKey, cached topicSubscribers) {
	const overheadBytes = 128
	cached.sizeBytes += overheadBytes + len(key.vhost) + len(key.name)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.sizeBytes += cached.sizeBytes - c.topics[key].sizeBytes; c.topics == nil || c.sizeBytes > subscriberCacheBytesMax {
		c.topics, c.sizeBytes = map[topicKey]topicSubscribers{}, cached.sizeBytes
	}
	c.topics[key] = cached
}

// subscribersOf returns a topic and its subscribers from this node's state, which may lag.
func (c *call) subscribersOf(name string) (t *topicState, subscribers []subscriber, err error) {
	t, key, cached := &topicState{name: name}, topicKey{c.who.VHost, strings.Clone(name)}, false
	var parsed topicSubscribers
	c.node.View(func(s *fsm.State) {
		if t.AttributesView, err = c.topicIn(s, name); err != nil {
			return
		}
		if parsed, cached = c.server.subscribers.get(key, t.Version); !cached {
			t.subscriptions = s.Subscriptions(c.who.VHost, name)
		}
	})
	if err != nil {
		return t, nil, err
	}
	if !cached {
		parsed = parseSubscribers(t)
		c.server.subscribers.put(key, parsed)
	}
	if parsed.brokenBy != nil {
		c.server.reportBroken(key, &parsed)
	}
	return t, parsed.subscribers, nil
}
