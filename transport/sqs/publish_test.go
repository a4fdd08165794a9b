package sqs

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/transport/sqs/message"
)

func (c *testClient) publishTo(topic string, n notification) (result publishResult) {
	c.t.Helper()
	c.must("Publish", publishRequest{TopicARN: topic, notification: n}, &result)
	return result
}

func withColor(text, color string) notification {
	return notification{Message: text, Attributes: map[string]message.Attribute{"color": {DataType: "String", StringValue: color}}}
}

// onlyEnvelope returns the decoded body of the one message in a queue.
func (c *testClient) onlyEnvelope(queue string) (fields map[string]any, m message.Message) {
	c.t.Helper()
	all := c.contents(queue)
	if len(all) != 1 {
		c.t.Fatalf("queue %s has %d messages, want 1", queue, len(all))
	}
	c.check(json.Unmarshal([]byte(all[0].Body), &fields))
	return fields, all[0]
}

func TestPublishRawAndInEnvelope(t *testing.T) {
	c := startSNS(t)
	topic := c.addTopic("t")
	c.publishTo(topic, notification{Message: "before any subscription"})
	c.addSubscriber(topic, "raw", "RawMessageDelivery", "true")
	c.addSubscriber(topic, "wrapped")
	n := notification{Message: "<ü>\r\n\"", Subject: new("Hello"), GroupID: "tenant", Attributes: map[string]message.Attribute{
		"n": {DataType: "Number", StringValue: "1.50"}, "b": {DataType: "Binary", BinaryValue: []byte{0, 1}},
	}}
	result := c.publishTo(topic, n)
	if raw := c.contents("raw"); len(raw) != 1 || raw[0].Body != n.Message || raw[0].GroupID != "tenant" || !reflect.DeepEqual(raw[0].Attributes, n.Attributes) {
		t.Errorf("the raw subscriber has %+v", raw)
	}
	got, m := c.onlyEnvelope("wrapped")
	if _, err := time.Parse("2006-01-02T15:04:05.000Z", got["Timestamp"].(string)); err != nil || m.ID == result.MessageID || m.Attributes != nil || result.SequenceNumber != "" {
		t.Errorf("the result is %+v, and the message is %+v", result, m)
	}
	want := maps.Clone(got)
	maps.Copy(want, map[string]any{
		"Type": "Notification", "MessageId": result.MessageID, "TopicArn": topic, "Subject": "Hello", "Message": n.Message, "SignatureVersion": "1",
		"MessageAttributes": map[string]any{"n": map[string]any{"Type": "Number", "Value": "1.50"}, "b": map[string]any{"Type": "Binary", "Value": "AAE="}},
	})
	const names = "[Message MessageAttributes MessageId Signature SignatureVersion SigningCertURL Subject Timestamp TopicArn Type UnsubscribeURL]"
	if !reflect.DeepEqual(got, want) || fmt.Sprint(slices.Sorted(maps.Keys(got))) != names {
		t.Errorf("the envelope is %v, want %v", got, want)
	}
}

func TestOnlyEnvelopeCarriesWhatSQSForbids(t *testing.T) {
	c := startSNS(t)
	topic := c.addTopic("t")
	c.addSubscriber(topic, "wrapped")
	control, many := notification{Message: "\x00\uFFFF"}, notification{Message: "x", Attributes: map[string]message.Attribute{}}
	for i := range 11 {
		many.Attributes[fmt.Sprint("a", i)] = message.Attribute{DataType: "String", StringValue: "x"}
	}
	c.publishTo(topic, control)
	if got, _ := c.onlyEnvelope("wrapped"); got["Message"] != control.Message {
		t.Errorf("the envelope is %q", got)
	}
	c.publishTo(topic, many)
	c.addSubscriber(topic, "raw", "RawMessageDelivery", "true")
	for _, n := range []notification{control, many} {
		c.mustFail("Publish", publishRequest{TopicARN: topic, notification: n}, codeInvalidParameter, "raw delivery")
	}
}

func TestPublishAppliesFilterPolicies(t *testing.T) {
	c := startSNS(t)
	topic := c.addTopic("t")
	red := c.addSubscriber(topic, "red", "RawMessageDelivery", "true", "FilterPolicy", `{"color":["red"]}`)
	c.addSubscriber(topic, "large", "RawMessageDelivery", "true", "FilterPolicy", `{"a":{"n":[{"numeric":[">",5]}]}}`, "FilterPolicyScope", "MessageBody")
	c.publishTo(topic, withColor("one", "red"))
	c.publishTo(topic, withColor(`{"a":{"n":6}}`, "blue"))
	c.publishTo(topic, notification{Structure: "json", Message: `{"default":"d","sqs":"{\"a\":{\"n\":7}}"}`})
	c.must("SetSubscriptionAttributes", setSubscriptionAttributesRequest{red, "FilterPolicy", `{"color":["blue"]}`}, nil)
	c.publishTo(topic, withColor("two", "red"))
	c.publishTo(topic, withColor("three", "blue"))
	c.expectContents("red", "one", "three")
	c.expectContents("large", `{"a":{"n":6}}`, `{"a":{"n":7}}`)

	// An earlier release may have stored a policy that nobody has validated.
	var log strings.Builder
	c.server.cfg.Logger = hclog.New(&hclog.LoggerOptions{Output: &log})
	c.addQueue("broken")
	c.asGuest(func(ref command.Ref, request uint64) command.Command {
		return &command.Subscribe{Ref: ref, Request: request, Topic: "t", Queue: "broken", Arguments: encodeStrings(byName("FilterPolicy", "{"))}
	})
	c.publishTo(topic, withColor("four", "blue"))
	c.publishTo(topic, withColor("for nobody", "green"))
	if warnings := strings.Count(log.String(), "queue=broken"); warnings != 1 {
		t.Errorf("two publishes logged %d warnings, want 1: %s", warnings, &log)
	}
	c.must("SetSubscriptionAttributes", setSubscriptionAttributesRequest{topic + ":" + subscriptionID("t", "broken"), "FilterPolicy", ""}, nil)
	c.publishTo(topic, withColor("five", "blue"))
	c.expectContents("red", "one", "three", "four", "five")
	if broken, _ := c.node.Queue("/", "broken"); broken.Ready != 1 {
		t.Errorf("the queue has %d messages, want only the one after its policy was corrected", broken.Ready)
	}
}

func TestPublishValidation(t *testing.T) {
	c := startSNS(t)
	topic := c.addTopic("t")
	c.addSubscriber(topic, "q", "RawMessageDelivery", "true")
	largest := strings.Repeat("x", topicMessageBytesDefault)
	for text, n := range map[string]notification{
		"Empty message": {}, "Message too long": withColor(largest, "red"), "Subject": {Message: "x", Subject: new("")},
		"failed to parse": {Message: "{", Structure: "json"}, "No default entry": {Message: `{"default":null,"sqs":"x"}`, Structure: "json"},
		"MessageDeduplicationId": {Message: "x", DeduplicationID: "d"},
		"MessageGroupId":         {Message: "x", GroupID: strings.Repeat("g", 300)},
	} {
		c.mustFail("Publish", publishRequest{TopicARN: topic, notification: n}, codeInvalidParameter, text)
	}
	c.mustFail("Publish", publishRequest{TopicARN: topic, notification: withColor("x", "")}, codeParameterValueInvalid, "color")
	untyped := notification{Message: "x", Attributes: map[string]message.Attribute{"a": {StringValue: "v"}}}
	c.mustFail("Publish", publishRequest{TopicARN: topic, notification: untyped}, codeValidationError, "DataType")
	c.mustFail("Publish", publishRequest{PhoneNumber: "+15550100", notification: withColor("x", "red")}, codeInvalidParameter, "only to queues")
	c.mustFail("Publish", publishRequest{TopicARN: topic + "x", notification: withColor("x", "red")}, codeNotFound, "Topic does not exist")
	batch := func(entries ...publishEntry) publishBatchRequest { return publishBatchRequest{topic, entries} }
	valid := publishEntry{"a", notification{Message: "x"}}
	c.mustFail("PublishBatch", batch(), "EmptyBatchRequest", "")
	c.mustFail("PublishBatch", batch(valid, valid), "BatchEntryIdsNotDistinct", "")
	c.mustFail("PublishBatch", batch(valid, publishEntry{"b", notification{Message: largest}}), "BatchRequestTooLong", "")
	c.mustFail("PublishBatch", batch(valid, publishEntry{ID: "b"}), codeInvalidParameter, "Empty message")
	c.expectContents("q")

	c.publishTo(topic, notification{Message: largest})
	c.must("Publish", publishRequest{TargetARN: topic, notification: notification{Message: `{"default":"d","sqs":5,"SQS":"no"}`, Structure: "json"}}, nil)
	c.must("SetTopicAttributes", setTopicAttributesRequest{topic, "MaximumMessageSize", "1048576"}, nil)
	c.publishTo(topic, notification{Message: largest + "x"})
	c.expectContents("q", largest, "d", largest+"x")
}

func TestPublishReachesAllQueuesOrNone(t *testing.T) {
	c := startSNS(t)
	topic := c.addTopic("t")
	c.addSubscriber(topic, "all", "RawMessageDelivery", "true")
	limit := content.Table{{Name: "x-max-length", Value: int32(1)}, {Name: "x-overflow", Value: "reject-publish"}}
	c.addObject(command.CreateObject{Name: "small", Arguments: limit.Append(nil)}, "FifoQueue", "false")
	c.addSubscriber(topic, "small", "FilterPolicy", `{"color":["red"]}`)
	var result publishBatchResult
	c.must("PublishBatch", publishBatchRequest{topic, []publishEntry{{"a", withColor("1", "red")}, {"b", withColor("2", "red")}, {"c", withColor("3", "blue")}}}, &result)
	if len(result.Successful) != 2 || result.Successful[1].ID != "c" || len(result.Failed) != 1 || result.Failed[0].ID != "b" {
		t.Errorf("the result is %+v", result)
	}
	c.mustFail("Publish", publishRequest{TopicARN: topic, notification: withColor("4", "red")}, codeOverLimit, "'small'")
	c.expectContents("all", "1", "3")
}

func TestFIFOTopic(t *testing.T) {
	c := startSNS(t)
	topic := c.addTopic("t.fifo", "FifoTopic", "true")
	sub := c.addSubscriber(topic, "q.fifo")
	c.mustFail("SetSubscriptionAttributes", setSubscriptionAttributesRequest{sub, "RedrivePolicy", `{"deadLetterTargetArn":"` + c.arn("dead") + `"}`}, codeInvalidParameter, "FIFO queue")
	c.addSubscriber(topic, "standard", "RawMessageDelivery", "true")
	c.mustFail("Publish", publishRequest{TopicARN: topic, notification: notification{Message: "x", DeduplicationID: "d"}}, codeInvalidParameter, "MessageGroupId")
	c.mustFail("Publish", publishRequest{TopicARN: topic, notification: notification{Message: "x", GroupID: "g"}}, codeInvalidParameter, "ContentBasedDeduplication")

	first := c.publishTo(topic, notification{Message: "one", GroupID: "g", DeduplicationID: "d"})
	if again := c.publishTo(topic, notification{Message: "again", GroupID: "h", DeduplicationID: "d"}); again != first {
		t.Errorf("the duplicate has the result %+v, want %+v", again, first)
	}
	got, m := c.onlyEnvelope("q.fifo")
	if got["SequenceNumber"] != first.SequenceNumber || got["Signature"] != nil || m.GroupID != "g" || m.DeduplicationID != "d" {
		t.Errorf("the result is %+v, and the message is %+v", first, m)
	}
	c.must("SetTopicAttributes", setTopicAttributesRequest{topic, "ContentBasedDeduplication", "true"}, nil)
	c.publishTo(topic, notification{Message: "two", GroupID: "g"})
	if second := c.publishTo(topic, notification{Message: "two", GroupID: "g"}); second.SequenceNumber <= first.SequenceNumber {
		t.Errorf("sequence number %s follows %s", second.SequenceNumber, first.SequenceNumber)
	}
	c.must("SetTopicAttributes", setTopicAttributesRequest{topic, "FifoThroughputScope", "MessageGroup"}, nil)
	c.publishTo(topic, notification{Message: "three", GroupID: "g"})
	c.publishTo(topic, notification{Message: "three", GroupID: "h"})
	c.expectContents("standard", "one", "two", "three", "three")
}

// Changes of different attributes must all take effect, and no publish may fall between the old
// binding and the new one.
func TestConcurrentSubscriptionChanges(t *testing.T) {
	c := startSNS(t)
	topic := c.addTopic("t")
	arn := c.addSubscriber(topic, "q")
	const rounds = 20
	var wg sync.WaitGroup
	repeat := func(action string, request func(i int) any) {
		wg.Go(func() {
			for i := range rounds {
				if e := c.do(action, request(i), nil); e != nil {
					t.Errorf("%s: %v", action, e)
				}
			}
		})
	}
	policy := func(i int) string { return fmt.Sprintf(`{"color":["red",%d]}`, i) }
	redrive := func(i int) string { return fmt.Sprintf(`{"deadLetterTargetArn":"%s%d"}`, c.arn("dead"), i) }
	repeat("SetSubscriptionAttributes", func(i int) any { return setSubscriptionAttributesRequest{arn, "FilterPolicy", policy(i)} })
	repeat("SetSubscriptionAttributes", func(i int) any { return setSubscriptionAttributesRequest{arn, "RedrivePolicy", redrive(i)} })
	repeat("Publish", func(int) any { return publishRequest{TopicARN: topic, notification: withColor("x", "red")} })
	wg.Wait()
	c.expectSNSAttributes("GetSubscriptionAttributes", subscriptionRef{arn}, "FilterPolicy", policy(rounds-1), "RedrivePolicy", redrive(rounds-1))
	if n := len(c.contents("q")); n != rounds {
		t.Errorf("the queue has %d messages, want %d", n, rounds)
	}
}
