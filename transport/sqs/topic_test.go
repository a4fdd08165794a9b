package sqs

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/transport/sqs/message"
)

const topicARNPrefix = "arn:aws:sns:us-east-1:000000000000:"

func startSNS(t *testing.T) *testClient { return startServer(t, protocolQuery).sns() }

// byName returns a map of pairs of names and values.
func byName(pairs ...string) map[string]string {
	m := map[string]string{}
	for i := 0; i < len(pairs); i += 2 {
		m[pairs[i]] = pairs[i+1]
	}
	return m
}

// asGuest runs a request command directly on the node.
func (c *testClient) asGuest(build broker.BuildRequest) broker.Reply {
	c.t.Helper()
	reply, err := c.node.Request(c.ctx, broker.Principal{VHost: "/", User: "guest"}, build)
	c.check(err)
	return reply
}

// addObject creates a queue or an exchange without the checks of the front end.
func (c *testClient) addObject(create command.CreateObject, attributes ...string) {
	c.t.Helper()
	c.asGuest(func(ref command.Ref, request uint64) command.Command {
		create.Ref, create.Request, create.Attributes = ref, request, encodeStrings(byName(attributes...))
		return &create
	})
}

func (c *testClient) addQueue(name string, attributes ...string) {
	c.t.Helper()
	c.addObject(command.CreateObject{Name: name}, append(attributes, fsm.AttributeFIFOQueue, fmt.Sprint(strings.HasSuffix(name, ".fifo")))...)
}

func (c *testClient) dropQueue(name string) {
	c.t.Helper()
	c.asGuest(func(ref command.Ref, request uint64) command.Command {
		return &command.DeleteObject{Ref: ref, Request: request, Name: name}
	})
}

// contents returns the messages of a queue without receiving them.
func (c *testClient) contents(queue string) (all []message.Message) {
	for at := (fsm.MessagePosition{}); !at.AtEnd(); {
		var exists bool
		at, exists = c.node.WalkMessages(c.ctx, fsm.ObjectName{VHost: "/", Name: queue}, at, func(m *fsm.MessageView) bool {
			all = append(all, message.FromContent(m.Properties, m.Body, &fsm.Lease{Origin: m.ID}))
			return true
		})
		if !exists {
			c.t.Fatalf("there is no queue %s", queue)
		}
	}
	return all
}

func (c *testClient) expectContents(queue string, want ...string) {
	c.t.Helper()
	var got []string
	for _, m := range c.contents(queue) {
		got = append(got, m.Body)
	}
	if !slices.Equal(got, want) {
		c.t.Errorf("queue %s has %.100q, want %.100q", queue, got, want)
	}
}

func (c *testClient) addTopic(name string, attributes ...string) (arn string) {
	c.t.Helper()
	var topic topicRef
	c.must("CreateTopic", createTopicRequest{Name: name, Attributes: byName(attributes...)}, &topic)
	return topic.TopicARN
}

// addSubscriber creates a queue and subscribes it.
func (c *testClient) addSubscriber(topic, queue string, attributes ...string) (arn string) {
	c.t.Helper()
	c.addQueue(queue)
	var sub subscriptionRef
	c.must("Subscribe", subscribeRequest{TopicARN: topic, Protocol: "sqs", Endpoint: c.arn(queue), Attributes: byName(attributes...)}, &sub)
	return sub.SubscriptionARN
}

// expectSNSAttributes compares some attributes of a topic or subscription. "-" means absent.
func (c *testClient) expectSNSAttributes(action string, request any, pairs ...string) {
	c.t.Helper()
	var got snsAttributes
	c.must(action, request, &got)
	for name, want := range byName(pairs...) {
		if value, present := got.Attributes[name]; present == (want == "-") || present && value != want {
			c.t.Errorf("attribute %s is %q (present: %v), want %q", name, value, present, want)
		}
	}
}

func TestTopicLifecycle(t *testing.T) {
	c := startSNS(t)
	arn := c.addTopic("orders", "DisplayName", "Orders", "FifoTopic", "False")
	if arn != topicARNPrefix+"orders" || c.addTopic("orders") != arn || c.addTopic("orders", "DisplayName", "Orders", "KmsMasterKeyId", "") != arn {
		t.Errorf("the ARN is %s, or changes when the topic is created again", arn)
	}
	c.mustFail("CreateTopic", createTopicRequest{Name: "orders", Attributes: byName("DisplayName", "")}, codeInvalidParameter, "different attributes")
	c.mustFail("CreateTopic", createTopicRequest{Name: "orders", Tags: []topicTag{{"a", "b"}}}, codeInvalidParameter, "different tags")
	c.expectSNSAttributes("GetTopicAttributes", topicRef{arn}, "TopicArn", arn, "DisplayName", "Orders", "FifoTopic", "-", "SubscriptionsConfirmed", "0")

	c.must("SetTopicAttributes", setTopicAttributesRequest{arn, "DisplayName", ""}, nil)
	c.must("SetTopicAttributes", setTopicAttributesRequest{arn, "Policy", `{"Id":"x"}`}, nil)
	c.expectSNSAttributes("GetTopicAttributes", topicRef{arn}, "DisplayName", "", "Policy", `{"Id":"x"}`)
	for name, value := range byName("FifoTopic", "false", "Displayname", "x", "Policy", "{", "ContentBasedDeduplication", "true", "MaximumMessageSize", "1048577", "KmsMasterKeyId", "alias/k", "ArchivePolicy", `{"a":1}`) {
		c.mustFail("SetTopicAttributes", setTopicAttributesRequest{arn, name, value}, codeInvalidParameter, name)
	}
	c.expectSNSAttributes("GetTopicAttributes", topicRef{c.addTopic("f.fifo", "FifoTopic", "true")}, "FifoTopic", "true", "ContentBasedDeduplication", "false")

	c.must("DeleteTopic", topicRef{arn}, nil)
	c.must("DeleteTopic", topicRef{arn}, nil)
	c.mustFail("GetTopicAttributes", topicRef{arn}, codeNotFound, "Topic does not exist")
	c.mustFail("GetTopicAttributes", topicRef{"orders"}, codeInvalidParameter, "TopicArn Reason: An ARN must have at least 6 elements, not 1")
	for _, name := range []string{"", "a.b", "a b", "a.fifo", strings.Repeat("a", 256)} {
		c.mustFail("CreateTopic", createTopicRequest{Name: name}, codeInvalidParameter, "Topic Name")
	}
	c.mustFail("CreateTopic", createTopicRequest{Name: "a", Attributes: byName("FifoTopic", "true")}, codeInvalidParameter, "Topic Name")
}

func TestOtherExchangesAreNotTopics(t *testing.T) {
	c := startSNS(t)
	c.addObject(command.CreateObject{Exchange: true, Name: "events", Type: "fanout"})
	arn := topicARNPrefix + "events"
	c.mustFail("CreateTopic", createTopicRequest{Name: "events"}, codeInvalidParameter, "already exists with the type 'fanout'")
	c.mustFail("Publish", publishRequest{TopicARN: arn, notification: notification{Message: "x"}}, codeNotFound, "")
	c.mustFail("SetTopicAttributes", setTopicAttributesRequest{arn, "DisplayName", "x"}, codeNotFound, "")
	c.must("DeleteTopic", topicRef{arn}, nil)
	var exists bool
	if c.node.View(func(s *fsm.State) { _, exists = s.Exchange("/", "events") }); !exists {
		t.Error("DeleteTopic has deleted an ordinary exchange")
	}
}

func TestTopicTags(t *testing.T) {
	c := startSNS(t)
	c.must("CreateTopic", createTopicRequest{Name: "t", Tags: []topicTag{{"a", "1"}, {"b", "2"}}}, nil)
	arn := topicARNPrefix + "t"
	c.must("CreateTopic", createTopicRequest{Name: "t", Tags: []topicTag{{"a", "1"}}}, nil) // Some of its tags are enough.
	c.mustFail("CreateTopic", createTopicRequest{Name: "t", Tags: []topicTag{{"a", "2"}}}, codeInvalidParameter, "different tags")
	c.must("TagResource", topicTagsRequest{ResourceARN: arn, Tags: []topicTag{{"b", "3"}, {"c", ""}}}, nil)
	c.must("UntagResource", topicTagsRequest{ResourceARN: arn, TagKeys: []string{"a", "unknown"}}, nil)
	var got topicTagsResult
	if c.must("ListTagsForResource", topicTagsRequest{ResourceARN: arn}, &got); !reflect.DeepEqual(got.Tags, []topicTag{{"b", "3"}, {"c", ""}}) {
		t.Errorf("the tags are %v", got.Tags)
	}
	c.mustFail("TagResource", topicTagsRequest{ResourceARN: arn, Tags: []topicTag{{"a", "1"}, {"a", "2"}}}, codeInvalidParameter, "Duplicated")
	c.mustFail("TagResource", topicTagsRequest{ResourceARN: arn, Tags: []topicTag{{strings.Repeat("é", 128), "1"}}}, codeInvalidParameter, "Tags")
	var many []topicTag
	for i := range fsm.TagsMax - 1 {
		many = append(many, topicTag{fmt.Sprint(i), "v"})
	}
	c.mustFail("TagResource", topicTagsRequest{ResourceARN: arn, Tags: many}, codeTagLimitExceeded, "")
	c.must("TagResource", topicTagsRequest{ResourceARN: arn, Tags: many[1:]}, nil)
	c.mustFail("ListTagsForResource", topicTagsRequest{ResourceARN: arn + "x"}, codeTagResourceNotFound, "")
}

func TestSubscriptionLifecycle(t *testing.T) {
	c := startSNS(t)
	topic := c.addTopic("t")
	arn := c.addSubscriber(topic, "q", "RawMessageDelivery", "True")
	if c.addSubscriber(topic, "q") != arn || c.addSubscriber(topic, "q", "RawMessageDelivery", "true", "FilterPolicyScope", "MessageAttributes", "FilterPolicy", "") != arn {
		t.Error("a repeated subscription has another ARN")
	}
	subscribe := func(protocol, endpoint string, attributes ...string) subscribeRequest {
		return subscribeRequest{TopicARN: topic, Protocol: protocol, Endpoint: endpoint, Attributes: byName(attributes...)}
	}
	c.addQueue("q.fifo")
	c.mustFail("Subscribe", subscribe("sqs", c.arn("q"), "RawMessageDelivery", "false"), codeInvalidParameter, "different attributes")
	for _, protocol := range []string{"http", "https", "email", "email-json", "sms", "lambda", "firehose", "application", ""} {
		c.mustFail("Subscribe", subscribe(protocol, c.arn("q")), codeInvalidParameter, "only to queues")
	}
	c.mustFail("Subscribe", subscribe("sqs", c.url("q")), codeInvalidParameter, "SQS endpoint ARN")
	c.mustFail("Subscribe", subscribe("sqs", c.arn("missing")), codeNotFound, "queue 'missing'")
	c.mustFail("Subscribe", subscribe("sqs", c.arn("q.fifo")), codeInvalidParameter, "FIFO queue")

	get := func(pairs ...string) {
		t.Helper()
		c.expectSNSAttributes("GetSubscriptionAttributes", subscriptionRef{arn}, pairs...)
	}
	set := func(name, value string) setSubscriptionAttributesRequest {
		return setSubscriptionAttributesRequest{arn, name, value}
	}
	const action, nested = "SetSubscriptionAttributes", `{"a":{"b":[1]}}`
	get("SubscriptionArn", arn, "Endpoint", c.arn("q"), "PendingConfirmation", "false", "RawMessageDelivery", "true", "FilterPolicyScope", "-")
	c.mustFail(action, set("FilterPolicy", nested), codeInvalidParameter, "does not support a nested")
	c.must(action, set("FilterPolicyScope", "MessageBody"), nil)
	c.must(action, set("FilterPolicy", nested), nil)
	for name, value := range byName("FilterPolicyScope", "MessageAttributes", "RawMessageDelivery", "", "FilterPolicy", "{", "RedrivePolicy", `{"deadLetterTargetArn":"q"}`, "Filter", "x") {
		c.mustFail(action, set(name, value), codeInvalidParameter, "")
	}
	get("FilterPolicy", nested, "FilterPolicyScope", "MessageBody", "RawMessageDelivery", "true")
	c.must(action, set("FilterPolicy", "{}"), nil)
	get("FilterPolicy", "-")

	c.must("Unsubscribe", subscriptionRef{arn}, nil)
	c.must("Unsubscribe", subscriptionRef{arn}, nil)
	for _, invalid := range []string{"", "q", "arn:aws:sns:us-east-1:q", topic} {
		c.mustFail("Unsubscribe", subscriptionRef{invalid}, codeInvalidParameter, "SubscriptionArn")
	}
	c.mustFail("GetSubscriptionAttributes", subscriptionRef{arn}, codeNotFound, "Subscription does not exist")
	c.addSubscriber(topic, "q")
	c.dropQueue("q")
	c.mustFail("GetSubscriptionAttributes", subscriptionRef{arn}, codeNotFound, "Subscription does not exist")
}

func TestSNSListsHavePages(t *testing.T) {
	c := startSNS(t)
	const n = snsPageSize + 1
	first := c.addTopic("a")
	for i := range n {
		c.addSubscriber(first, fmt.Sprint("q", i))
		c.addSubscriber(c.addTopic(fmt.Sprint("t", i)), "q0")
	}
	var topics listTopicsResult
	c.must("ListTopics", pageRequest{}, &topics)
	if c.must("ListTopics", pageRequest{topics.NextToken}, &topics); len(topics.Topics) != 2 || topics.NextToken != "" {
		t.Errorf("the second page of topics is %+v", topics)
	}
	for action, want := range map[string]int{"ListSubscriptions": 2 * n, "ListSubscriptionsByTopic": n} {
		var page subscriptionPage
		seen, total := map[string]bool{}, 0
		for more := true; more; more = page.NextToken != "" {
			c.must(action, listSubscriptionsByTopicRequest{first, page.NextToken}, &page)
			for _, sub := range page.Subscriptions {
				seen[sub.SubscriptionARN], total = true, total+1
			}
		}
		if len(seen) != want || total != want {
			t.Errorf("%s lists %d subscriptions, of which %d differ; want %d", action, total, len(seen), want)
		}
	}
	for _, token := range []string{"?", "\n", "AmE="} {
		c.mustFail("ListSubscriptions", pageRequest{token}, codeInvalidParameter, "NextToken")
		c.mustFail("ListTopics", pageRequest{token}, codeInvalidParameter, "NextToken")
	}
}

func TestSNSAndMoveTasksNeedPermissions(t *testing.T) {
	c := startServer(t, protocolJSON)
	sns := c.sns()
	topic, hidden := sns.addTopic("t"), sns.addTopic("hidden")
	sub := sns.addSubscriber(topic, "q", "RawMessageDelivery", "true")
	c.addDeadLetters("jobs", "dead")
	permit := func(write, read string) {
		_, err := c.node.Operate(c.ctx, func(ref command.Ref) command.Command {
			return &command.PutPermission{Ref: ref, VHost: "/", User: "guest", Configure: "^$", Write: write, Read: read}
		})
		c.check(err)
	}
	permit("^t$", "^$") // a publisher, who needs no permission for the queues
	sns.publishTo(topic, notification{Message: "x"})
	for action, request := range map[string]any{
		"Publish": publishRequest{TopicARN: hidden, notification: notification{Message: "x"}}, "GetTopicAttributes": topicRef{hidden + "-missing"},
		"CreateTopic": createTopicRequest{Name: "t"}, "DeleteTopic": topicRef{topic}, "Unsubscribe": subscriptionRef{sub},
		"Subscribe":                 subscribeRequest{TopicARN: topic, Protocol: "sqs", Endpoint: c.arn("q")},
		"SetSubscriptionAttributes": setSubscriptionAttributesRequest{sub, "RawMessageDelivery", "false"},
	} {
		sns.mustFail(action, request, codeAuthorizationError, "refused for user 'guest'")
	}
	var list listTopicsResult
	if sns.must("ListTopics", pageRequest{}, &list); !slices.Equal(list.Topics, []topicRef{{topic}}) {
		t.Errorf("the user sees the topics %v", list.Topics)
	}
	c.mustFail("ListMessageMoveTasks", listMoveTasksRequest{SourceARN: c.arn("dead")}, codeAccessDenied, "Read access")

	permit("^q$", "^(t|dead)$") // a subscriber
	sns.must("SetSubscriptionAttributes", setSubscriptionAttributesRequest{sub, "RawMessageDelivery", "false"}, nil)
	sns.mustFail("Publish", publishRequest{TopicARN: topic, notification: notification{Message: "y"}}, codeAuthorizationError, "Write access")
	c.mustFail("StartMessageMoveTask", startMoveTaskRequest{SourceARN: c.arn("dead")}, codeAccessDenied, "Write access")
	c.expectContents("q", "x")
}
