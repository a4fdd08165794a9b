package sqs

import (
	"testing"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/jobs"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/transport/sqs/message"
)

func stringAttributes(pairs ...string) map[string]message.Attribute {
	attributes := map[string]message.Attribute{}
	for i := 0; i < len(pairs); i += 2 {
		attributes[pairs[i]] = message.Attribute{DataType: "String", StringValue: pairs[i+1]}
	}
	return attributes
}

// receiveJob receives the only visible message of a queue, with all of its attributes.
func receiveJob(c *testClient, queue string) receivedMessage {
	c.t.Helper()
	var result receiveResult
	c.must("ReceiveMessage", receiveRequest{
		QueueURL: c.url(queue), Messages: new(10), VisibilityTimeout: new(3600), AttributeNames: []string{"All"},
	}, &result)
	if len(result.Messages) != 1 {
		c.t.Fatalf("received %+v, want one message", result.Messages)
	}
	return result.Messages[0]
}

func finishJob(c *testClient, queue string) {
	c.t.Helper()
	c.must("DeleteMessage", deleteMessageRequest{c.url(queue), receiveJob(c, queue).ReceiptHandle}, nil)
}

// wantOutcome checks that a completion job has exactly the attributes that describe the batch b.
func wantOutcome(t *testing.T, m receivedMessage, outcome, succeeded, failed string) {
	t.Helper()
	want := stringAttributes("x-batch-done", "b", "x-batch-outcome", outcome)
	for name, count := range map[string]string{"succeeded": succeeded, "failed": failed, "canceled": "0", "pending": "0"} {
		want["x-batch-"+name] = message.Attribute{DataType: "Number", StringValue: count}
	}
	sum := message.MD5OfAttributes(want)
	if m.AttributesMD5 != sum || message.MD5OfAttributes(m.Attributes) != sum {
		t.Errorf("attributes = %v with the checksum %s, want %v with %s", m.Attributes, m.AttributesMD5, want, sum)
	}
}

func TestCompletionJobHasTheOutcomeAndItsMessageID(t *testing.T) {
	c := startServer(t, protocolJSON)
	url := queueForSends(c, "q")
	c.must("SendMessage", sendMessageRequest{url, outgoingMessage{Body: "a", Attributes: stringAttributes("x-batch", "b")}}, nil)
	attributes := stringAttributes("x-after-batch", "b", "x-batch-await-replay", "true", "x-batch-timeout", "3600000")
	completion := sendMessageRequest{url, outgoingMessage{Body: "done", Attributes: attributes}}
	var sent sendMessageResult
	c.must("SendMessage", completion, &sent)
	c.must("SendMessage", completion, nil) // A repeated completion job is dropped.
	finishJob(c, "q")
	m := receiveJob(c, "q")
	if m.MessageID != sent.MessageID {
		t.Errorf("MessageId = %s, want %s", m.MessageID, sent.MessageID)
	}
	wantOutcome(t, m, "succeeded", "1", "0")

	attributes["x-batch-timeout"] = message.Attribute{DataType: "String", StringValue: "1h"}
	c.mustFail("SendMessage", completion, codeInvalidParameterValue, "'x-batch-timeout': expected milliseconds")
}

func TestBatchThroughTopics(t *testing.T) {
	c := startSNS(t)
	topic, empty := c.addTopic("t"), c.addTopic("empty")
	c.addSubscriber(topic, "enveloped")
	member := notification{Message: "a", Attributes: stringAttributes("x-batch", "b")}
	completion := notification{Message: "done", Attributes: stringAttributes("x-after-batch", "b", "other", "1")}
	c.publishTo(topic, member)
	c.publishTo(empty, member)
	c.mustFail("Publish", publishRequest{TopicARN: empty, notification: completion}, codeInvalidParameter, "exactly one queue")
	c.publishTo(topic, completion)

	queues := *c
	queues.service = serviceSQS
	finishJob(&queues, "enveloped")
	wantOutcome(t, receiveJob(&queues, "enveloped"), "incomplete", "1", "1")

	c.publishTo(topic, notification{Message: "a", Attributes: stringAttributes("x-debounce-id", "d")})
	if got := receiveJob(&queues, "enveloped").Attributes; got["x-debounce-id"].StringValue != "d" {
		t.Errorf("attributes = %v, want x-debounce-id", got)
	}
}

func TestBatchesNeedLevel6(t *testing.T) {
	const reason = "x-after-batch is refused until all nodes"
	c, _ := startBesideOlderNode(t)
	send := sendMessageRequest{queueForSends(c, "q"), outgoingMessage{Body: "a", Attributes: stringAttributes("x-batch", "b")}}
	c.mustFail("SendMessage", send, codeUnsupportedOperation, reason)
	c = c.sns()
	completion := notification{Message: "a", Attributes: stringAttributes("x-after-batch", "b")}
	c.mustFail("Publish", publishRequest{TopicARN: c.addTopic("t"), notification: completion}, codeInvalidParameter, reason)
}

func turnOffJobHeaders(c *testClient) {
	_, err := c.node.Operate(c.ctx, func(ref command.Ref) command.Command {
		return &command.PutParameter{
			Ref: ref, VHost: "/", Component: fsm.JobHeadersComponent, Name: fsm.JobHeadersParameter, Value: []byte("false"),
		}
	})
	c.check(err)
}

func TestPlainAttributesAreAcceptedBelowLevel6(t *testing.T) {
	c, _ := startBesideOlderNode(t)
	send := sendMessageRequest{queueForSends(c, "q"), outgoingMessage{Body: "a", Attributes: stringAttributes("x-run-in", "soon")}}
	c.mustFail("SendMessage", send, codeUnsupportedOperation, "job-headers=false")
	turnOffJobHeaders(c)
	c.must("SendMessage", send, nil)
	if got := receiveJob(c, "q").Attributes; got["x-run-in"].StringValue != "soon" {
		t.Errorf("attributes = %v, want x-run-in as it was sent", got)
	}
}

func TestPlainAttributesStayInsideTheEnvelope(t *testing.T) {
	c := startSNS(t)
	turnOffJobHeaders(c)
	topic := c.addTopic("t")
	c.addSubscriber(topic, "enveloped")
	c.publishTo(topic, notification{Message: "a", Attributes: stringAttributes("x-after-batch", "b")})
	queues := *c
	queues.service = serviceSQS
	if got := receiveJob(&queues, "enveloped").Attributes; len(got) > 0 {
		t.Errorf("attributes = %v, want none", got)
	}
}

func TestADuplicateIsFoundByTheIDThatItsSenderGot(t *testing.T) {
	c := startServer(t, protocolQuery, func(cfg *broker.Config) { cfg.DataDir, cfg.DiskFreeLowBytes = t.TempDir(), 0 })
	_, err := c.node.Operate(c.ctx, func(ref command.Ref) command.Command {
		return &command.KeepJobs{Ref: ref, VHost: "/", JobKeeping: command.JobKeeping{ForMillis: 86_400_000}}
	})
	c.check(err)
	sns := c.sns()
	topic := sns.addTopic("t.fifo", "FifoTopic", "true")
	sns.addSubscriber(topic, "q.fifo")
	var sent sendMessageResult
	var published publishResult
	for range 2 {
		c.must("SendMessage", sendMessageRequest{"q.fifo", outgoingMessage{Body: "a", GroupID: new("g"), DeduplicationID: new("1")}}, &sent)
		published = sns.publishTo(topic, notification{Message: "a", GroupID: "g", DeduplicationID: "2"})
	}
	for _, id := range []string{sent.MessageID, published.MessageID} {
		found := c.node.JobFinder().Find(t.Context(), jobs.Scope{VHost: "/", User: "guest"}, id)
		if len(found.Jobs) != 2 || found.Jobs[0].State != jobs.Duplicate || found.Jobs[1].State != jobs.Ready {
			t.Errorf("a search for %s found %+v, want the duplicate and the original", id, found)
		}
	}
}
