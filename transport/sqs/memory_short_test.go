package sqs

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/memory"
)

func TestMemoryShort(t *testing.T) {
	var usedBytes atomic.Int64
	c := startServer(t, protocolQuery, func(cfg *broker.Config) {
		cfg.ReadMemory = func() memory.Usage { return memory.Usage{LimitBytes: 1 << 30, OwnBytes: usedBytes.Load()} }
	})
	sns := c.sns()
	policy := func(length int) string { return `{"a":["` + strings.Repeat("x", length) + `"]}` }
	queue := c.createQueue("q", byName("Policy", policy(100)))
	c.must("TagQueue", tagQueueRequest{queue, byName("team", "billing")}, nil)
	var topic topicRef
	sns.must("CreateTopic", createTopicRequest{Name: "t"}, &topic)
	arn := topic.TopicARN
	sub := sns.addSubscriber(arn, "subscribed", "FilterPolicy", policy(100))
	usedBytes.Store(1 << 30)
	for poll := time.Tick(10 * time.Millisecond); !c.node.MemoryShort(); {
		<-poll
	}

	type request struct {
		client *testClient
		action string
		body   any
	}
	for _, r := range []request{
		{c, "CreateQueue", createQueueRequest{QueueName: "new"}},
		{c, "SetQueueAttributes", setQueueAttributesRequest{queue, byName("Policy", policy(101))}},
		{c, "TagQueue", tagQueueRequest{queue, byName("new", "")}},
		{sns, "CreateTopic", createTopicRequest{Name: "new"}},
		{sns, "SetTopicAttributes", setTopicAttributesRequest{arn, "Policy", policy(100)}},
		{sns, "TagResource", topicTagsRequest{ResourceARN: arn, Tags: []topicTag{{"new", "tag"}}}},
		{sns, "Subscribe", subscribeRequest{TopicARN: arn, Protocol: "sqs", Endpoint: c.arn("q")}},
		{sns, "SetSubscriptionAttributes", setSubscriptionAttributesRequest{sub, "FilterPolicy", policy(101)}},
	} {
		r.client.mustFail(r.action, r.body, codeServiceUnavailable, "low on memory")
	}
	again := subscribeRequest{
		TopicARN: arn, Protocol: "sqs", Endpoint: c.arn("subscribed"), Attributes: byName("FilterPolicy", policy(100)),
	}
	for _, r := range []request{
		{c, "CreateQueue", createQueueRequest{QueueName: "q"}},
		{c, "SetQueueAttributes", setQueueAttributesRequest{queue, byName("MessageRetentionPeriod", "1209600")}},
		{c, "SetQueueAttributes", setQueueAttributesRequest{queue, byName("Policy", policy(99))}},
		{c, "TagQueue", tagQueueRequest{queue, byName("team", "sales")}},
		{c, "UntagQueue", untagQueueRequest{queue, []string{"team"}}},
		{c, "PurgeQueue", queueRequest{queue}},
		{c, "DeleteQueue", queueRequest{queue}},
		{sns, "CreateTopic", createTopicRequest{Name: "t"}},
		{sns, "Subscribe", again},
		{sns, "SetSubscriptionAttributes", setSubscriptionAttributesRequest{sub, "RawMessageDelivery", "true"}},
		{sns, "SetSubscriptionAttributes", setSubscriptionAttributesRequest{sub, "FilterPolicy", policy(99)}},
		{sns, "Unsubscribe", subscriptionRef{sub}},
		{sns, "DeleteTopic", topic},
	} {
		r.client.must(r.action, r.body, nil)
	}
}
