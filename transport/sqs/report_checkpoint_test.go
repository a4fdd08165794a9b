package sqs

import (
	"reflect"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/transport/sqs/message"
)

func checkpointReport(receipt, value string) sendMessageRequest {
	return reportWith("half", "QueueUrl", "q", "ReceiptHandle", receipt, "x-job-running", "true", content.HeaderCheckpoint, value)
}

func receiveWithAttributes(c *testClient) receivedMessage {
	in := upToTen("q")
	in.AttributeNames = []string{"All"}
	return wantReceive(c, in, "job")[0]
}

func giveUp(c *testClient, receipt, text string) {
	c.must("SendMessage", reportWith(text, "QueueUrl", "q", "ReceiptHandle", receipt, "x-retry-after", "0"), nil)
}

func TestLaterReceivesHaveTheCheckpoint(t *testing.T) {
	inBothProtocols(t, func(t *testing.T, c *testClient) {
		receipt := leaseJob(c).ReceiptHandle
		for _, value := range []message.Attribute{
			{DataType: "String", StringValue: strings.Repeat("x", 4096)},
			{DataType: "Binary", BinaryValue: []byte("step 2")},
			{DataType: "String"},
		} {
			report := checkpointReport(receipt, "")
			report.Attributes[content.HeaderCheckpoint] = value
			var sent sendMessageResult
			c.must("SendMessage", report, &sent)
			if sent.AttributesMD5 != message.MD5OfAttributes(report.Attributes) {
				t.Error("the result's checksum does not cover the checkpoint")
			}
			giveUp(c, receipt, "")
			m := receiveWithAttributes(c)
			got, found := m.Attributes[content.HeaderCheckpoint]
			if isEmpty := value.StringValue == "" && value.BinaryValue == nil; found == isEmpty || found && !reflect.DeepEqual(got, value) {
				t.Errorf("the message has the checkpoint %.20v, want %.20v", got, value)
			}
			c.mustFail("SendMessage", report, codeReceiptHandleIsInvalid, "last receive")
			receipt = m.ReceiptHandle
		}
	})
}

func TestInvalidCheckpointsAreRefused(t *testing.T) {
	c := startServer(t, protocolJSON)
	receipt := leaseJob(c).ReceiptHandle
	twice := checkpointReport(receipt, "a")
	twice.Attributes["X-Job-Checkpoint"] = twice.Attributes[content.HeaderCheckpoint]
	for reason, report := range map[string]sendMessageRequest{
		"has 4097 bytes":            checkpointReport(receipt, strings.Repeat("x", 4097)),
		"only one value":            twice,
		"only in a progress report": reportWith("a", "QueueUrl", "q", "ReceiptHandle", receipt, content.HeaderCheckpoint, "a"),
		"not by an ID":              reportWith("a", "QueueUrl", "q", "JobId", "a", "x-job-running", "1", content.HeaderCheckpoint, "a"),
	} {
		c.mustFail("SendMessage", report, codeInvalidParameterValue, reason)
	}
}

func TestSenderCannotSetACheckpoint(t *testing.T) {
	c := startServer(t, protocolJSON)
	queueForSends(c, "q")
	c.must("SendMessage", sendMessageRequest{"q", reportWith("job", content.HeaderCheckpoint, "of the parent").outgoingMessage}, nil)
	if got := receiveWithAttributes(c).Attributes; len(got) > 0 {
		t.Errorf("a new job has the attributes %v, want none", got)
	}
}

func TestStringCheckpointThatXMLCannotHoldIsBinary(t *testing.T) {
	var m message.Message
	setCheckpoint(&m, fsm.JobCheckpoint{Value: "a\x00"})
	if got := m.Attributes[content.HeaderCheckpoint]; got.DataType != "Binary" || string(got.BinaryValue) != "a\x00" {
		t.Errorf("the attribute is %+v, want the same bytes as Binary", got)
	}
}

func lastErrorOfJob(c *testClient) (text string) {
	c.node.View(func(s *fsm.State) {
		s.WalkMessages(fsm.ObjectName{VHost: "/", Name: "q"}, fsm.MessagePosition{}, 1, func(m *fsm.MessageView) bool {
			text = m.LastError()
			return false
		})
	})
	return text
}

func TestLongErrorIsKept(t *testing.T) {
	c := startServer(t, protocolJSON)
	text := strings.Repeat("a\n", 8192)
	giveUp(c, leaseJob(c).ReceiptHandle, text)
	if got := lastErrorOfJob(c); got != text {
		t.Errorf("the job's error has %d bytes, want %d", len(got), len(text))
	}
}

func TestLongReportsAndCheckpointsDuringAnUpgrade(t *testing.T) {
	c, _ := startBesideNodeOfLevel(t, feature.Level6)
	receipt := leaseJob(c).ReceiptHandle
	c.mustFail("SendMessage", checkpointReport(receipt, "a"), codeInvalidParameterValue, "is refused until all nodes")
	giveUp(c, receipt, strings.Repeat("a\n", 10_000)) // It is cut to fit the older command.
}
