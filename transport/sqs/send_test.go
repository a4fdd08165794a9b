package sqs

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/transport/sqs/message"
)

// queueForSends creates a queue with the given pairs of attribute names and values.
func queueForSends(c *testClient, name string, pairs ...string) string {
	var attributes content.Table
	for i := 0; i < len(pairs); i += 2 {
		attributes = attributes.With(pairs[i], pairs[i+1])
	}
	_, err := c.node.Request(c.ctx, broker.Principal{VHost: "/", User: "guest"}, func(ref command.Ref, request uint64) command.Command {
		return &command.CreateObject{Ref: ref, Request: request, Name: name, Attributes: attributes.Append(nil)}
	})
	c.check(err)
	return c.url(name)
}

func wantQueued(c *testClient, name string, visible, delayed int) {
	c.t.Helper()
	var view fsm.AttributesView
	if c.node.View(func(s *fsm.State) { view, _ = s.QueueAttributes("/", name) }); view.Visible != visible || view.Delayed != delayed {
		c.t.Errorf("%s has %d visible and %d delayed messages, want %d and %d", name, view.Visible, view.Delayed, visible, delayed)
	}
}

func TestSendMessage(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, c *testClient) {
		url := queueForSends(c, "q", "DelaySeconds", "900")
		attributes := map[string]message.Attribute{"MyAttribute": {DataType: "String", StringValue: "foobar"}}
		var got sendMessageResult
		c.must("SendMessage", sendMessageRequest{url, outgoingMessage{Body: "abc", Attributes: attributes}}, &got)
		want := sendMessageResult{MessageID: got.MessageID, BodyMD5: "900150983cd24fb0d6963f7d28e17f72", AttributesMD5: "adb59cd4678ea5a855436b949cd07ab6"}
		if got != want || len(got.MessageID) != 36 {
			t.Errorf("got %+v, want %+v", got, want)
		}
		wantQueued(c, "q", 0, 1)
		c.must("SendMessage", sendMessageRequest{"q", outgoingMessage{Body: strings.Repeat("x", message.BytesMax), DelaySeconds: new(0), GroupID: new("tenant")}}, nil)
		wantQueued(c, "q", 1, 1)
		c.mustFail("SendMessage", sendMessageRequest{"missing", outgoingMessage{Body: "b"}}, codeQueueDoesNotExist, "")
		forFIFO := outgoingMessage{Body: "b", GroupID: new("g"), DeduplicationID: new("d")}
		c.mustFail("SendMessage", sendMessageRequest{"missing.fifo", forFIFO}, codeQueueDoesNotExist, "")
	})
}

func TestInvalidMessagesAreRefused(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, c *testClient) {
		queueForSends(c, "q", "MaximumMessageSize", "1024")
		queueForSends(c, "q.fifo", "FifoQueue", "true")
		attribute := func(name string) map[string]message.Attribute {
			return map[string]message.Attribute{name: {DataType: "String", StringValue: "v"}}
		}
		for _, test := range []struct {
			queue string
			m     outgoingMessage
			code  errorCode
			text  string
		}{
			{"q", outgoingMessage{}, codeMissingParameter, "MessageBody"},
			{"q", outgoingMessage{Body: "a\x01"}, codeInvalidMessageContents, "#x1"},
			{"q", outgoingMessage{Body: strings.Repeat("x", 1017), Attributes: attribute("a")}, codeInvalidParameterValue, "shorter than 1024 bytes"},
			{"q", outgoingMessage{Body: "b", Attributes: attribute("AWS.a")}, codeInvalidParameterValue, "'AWS.'"},
			{"q", outgoingMessage{Body: "b", SystemAttributes: attribute("SenderId")}, codeInvalidParameterValue, "SenderId"},
			{"q", outgoingMessage{Body: "b", DelaySeconds: new(901)}, codeInvalidParameterValue, "DelaySeconds"},
			{"q", outgoingMessage{Body: "b", GroupID: new("a b")}, codeInvalidParameterValue, "MessageGroupId"},
			{"q", outgoingMessage{Body: "b", DeduplicationID: new("d")}, codeInvalidParameterValue, "queue type"},
			{"q.fifo", outgoingMessage{Body: "b", DeduplicationID: new("d")}, codeMissingParameter, "MessageGroupId"},
			{"q.fifo", outgoingMessage{Body: "b", GroupID: new("g")}, codeInvalidParameterValue, "ContentBasedDeduplication"},
			{"q.fifo", outgoingMessage{Body: "b", GroupID: new("g"), DeduplicationID: new("")}, codeInvalidParameterValue, "1 to 128"},
			{"q.fifo", outgoingMessage{Body: "b", GroupID: new("g"), DeduplicationID: new("d"), DelaySeconds: new(1)}, codeInvalidParameterValue, "queue type"},
		} {
			c.mustFail("SendMessage", sendMessageRequest{test.queue, test.m}, test.code, test.text)
		}
		wantQueued(c, "q", 0, 0)
		wantQueued(c, "q.fifo", 0, 0)
	})
}

func batchOfBodies(queue string, bodies ...string) sendBatchRequest {
	in := sendBatchRequest{QueueURL: queue}
	for i, body := range bodies {
		in.Entries = append(in.Entries, sendBatchEntry{fmt.Sprint(i), outgoingMessage{Body: body, GroupID: new("g")}})
	}
	return in
}

func TestBadEntriesLeaveTheirBatchSuccessful(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, c *testClient) {
		queueForSends(c, "q", "MaximumMessageSize", "1024")
		var out sendBatchResult
		c.must("SendMessageBatch", batchOfBodies("q", "\x00", "a", strings.Repeat("x", 1025), "b"), &out)
		var got []string
		for _, e := range out.Successful {
			got = append(got, e.ID+" "+e.BodyMD5[:4])
		}
		for _, e := range out.Failed {
			got = append(got, fmt.Sprint(e.ID, " ", e.Code, " ", e.SenderFault))
		}
		if want := []string{"1 0cc1", "3 92eb", "0 InvalidMessageContents true", "2 InvalidParameterValue true"}; !reflect.DeepEqual(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		half := strings.Repeat("x", message.BytesMax/2)
		c.mustFail("SendMessageBatch", batchOfBodies("q", half, half, "x"), codeBatchRequestTooLong, "1048577")
		c.mustFail("SendMessageBatch", batchOfBodies("q"), codeEmptyBatchRequest, "")
		wantQueued(c, "q", 2, 0)
	})
}

func TestFIFOSendsAreDeduplicated(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, c *testClient) {
		queueForSends(c, "q.fifo", "FifoQueue", "true", "ContentBasedDeduplication", "true")
		var out sendBatchResult
		c.must("SendMessageBatch", batchOfBodies("q.fifo", "a", "b", "a"), &out)
		if s := out.Successful; len(s) != 3 || s[0].sendMessageResult != s[2].sendMessageResult || s[0].SequenceNumber >= s[1].SequenceNumber {
			t.Errorf("got %+v, want growing sequence numbers and the first result again for the duplicate", out)
		}
		withoutGroup := batchOfBodies("q.fifo", "c", "d")
		withoutGroup.Entries[1].GroupID = nil
		c.mustFail("SendMessageBatch", withoutGroup, codeInvalidParameterValue, "must contain the parameter MessageGroupId")
		queueForSends(c, "explicit.fifo", "FifoQueue", "true")
		withoutID := batchOfBodies("explicit.fifo", "c", "d")
		withoutID.Entries[0].DeduplicationID = new("c")
		c.mustFail("SendMessageBatch", withoutID, codeInvalidParameterValue, "MessageDeduplicationId")
		wantQueued(c, "explicit.fifo", 0, 0)
		wantQueued(c, "q.fifo", 2, 0)
	})
}
