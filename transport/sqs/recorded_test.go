package sqs

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/transport/sqs/message"
)

// These tests cover behavior that AWS does not document in full, but that recordings of it show.

func TestEverySQSActionExists(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, c *testClient) {
		actions := strings.Fields(`AddPermission CancelMessageMoveTask ChangeMessageVisibility ChangeMessageVisibilityBatch CreateQueue
			DeleteMessage DeleteMessageBatch DeleteQueue GetQueueAttributes GetQueueUrl ListDeadLetterSourceQueues ListMessageMoveTasks
			ListQueueTags ListQueues PurgeQueue ReceiveMessage RemovePermission SendMessage SendMessageBatch SetQueueAttributes
			StartMessageMoveTask TagQueue UntagQueue`)
		for _, action := range actions {
			if e := c.do(action, struct{}{}, nil); e != nil && (e.code == codeInvalidAction || !e.senderFault()) {
				t.Errorf("%s without parameters: %v", action, e)
			}
		}
		c.mustFail("CreateTopic", struct{}{}, codeInvalidAction, "")
	})
}

// wantResponse checks the status of a response and a part of its body, and returns its header.
func (c *testClient) wantResponse(action string, request any, status int, part string) http.Header {
	c.t.Helper()
	response, body := c.send(c.newRequest(action, request))
	if response.StatusCode != status || !strings.Contains(body, part) {
		c.t.Errorf("%s returned %d and %s, want %d and %s", action, response.StatusCode, body, status, part)
	}
	return response.Header
}

func TestJSONResponsesLeaveOutWhatIsEmpty(t *testing.T) {
	c := startServer(t, protocolJSON)
	c.createQueue("q", nil)
	enqueue(c, "q", "m")
	handle := wantReceive(c, upToTen("q"), "m")[0].ReceiptHandle
	for _, step := range []struct {
		action  string
		request any
		want    string
	}{
		{"ChangeMessageVisibilityBatch", changeVisibilityBatchRequest{"q", []changeVisibilityEntry{{"a", handle, new(60)}}}, `{"Successful":[{"Id":"a"}]}`},
		{"DeleteMessageBatch", deleteMessageBatchRequest{"q", []deleteEntry{{"a", handle}}}, `{"Successful":[{"Id":"a"}]}`},
		{"DeleteMessage", deleteMessageRequest{"q", handle}, ""},
		{"ListQueues", listQueuesRequest{QueueNamePrefix: "none"}, "{}"},
		{"ListQueueTags", queueRequest{"q"}, "{}"},
		{"PurgeQueue", queueRequest{"q"}, ""},
	} {
		response, body := c.send(c.newRequest(step.action, step.request))
		if response.StatusCode != http.StatusOK || body != step.want || response.Header.Get("x-amzn-RequestId") == "" {
			t.Errorf("%s returned %d, %v and %q, want a request ID and %q", step.action, response.StatusCode, response.Header, body, step.want)
		}
	}
	if _, body := c.send(c.newRequest("SendMessageBatch", batchOfBodies("q", "m"))); strings.Contains(body, "Failed") {
		t.Errorf("a batch without failures returned %s", body)
	}
}

func TestErrorsHaveTheNamesOfBothProtocols(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, c *testClient) {
		c.createQueue("q", nil)
		for _, test := range []struct {
			action               string
			request              any
			jsonType, code, text string
		}{
			{"GetQueueUrl", getQueueURLRequest{QueueName: "none"}, "com.amazonaws.sqs#QueueDoesNotExist", "AWS.SimpleQueueService.NonExistentQueue", "The specified queue does not exist."},
			{"ReceiveMessage", receiveRequest{QueueURL: "q", Messages: new(11)}, "com.amazon.coral.service#InvalidParameterValueException", "InvalidParameterValue", "Value 11 "},
			{"SendMessage", sendMessageRequest{QueueURL: "q"}, "com.amazon.coral.service#MissingRequiredParameterException", "MissingParameter", "The request must contain"},
			{"DeleteMessage", deleteMessageRequest{"q", "x"}, "com.amazonaws.sqs#ReceiptHandleIsInvalid", "ReceiptHandleIsInvalid", "The input receipt handle"},
			{"CreateQueue", createQueueRequest{QueueName: "q", Attributes: textMap{"DelaySeconds": "1"}}, "com.amazonaws.sqs#QueueNameExists", "QueueAlreadyExists", "A queue already"},
			{"SendMessageBatch", batchOfBodies("q"), "com.amazonaws.sqs#EmptyBatchRequest", "AWS.SimpleQueueService.EmptyBatchRequest", "There should"},
		} {
			if c.protocol == protocolQuery {
				c.wantResponse(test.action, test.request, http.StatusBadRequest, "<Error><Type>Sender</Type><Code>"+test.code+"</Code><Message>"+test.text)
				continue
			}
			header := c.wantResponse(test.action, test.request, http.StatusBadRequest, `{"__type":"`+test.jsonType+`","message":"`+test.text)
			if got := header.Get("x-amzn-query-error"); got != test.code+";Sender" {
				t.Errorf("%s returned the Query error %q, want %s", test.action, got, test.code)
			}
		}
	})
}

func TestSNSResponses(t *testing.T) {
	c := startSNS(t)
	topic := c.addTopic("t")
	c.wantResponse("GetTopicAttributes", topicRef{topic + "x"}, http.StatusNotFound, "<Code>NotFound</Code>")
	c.wantResponse("Publish", publishRequest{TopicARN: topic}, http.StatusBadRequest, "<Code>InvalidParameter</Code>")
	c.wantResponse("Publish", publishRequest{TopicARN: topic, notification: withColor("m", "")}, http.StatusBadRequest, "<Code>ParameterValueInvalid</Code>")
	// Unlike SQS, SNS includes an empty list of failures.
	c.wantResponse("PublishBatch", publishBatchRequest{topic, []publishEntry{{"a", notification{Message: "m"}}}}, http.StatusOK, "<Failed")
}

func TestSizeLimitsCountAttributes(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, c *testClient) {
		c.createQueue("q", nil)
		// sized returns a message in which the attribute's name, type and value take 10 bytes.
		sized := func(sizeBytes int) outgoingMessage {
			return outgoingMessage{Body: strings.Repeat("x", sizeBytes-10), Attributes: map[string]message.Attribute{"ab": {DataType: "Binary", BinaryValue: []byte{1, 2}}}}
		}
		batch := func(sizeBytes int) sendBatchRequest {
			return sendBatchRequest{"q", []sendBatchEntry{{"a", sized(100)}, {"b", sized(sizeBytes - 100)}}}
		}
		c.mustFail("SendMessage", sendMessageRequest{"q", sized(1_048_577)}, codeInvalidParameterValue, "shorter than 1048576 bytes")
		c.mustFail("SendMessageBatch", batch(1_048_577), codeBatchRequestTooLong, "")
		c.must("SendMessageBatch", batch(1_048_576), nil)
		c.must("SetQueueAttributes", setQueueAttributesRequest{"q", textMap{"MaximumMessageSize": "1024"}}, nil)
		c.must("SendMessageBatch", batch(1124), nil) // The queue's limit applies to each message alone.
		wantQueued(c, "q", 4, 0)
	})
}

func TestAttributeNamesMayHaveLettersOfAnyScript(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, c *testClient) {
		c.createQueue("q", nil)
		value := message.Attribute{DataType: "String", StringValue: "v"}
		attributes := map[string]message.Attribute{"größe.1": value, strings.Repeat("é", 256): value}
		var sent sendMessageResult
		c.must("SendMessage", sendMessageRequest{"q", outgoingMessage{Body: "m", Attributes: attributes}}, &sent)
		if m := wantReceive(c, receiveRequest{QueueURL: "q", AttributeNames: []string{"All"}}, "m")[0]; len(m.Attributes) != 2 || m.AttributesMD5 != sent.AttributesMD5 {
			t.Errorf("received the attributes %v, want %v", m.Attributes, attributes)
		}
	})
}

func TestSystemAttributesHaveTheirOwnChecksum(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, c *testClient) {
		c.createQueue("q", nil)
		m := outgoingMessage{Body: "m", Attributes: map[string]message.Attribute{"MyAttribute": {DataType: "String", StringValue: "foobar"}}}
		m.SystemAttributes = map[string]message.Attribute{traceAttribute: {DataType: "String", StringValue: "Root=1"}}
		var sent sendMessageResult
		if c.must("SendMessage", sendMessageRequest{"q", m}, &sent); sent.AttributesMD5 != "adb59cd4678ea5a855436b949cd07ab6" || len(sent.SystemAttributesMD5) != 32 {
			t.Errorf("the result is %+v", sent)
		}
	})
}

// wantCounts checks the numbers of visible, in-flight and delayed messages.
func (c *testClient) wantCounts(queue, want string) {
	c.t.Helper()
	const name = "ApproximateNumberOfMessages"
	if a := c.attributes(queue); a[name]+" "+a[name+"NotVisible"]+" "+a[name+"Delayed"] != want {
		c.t.Errorf("the attributes are %v, want the counts %s", a, want)
	}
}

func TestAllAttributesOfAFIFOQueue(t *testing.T) {
	inFakeTime(t, func(t *testing.T, c *testClient) {
		const q = "q.fifo"
		c.must("CreateQueue", createQueueRequest{QueueName: q, Attributes: textMap{"FifoQueue": "True"}}, nil)
		before := c.attributes(q)
		pass(5)
		c.must("SetQueueAttributes", setQueueAttributesRequest{q, textMap{"ContentBasedDeduplication": "True"}}, nil)
		got := c.attributes(q)
		want := maps.Clone(c.attributes(c.createQueue("standard", nil)))
		maps.Copy(want, textMap{
			"FifoQueue": "true", "ContentBasedDeduplication": "true", "DeduplicationScope": "queue", "FifoThroughputLimit": "perQueue",
			"QueueArn": c.arn(q), "CreatedTimestamp": before["CreatedTimestamp"],
		})
		if !maps.Equal(got, want) || got["LastModifiedTimestamp"] == before["LastModifiedTimestamp"] {
			t.Errorf("the attributes are %v, want %v", got, want)
		}
		// A repeated creation is compared with the present attributes, and not with the first ones.
		c.createQueue(q, textMap{"ContentBasedDeduplication": "true"})
		c.mustFail("CreateQueue", createQueueRequest{QueueName: q, Attributes: textMap{"FifoQueue": "true", "ContentBasedDeduplication": "false"}}, codeQueueNameExists, "")
	})
}

func TestPurgeTakesEveryMessageAndDeduplicationID(t *testing.T) {
	inFakeTime(t, func(t *testing.T, c *testClient) {
		for _, q := range []string{"q", "q.fifo"} {
			c.createQueue(q, nil)
			enqueue(c, q, "a", "b")
			wantReceive(c, receiveRequest{QueueURL: q}, "a")
			c.must("SetQueueAttributes", setQueueAttributesRequest{q, textMap{"DelaySeconds": "10"}}, nil)
			enqueue(c, q, "c")
			c.wantCounts(q, "1 1 1")
			c.must("PurgeQueue", queueRequest{q}, nil)
			c.wantCounts(q, "0 0 0")
			enqueue(c, q, "b")
			pass(31)
			wantReceive(c, upToTen(q), "b")
		}
	})
}

func TestDeduplicationOutlastsDeletionForFiveMinutes(t *testing.T) {
	inFakeTime(t, func(t *testing.T, c *testClient) {
		q := c.createQueue("q.fifo", nil)
		byGroup := c.createQueue("group.fifo", textMap{"DeduplicationScope": "messageGroup"})
		send := func(queue, body, group string) {
			c.must("SendMessage", sendMessageRequest{queue, outgoingMessage{Body: body, GroupID: &group, DeduplicationID: new("same")}}, nil)
		}
		send(q, "first", "g")
		c.must("DeleteMessage", deleteMessageRequest{q, wantReceive(c, upToTen(q), "first")[0].ReceiptHandle}, nil)
		pass(298)
		send(q, "duplicate", "h")
		wantReceive(c, upToTen(q))
		pass(3)
		send(q, "later", "g")
		wantReceive(c, upToTen(q), "later")

		for i, group := range []string{"g", "h", "g"} {
			send(byGroup, fmt.Sprint(group, i), group)
		}
		wantReceive(c, upToTen(byGroup), "g0", "h1")
	})
}

func TestFIFOMessageWithoutDelayHasThatOfItsQueue(t *testing.T) {
	inFakeTime(t, func(t *testing.T, c *testClient) {
		q := c.createQueue("q.fifo", textMap{"DelaySeconds": "5", "ContentBasedDeduplication": "true"})
		c.must("SendMessage", sendMessageRequest{q, outgoingMessage{Body: "abc", GroupID: new("g"), DelaySeconds: new(0)}}, nil)
		wantReceive(c, upToTen(q))
		pass(5)
		const sha256OfBody = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"
		if m := wantReceive(c, upToTen(q), "abc")[0]; m.SystemAttributes["MessageDeduplicationId"] != sha256OfBody {
			t.Errorf("the system attributes are %v", m.SystemAttributes)
		}
	})
}

func TestReturnedFIFOGroupWaitsBehindOtherGroups(t *testing.T) {
	inFakeTime(t, func(t *testing.T, c *testClient) {
		q := c.createQueue("q.fifo", nil)
		enqueue(c, q, "a1", "a2", "b1")
		first := wantReceive(c, receiveRequest{QueueURL: q, Messages: new(2)}, "a1", "a2")[0]
		c.must("ChangeMessageVisibility", changeVisibilityRequest{q, first.ReceiptHandle, new(0)}, nil)
		wantReceive(c, upToTen(q), "b1", "a1")

		q = c.createQueue("timeout.fifo", nil)
		enqueue(c, q, "a1", "b1", "b2", "c1", "a2")
		wantReceive(c, receiveRequest{QueueURL: q, Messages: new(3), VisibilityTimeout: new(0)}, "a1", "a2", "b1")
		wantReceive(c, upToTen(q), "c1", "a1", "a2", "b1", "b2")
	})
}

func TestRedriveUnblocksAFIFOGroup(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, c *testClient) {
		dead := c.createQueue("dead.fifo", nil)
		q := c.createQueue("q.fifo", textMap{"VisibilityTimeout": "0", "RedrivePolicy": `{"maxReceiveCount":1,"deadLetterTargetArn":"` + c.arn("dead.fifo") + `"}`})
		enqueue(c, q, "a1", "a2")
		first := wantReceive(c, receiveRequest{QueueURL: q}, "a1")[0]
		wantReceive(c, receiveRequest{QueueURL: q}, "a2")
		m := wantReceive(c, upToTen(dead), "a1")[0]
		if got := []string{m.MessageID, m.SystemAttributes["MessageGroupId"]}; !slices.Equal(got, []string{first.MessageID, "a"}) {
			t.Errorf("the dead letter is %+v", m)
		}
	})
}
