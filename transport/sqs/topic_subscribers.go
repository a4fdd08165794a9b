package sqs

import (
	"strings"
	"sync"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/transport/sqs/filter"
)

// subscriber is a subscription in the form that a publish needs. It is immutable.
type subscriber struct {
	queue  string
	raw    bool
	policy *filter.Policy
}

// parseSubscribers parses the subscriptions of a topic. A binding from AMQP or from definitions can
// have an invalid filter policy. Ignoring either the policy or the queue would go unnoticed, so
// publishing fails until somebody corrects it.
func parseSubscribers(subscriptions []fsm.SubscriptionView) (subscribers []subscriber, sizeBytes int, _ error) {
	const overheadBytes = 16
	for _, sub := range subscriptions {
		attributes := fsm.StringsOf(sub.Arguments)
		policy, err := filterOf(attributes)
		if err != nil {
			return nil, 0, errInvalidParameter("TopicArn Reason: The subscription of queue %q has an invalid FilterPolicy: %v", sub.Queue, err)
		}
		subscribers = append(subscribers, subscriber{sub.Queue, attributes[fsm.SubscriptionRaw] == "true", policy})
		sizeBytes += overheadBytes + len(attributes[fsm.SubscriptionFilter])
	}
	return subscribers, sizeBytes, nil
}

// subscriberCacheBytesMax limits the source text of what a subscriberCache holds. The parsed form
// is several times as large.
const subscriberCacheBytesMax = 4 << 20

// subscriberCache keeps the parsed subscriptions of the topics that were published to recently.
// When it is full, it starts again empty. The zero value is ready to use.
type subscriberCache struct {
	mu        sync.Mutex
	topics    map[topicKey]cachedSubscribers
	sizeBytes int // of all topics
}

type topicKey struct{ vhost, name string }

type cachedSubscribers struct {
	version     uint64 // of the topic
	subscribers []subscriber
	sizeBytes   int
}

func (c *subscriberCache) get(key topicKey, version uint64) ([]subscriber, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	cached := c.topics[key]
	return cached.subscribers, cached.version == version
}

func (c *subscriberCache) put(key topicKey, cached cachedSubscribers) {
	const overheadBytes = 128
	cached.sizeBytes += overheadBytes + len(key.vhost) + len(key.name)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.sizeBytes += cached.sizeBytes - c.topics[key].sizeBytes; c.topics == nil || c.sizeBytes > subscriberCacheBytesMax {
		c.topics, c.sizeBytes = map[topicKey]cachedSubscribers{}, cached.sizeBytes
	}
	c.topics[key] = cached
}

// subscribersOf returns a topic and its subscribers from this node's state, which may lag.
func (c *call) subscribersOf(name string) (t *topicState, subscribers []subscriber, err error) {
	t, key, cached := &topicState{name: name}, topicKey{c.vhost, strings.Clone(name)}, false
	c.node.View(func(s *fsm.State) {
		if t.AttributesView, err = c.topicIn(s, name); err != nil {
			return
		}
		if subscribers, cached = c.server.subscribers.get(key, t.Version); !cached {
			t.subscriptions = s.Subscriptions(c.vhost, name)
		}
	})
	if err != nil || cached {
		return t, subscribers, err
	}
	subscribers, sizeBytes, err := parseSubscribers(t.subscriptions)
	if err == nil {
		c.server.subscribers.put(key, cachedSubscribers{t.Version, subscribers, sizeBytes})
	}
	return t, subscribers, err
}
