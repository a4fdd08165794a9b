package sqs

import (
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/transport/sqs/sigv4"
)

// These prefixes have another partition, region and account than the ARNs that are generated.
const (
	givenQueue = "arn:aws-cn:sqs:cn-north-1:123456789012:"
	givenTopic = "arn:aws-cn:sns:cn-north-1:123456789012:"
)

func TestRedrivePolicyKeepsItsARN(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, c *testClient) {
		c.createQueue("dead", nil)
		given, generated := redriveTo(givenQueue+"dead", "3"), redriveTo(c.arn("dead"), "3")
		wantPolicy := func(queue string, want textMap) {
			t.Helper()
			if got := c.attributes(queue)["RedrivePolicy"]; got != want["RedrivePolicy"] {
				t.Errorf("RedrivePolicy = %s, want %s", got, want["RedrivePolicy"])
			}
		}
		wantPolicy(c.createQueue("q", given), given)
		wantPolicy(c.createQueue("q", generated), given)
		for _, policy := range []textMap{generated, given} {
			c.must("SetQueueAttributes", setQueueAttributesRequest{"q", policy}, nil)
			wantPolicy("q", policy)
		}

		// An application creates its queues again whenever it starts, also after an upgrade.
		c.addQueue("old", fsm.AttributeDeadLetterQueue, "dead", fsm.AttributeMaxReceives, "3")
		wantPolicy(c.createQueue("old", given), generated)

		// An earlier version changes the name of the dead-letter queue without the ARN.
		c.addQueue("stale", fsm.AttributeDeadLetterQueue, "dead", fsm.AttributeMaxReceives, "3", attributeDeadLetterARN, givenQueue+"other")
		wantPolicy("stale", generated)
	})
}

func TestGeneratedARNFollowsTheRegionOfEachRequest(t *testing.T) {
	c := startServer(t, protocolJSON)
	c.createQueue("dead", nil)
	c.createQueue("q", redriveTo(c.arn("dead"), "3"))
	const request = `{"QueueUrl":"q","AttributeNames":["RedrivePolicy"]}`
	r := c.jsonRequest("GetQueueAttributes", request)
	sigv4.Signer{KeyID: "guest", Secret: "guest", Region: "eu-west-1", Service: "sqs"}.Sign(r, []byte(request), time.Now())
	if body := c.mustAccept(r); !strings.Contains(body, "arn:aws:sqs:eu-west-1:000000000000:dead") {
		t.Errorf("a request for eu-west-1 was answered with %s", body)
	}
}

func TestInvalidARNsAreRefused(t *testing.T) {
	c := startServer(t, protocolJSON)
	c.createQueue("dead", nil)
	for name, arn := range map[string]string{
		"another scheme":  "urn:aws:sqs:us-east-1:000000000000:dead",
		"another service": givenTopic + "dead",
		"no account":      "arn:aws:sqs:us-east-1:dead",
		"no name":         givenQueue,
		"a long name":     givenQueue + strings.Repeat("n", 256),
		"a long region":   "arn:aws:sqs:" + strings.Repeat("r", arnBytesMax) + ":000000000000:dead",
	} {
		e := c.do("ListMessageMoveTasks", listMoveTasksRequest{SourceARN: arn}, nil)
		if e == nil || e.code != codeInvalidParameterValue {
			t.Errorf("an ARN with %s causes the error %v, want InvalidParameterValue", name, e)
		}
	}
}

func TestSubscriptionKeepsNoARNsBelowLevel5(t *testing.T) {
	c, _ := startBesideOlderNode(t)
	c = c.sns()
	c.addSubscriber(c.addTopic("t"), "q")
	var sub subscriptionRef
	c.must("Subscribe", subscribeRequest{TopicARN: givenTopic + "t", Protocol: "sqs", Endpoint: givenQueue + "q"}, &sub)
	c.expectSNSAttributes("GetSubscriptionAttributes", sub, "Endpoint", c.arn("q"))
}

func TestSubscriptionKeepsItsARNs(t *testing.T) {
	c := startSNS(t)
	generated := c.addSubscriber(c.addTopic("t"), "q", "RawMessageDelivery", "false")
	var sub subscriptionRef
	c.must("Subscribe", subscribeRequest{TopicARN: givenTopic + "t", Protocol: "sqs", Endpoint: givenQueue + "q"}, &sub)
	want := listedSubscription{givenTopic + "t:" + subscriptionID("t", "q"), givenTopic + "t", "123456789012", "sqs", givenQueue + "q"}
	if sub.SubscriptionARN != want.SubscriptionARN {
		t.Errorf("Subscribe returned %s, want %s", sub.SubscriptionARN, want.SubscriptionARN)
	}
	c.must("SetSubscriptionAttributes", setSubscriptionAttributesRequest{generated, "FilterPolicy", `{"color":["red"]}`}, nil)
	c.expectSNSAttributes("GetSubscriptionAttributes", sub,
		"SubscriptionArn", want.SubscriptionARN, "TopicArn", want.TopicARN, "Endpoint", want.Endpoint, "Owner", want.Owner)
	c.expectSNSAttributes("GetTopicAttributes", topicRef{want.TopicARN}, "TopicArn", want.TopicARN, "Owner", want.Owner)
	for action, request := range map[string]any{
		"ListSubscriptions": pageRequest{}, "ListSubscriptionsByTopic": listSubscriptionsByTopicRequest{TopicARN: want.TopicARN},
	} {
		var page subscriptionPage
		c.must(action, request, &page)
		if len(page.Subscriptions) != 1 || page.Subscriptions[0] != want {
			t.Errorf("%s returned %+v, want %+v", action, page.Subscriptions, want)
		}
	}
	c.mustFail("SetSubscriptionAttributes", setSubscriptionAttributesRequest{generated, "Endpoint", givenQueue + "q"}, codeInvalidParameter, "")

	c.publishTo(want.TopicARN, withColor("m", "red"))
	if envelope, _ := c.onlyEnvelope("q"); envelope["TopicArn"] != want.TopicARN {
		t.Errorf("the notification has the TopicArn %s, want %s", envelope["TopicArn"], want.TopicARN)
	}
}

func TestMoveTaskKeepsItsARNs(t *testing.T) {
	c := startServer(t, protocolJSON)
	c.addDeadLetters("q", "dead", "m")
	c.must("StartMessageMoveTask", startMoveTaskRequest{SourceARN: givenQueue + "dead", DestinationARN: givenQueue + "q"}, nil)
	var list listMoveTasksResult
	c.must("ListMessageMoveTasks", listMoveTasksRequest{SourceARN: givenQueue + "dead"}, &list)
	if task := list.Results[0]; task.SourceARN != givenQueue+"dead" || task.DestinationARN != givenQueue+"q" {
		t.Errorf("the task moves from %s to %s", task.SourceARN, task.DestinationARN)
	}
}

func TestQueueCanBeItsOwnDeadLetterQueue(t *testing.T) {
	c := startServer(t, protocolJSON)
	c.createQueue("q", textMap{"VisibilityTimeout": "0"})
	c.must("SetQueueAttributes", setQueueAttributesRequest{"q", redriveTo(c.arn("q"), "1")}, nil)
	enqueue(c, "q", "m")
	wantDistinctIDs(c, "q", "m")
}
