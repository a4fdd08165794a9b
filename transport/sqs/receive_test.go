package sqs

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/testing/faketime"
	"github.com/triagemq/triagemq/transport/sqs/message"
)

// inFakeTime is like inBothProtocols, in simulated time.
func inFakeTime(t *testing.T, test func(t *testing.T, c *testClient)) {
	for name, p := range map[string]protocol{"JSON": protocolJSON, "Query": protocolQuery} {
		t.Run(name, func(t *testing.T) { faketime.Test(t, func(t *testing.T) { test(t, startServer(t, p)) }) })
	}
}

// enqueue sends messages. In a FIFO queue, the first letter of a body is its group.
func enqueue(c *testClient, queue string, bodies ...string) {
	c.t.Helper()
	for _, body := range bodies {
		m := outgoingMessage{Body: body}
		if strings.HasSuffix(queue, ".fifo") {
			m.GroupID, m.DeduplicationID = new(body[:1]), new(body)
		}
		c.must("SendMessage", sendMessageRequest{queue, m}, nil)
	}
}

// wantReceive runs a receive that must return the given bodies.
func wantReceive(c *testClient, request receiveRequest, want ...string) []receivedMessage {
	c.t.Helper()
	var result receiveResult
	c.must("ReceiveMessage", request, &result)
	var got []string
	for _, m := range result.Messages {
		got = append(got, m.Body)
	}
	if !slices.Equal(got, want) {
		c.t.Fatalf("received %.50q, want %.50q", got, want)
	}
	return result.Messages
}

func upToTen(queue string) receiveRequest {
	return receiveRequest{QueueURL: queue, Messages: new(10), SystemAttributeNames: []string{"All"}}
}

// pass lets some seconds go by, and the timers that end with them.
func pass(seconds int) {
	//test:faketime Only tests that use inFakeTime call it.
	time.Sleep(time.Duration(seconds)*time.Second + 50*time.Millisecond)
	synctest.Wait()
}

func TestReceiveLeasesForTheVisibilityTimeout(t *testing.T) {
	inFakeTime(t, func(t *testing.T, c *testClient) {
		queueForSends(c, "default")
		queueForSends(c, "q", "VisibilityTimeout", "5")
		enqueue(c, "default", "a", "b")
		wantReceive(c, receiveRequest{QueueURL: c.url("default")}, "a")
		wantReceive(c, receiveRequest{QueueURL: "default", VisibilityTimeout: new(0)}, "b")
		wantReceive(c, receiveRequest{QueueURL: "default", VisibilityTimeout: new(100)}, "b")
		pass(29)
		wantReceive(c, upToTen("default"))
		pass(1)
		wantReceive(c, upToTen("default"), "a")

		enqueue(c, "q", "m")
		first := wantReceive(c, upToTen("q"), "m")[0]
		pass(5)
		second := wantReceive(c, upToTen("q"), "m")[0]
		const count, firstTime = "ApproximateReceiveCount", "ApproximateFirstReceiveTimestamp"
		if first.MessageID != second.MessageID || first.ReceiptHandle == second.ReceiptHandle || second.SystemAttributes[count] != "2" ||
			first.SystemAttributes[firstTime] != second.SystemAttributes[firstTime] {
			t.Errorf("a message was received as %+v and then as %+v, want only a new handle and count", first, second)
		}
	})
}

func TestReceiveRefusesInvalidRequests(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, c *testClient) {
		queueForSends(c, "q")
		for text, request := range map[string]receiveRequest{
			"0 for parameter MaxNumberOfMessages":  {Messages: new(0)},
			"11 for parameter MaxNumberOfMessages": {Messages: new(11)},
			"-1 for parameter WaitTimeSeconds":     {WaitTimeSeconds: new(-1)},
			"21 for parameter WaitTimeSeconds":     {WaitTimeSeconds: new(21)},
			"-1 for parameter VisibilityTimeout":   {VisibilityTimeout: new(-1)},
			"43201 for parameter Visibility":       {VisibilityTimeout: new(43201)},
		} {
			request.QueueURL = "q"
			c.mustFail("ReceiveMessage", request, codeInvalidParameterValue, text)
		}
		c.addQueue("q.fifo")
		invalidID := new(strings.Repeat("x", 300))
		c.mustFail("ReceiveMessage", receiveRequest{QueueURL: "q.fifo", AttemptID: invalidID}, codeInvalidParameterValue, "ReceiveRequestAttemptId")
		wantReceive(c, receiveRequest{QueueURL: "q", AttemptID: invalidID})
		c.mustFail("ReceiveMessage", receiveRequest{QueueURL: "missing", WaitTimeSeconds: new(20)}, codeQueueDoesNotExist, "")

		enqueue(c, "q", "m")
		handle := wantReceive(c, upToTen("q"), "m")[0].ReceiptHandle
		c.check(c.node.PutPermission(c.ctx, fsm.PermissionView{VHost: "/", User: "guest", Configure: ".*", Write: ".*"}))
		c.mustFail("ReceiveMessage", upToTen("q"), codeAccessDenied, "")
		c.mustFail("DeleteMessage", deleteMessageRequest{"q", handle}, codeAccessDenied, "")
		c.mustFail("ChangeMessageVisibility", changeVisibilityRequest{"q", handle, new(0)}, codeAccessDenied, "")
	})
}

func TestEmptyReceiveIsAnEmptyObject(t *testing.T) {
	c := startServer(t, protocolJSON)
	queueForSends(c, "q")
	if _, body := c.send(c.newRequest("ReceiveMessage", upToTen("q"))); strings.TrimSpace(body) != "{}" {
		t.Errorf("the response is %s, want {}", body)
	}
}

func TestLongPollWaits(t *testing.T) {
	inFakeTime(t, func(t *testing.T, c *testClient) {
		queueForSends(c, "q", "ReceiveMessageWaitTimeSeconds", "15")
		for want, seconds := range map[time.Duration]*int{15 * time.Second: nil, 20 * time.Second: new(20), 0: new(0)} {
			start := time.Now()
			if wantReceive(c, receiveRequest{QueueURL: "q", WaitTimeSeconds: seconds}); time.Since(start) != want {
				t.Errorf("an empty poll took %v, want %v", time.Since(start), want)
			}
		}
		c.must("SendMessage", sendMessageRequest{"q", outgoingMessage{Body: "late", DelaySeconds: new(12)}}, nil)
		start := time.Now()
		if wantReceive(c, upToTen("q"), "late"); time.Since(start).Round(time.Second) != 12*time.Second {
			t.Errorf("a poll for ten messages returned after %v, want it to return with the first", time.Since(start))
		}

		// The poll of a client that has disconnected takes nothing.
		ctx, disconnect := context.WithCancel(t.Context())
		go c.withContext(ctx).do("ReceiveMessage", upToTen("q"), nil)
		synctest.Wait()
		disconnect()
		synctest.Wait()
		enqueue(c, "q", "m")
		if m := wantReceive(c, upToTen("q"), "m")[0]; m.SystemAttributes["ApproximateReceiveCount"] != "1" {
			t.Errorf("got %+v, want its first receive", m)
		}
	})
}

func TestReceiveSelectsAttributes(t *testing.T) {
	inFakeTime(t, func(t *testing.T, c *testClient) {
		queueForSends(c, "q", "VisibilityTimeout", "0")
		text := func(value string) message.Attribute { return message.Attribute{DataType: "String", StringValue: value} }
		var sent sendMessageResult
		const body = "a\r\n<b> & \"c\" \U0001F600"
		c.must("SendMessage", sendMessageRequest{"q", outgoingMessage{
			Body: body, SystemAttributes: map[string]message.Attribute{traceAttribute: text("Root=1")},
			Attributes: map[string]message.Attribute{"MyAttribute": text("foobar"), "a.b": text("v"), "a.c": {DataType: "Binary", BinaryValue: []byte{0, 255}}},
		}}, &sent)
		for names, want := range map[string]string{
			"": "", "other": "", "All": "MyAttribute a.b a.c", ".*": "MyAttribute a.b a.c", "a.*": "a.b a.c", "MyAttribute other": "MyAttribute",
		} {
			m := wantReceive(c, receiveRequest{QueueURL: "q", AttributeNames: strings.Fields(names)}, body)[0]
			if got := strings.Join(slices.Sorted(maps.Keys(m.Attributes)), " "); got != want || len(m.SystemAttributes) > 0 {
				t.Errorf("the names %q selected %q and %v, want only %q", names, got, m.SystemAttributes, want)
			}
			wantMD5, known := map[string]string{"": "", "MyAttribute": "adb59cd4678ea5a855436b949cd07ab6", "MyAttribute a.b a.c": sent.AttributesMD5}[want]
			if m.MessageID != sent.MessageID || m.BodyMD5 != sent.BodyMD5 || known && m.AttributesMD5 != wantMD5 {
				t.Errorf("with the names %q, received %+v after sending %+v", names, m, sent)
			}
		}

		m := wantReceive(c, receiveRequest{QueueURL: "q", LegacyNames: []string{"SenderId", "QueueArn"}, SystemAttributeNames: []string{traceAttribute}}, body)[0]
		if want := (map[string]string{"SenderId": "guest", traceAttribute: "Root=1"}); !maps.Equal(m.SystemAttributes, want) {
			t.Errorf("the system attributes are %v, want %v", m.SystemAttributes, want)
		}
		m = wantReceive(c, receiveRequest{QueueURL: "q", LegacyNames: []string{"All"}}, body)[0]
		now := strconv.FormatInt(time.Now().UnixMilli(), 10)
		want := map[string]string{"SenderId": "guest", traceAttribute: "Root=1", "ApproximateReceiveCount": "8", "SentTimestamp": now, "ApproximateFirstReceiveTimestamp": now}
		if !maps.Equal(m.SystemAttributes, want) {
			t.Errorf("all system attributes are %v, want %v", m.SystemAttributes, want)
		}
	})
}

func TestHandlesOfAStandardQueue(t *testing.T) {
	inFakeTime(t, func(t *testing.T, c *testClient) {
		queueForSends(c, "q", "VisibilityTimeout", "10", "MessageRetentionPeriod", "600")
		take := func() string { return wantReceive(c, upToTen("q"), "m")[0].ReceiptHandle }
		change := func(handle string, seconds int) {
			c.must("ChangeMessageVisibility", changeVisibilityRequest{"q", handle, &seconds}, nil)
		}
		enqueue(c, "q", "m")

		// A change counts from now, and applies to this receive alone.
		handle := take()
		pass(8)
		change(handle, 20)
		pass(19)
		wantReceive(c, upToTen("q"))
		pass(1)
		handle = take()
		pass(10)
		wantQueued(c, "q", 1, 0)

		// A handle still works after its timeout, and after the message has been received again.
		change(handle, 100)
		wantReceive(c, upToTen("q"))
		change(handle, 0)
		latest := take()
		change(handle, 20)
		pass(10)
		wantReceive(c, upToTen("q"))
		c.must("DeleteMessage", deleteMessageRequest{"q", handle}, nil)
		pass(20)
		wantQueued(c, "q", 0, 0)

		c.must("DeleteMessage", deleteMessageRequest{"q", latest}, nil)
		c.mustFail("ChangeMessageVisibility", changeVisibilityRequest{"q", latest, new(5)}, codeInvalidParameterValue,
			"Message does not exist or is not available for visibility timeout change.")
		var batch changeVisibilityBatchResult
		c.must("ChangeMessageVisibilityBatch", changeVisibilityBatchRequest{"q", []changeVisibilityEntry{{"1", latest, new(5)}}}, &batch)
		if len(batch.Failed) != 1 || batch.Failed[0].Code != string(codeReceiptHandleIsInvalid) {
			t.Errorf("a batch that changes a deleted message returned %+v, want the failure ReceiptHandleIsInvalid", batch)
		}

		enqueue(c, "q", "m")
		handle = take()
		pass(1)
		c.mustFail("ChangeMessageVisibility", changeVisibilityRequest{"q", handle, new(43200)}, codeInvalidParameterValue, "beyond the limit")
		pass(700)
		wantQueued(c, "q", 0, 0)
		c.must("DeleteMessage", deleteMessageRequest{"q", handle}, nil)
	})
}

func TestInvalidHandles(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, c *testClient) {
		queueForSends(c, "q")
		queueForSends(c, "other")
		enqueue(c, "q", "m")
		handle := wantReceive(c, upToTen("q"), "m")[0].ReceiptHandle
		damaged := handle[:20] + map[bool]string{true: "B", false: "A"}[handle[20] == 'A'] + handle[21:]
		for _, garbage := range []string{"garbage", damaged, handle[1:], handle[4:] + "\n\n\n\n"} {
			c.mustFail("DeleteMessage", deleteMessageRequest{"q", garbage}, codeReceiptHandleIsInvalid, "not a valid receipt handle")
			c.mustFail("ChangeMessageVisibility", changeVisibilityRequest{"q", garbage, new(0)}, codeReceiptHandleIsInvalid, "")
		}
		c.mustFail("DeleteMessage", deleteMessageRequest{"other", handle}, codeReceiptHandleIsInvalid, "not valid for this queue")
		c.mustFail("DeleteMessage", deleteMessageRequest{"missing", handle}, codeQueueDoesNotExist, "")
		c.mustFail("DeleteMessage", deleteMessageRequest{"q", ""}, codeMissingParameter, "ReceiptHandle")
		c.mustFail("ChangeMessageVisibility", changeVisibilityRequest{"q", handle, nil}, codeMissingParameter, "VisibilityTimeout")
		c.mustFail("ChangeMessageVisibility", changeVisibilityRequest{"q", handle, new(-1)}, codeInvalidParameterValue, "VisibilityTimeout")
	})
}

func TestBatchesOfHandles(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, c *testClient) {
		queueForSends(c, "q", "VisibilityTimeout", "3600")
		enqueue(c, "q", "a", "b", "c")
		m := wantReceive(c, upToTen("q"), "a", "b", "c")
		describe := func(successful []entryID, failed []batchFailure) (text string) {
			for _, f := range failed {
				text += fmt.Sprint(" ", f.ID, ":", f.Code, ":", f.SenderFault)
			}
			return fmt.Sprint(successful) + text
		}
		var deleted deleteMessageBatchResult
		c.must("DeleteMessageBatch", deleteMessageBatchRequest{"q", []deleteEntry{{"1", "garbage"}, {"2", m[0].ReceiptHandle}, {"3", m[0].ReceiptHandle}}}, &deleted)
		if got, want := describe(deleted.Successful, deleted.Failed), "[{2} {3}] 1:ReceiptHandleIsInvalid:true"; got != want {
			t.Errorf("DeleteMessageBatch returned %s, want %s", got, want)
		}
		var changed changeVisibilityBatchResult
		c.must("ChangeMessageVisibilityBatch", changeVisibilityBatchRequest{"q", []changeVisibilityEntry{
			{"1", m[1].ReceiptHandle, new(43201)}, {"2", m[0].ReceiptHandle, new(0)}, {"3", m[2].ReceiptHandle, new(0)},
		}}, &changed)
		if got, want := describe(changed.Successful, changed.Failed), "[{3}] 1:InvalidParameterValue:true 2:ReceiptHandleIsInvalid:true"; got != want {
			t.Errorf("ChangeMessageVisibilityBatch returned %s, want %s", got, want)
		}
		wantReceive(c, upToTen("q"), "c")

		c.mustFail("DeleteMessageBatch", deleteMessageBatchRequest{"missing", []deleteEntry{{"1", "garbage"}}}, codeQueueDoesNotExist, "")
		c.mustFail("DeleteMessageBatch", deleteMessageBatchRequest{"q", nil}, codeEmptyBatchRequest, "DeleteMessageBatchRequestEntry")
		c.mustFail("DeleteMessageBatch", deleteMessageBatchRequest{"q", slices.Repeat([]deleteEntry{{"1", "h"}}, 11)}, codeTooManyEntriesInBatchRequest, "")
		c.mustFail("ChangeMessageVisibilityBatch", changeVisibilityBatchRequest{"q", []changeVisibilityEntry{{"1", "h", nil}, {"1", "h", nil}}}, codeBatchEntryIDsNotDistinct, "")
	})
}

func TestReceiveFromAFIFOQueue(t *testing.T) {
	inFakeTime(t, func(t *testing.T, c *testClient) {
		const q = "q.fifo"
		queueForSends(c, q, "FifoQueue", "true", "MessageGroups", "true", "VisibilityTimeout", "10")
		remove := func(messages ...receivedMessage) {
			for _, m := range messages {
				c.must("DeleteMessage", deleteMessageRequest{q, m.ReceiptHandle}, nil)
			}
		}
		var sent sendMessageResult
		c.must("SendMessage", sendMessageRequest{q, outgoingMessage{Body: "a1", GroupID: new("a"), DeduplicationID: new("first")}}, &sent)
		enqueue(c, q, "b1", "a2", "a3")

		// A receive fills up from one group first, and a repeated attempt gets the same handles.
		attempt := upToTen(q)
		attempt.AttemptID = new("attempt")
		m := wantReceive(c, attempt, "a1", "a2", "a3", "b1")
		if a := m[0].SystemAttributes; a["MessageGroupId"] != "a" || a["MessageDeduplicationId"] != "first" || a["SequenceNumber"] != sent.SequenceNumber {
			t.Errorf("the system attributes are %v after sending %+v", a, sent)
		}
		if again := wantReceive(c, attempt, "a1", "a2", "a3", "b1"); again[3].ReceiptHandle != m[3].ReceiptHandle {
			t.Error("a repeated attempt returned new handles")
		}

		// A group waits for all of its received messages, but one that is visible comes again.
		enqueue(c, q, "a4")
		remove(m[0], m[3])
		wantReceive(c, upToTen(q))
		c.must("ChangeMessageVisibility", changeVisibilityRequest{q, m[1].ReceiptHandle, new(0)}, nil)
		remove(wantReceive(c, receiveRequest{QueueURL: q}, "a2")...)
		wantReceive(c, upToTen(q))

		pass(10)
		c.mustFail("DeleteMessage", deleteMessageRequest{q, m[2].ReceiptHandle}, codeInvalidParameterValue, "The receipt handle has expired.")
		wantReceive(c, upToTen(q), "a3", "a4")
	})
}

func TestReceiveFromADeadLetterQueue(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, c *testClient) {
		queueForSends(c, "dead")
		queueForSends(c, "q", "VisibilityTimeout", "0", fsm.AttributeDeadLetterQueue, "dead", fsm.AttributeMaxReceives, "2")
		attributes := map[string]message.Attribute{"a": {DataType: "Number", StringValue: "1"}}
		var sent sendMessageResult
		c.must("SendMessage", sendMessageRequest{"q", outgoingMessage{Body: "m", Attributes: attributes}}, &sent)
		wantReceive(c, upToTen("q"), "m")
		wantReceive(c, upToTen("q"), "m")
		wantReceive(c, upToTen("q"))
		request := upToTen("dead")
		request.AttributeNames = []string{"All"}
		m := wantReceive(c, request, "m")[0]
		if a := m.SystemAttributes; m.MessageID != sent.MessageID || m.AttributesMD5 != sent.AttributesMD5 ||
			a["ApproximateReceiveCount"] != "3" || a["DeadLetterQueueSourceArn"] != c.arn("q") {
			t.Errorf("the dead letter is %+v after sending %+v", m, sent)
		}
	})
}

// TestRepliesGiveTheirMemoryBack receives more than the node's limit for all replies.
func TestRepliesGiveTheirMemoryBack(t *testing.T) {
	c := startServer(t, protocolJSON)
	queueForSends(c, "q", "VisibilityTimeout", "0")
	enqueue(c, "q", strings.Repeat("x", message.BytesMax))
	for range 33 {
		c.must("ReceiveMessage", upToTen("q"), nil)
	}
}
