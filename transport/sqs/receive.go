package sqs

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/transport/sqs/message"
)

// receiveActions lists the actions that receive and delete messages.
func receiveActions() []action {
	return []action{
		sqsAction("ReceiveMessage", (*call).receiveMessage),
		sqsAction("DeleteMessage", (*call).deleteMessage),
		sqsAction("DeleteMessageBatch", (*call).deleteMessageBatch),
		sqsAction("ChangeMessageVisibility", (*call).changeVisibility),
		sqsAction("ChangeMessageVisibilityBatch", (*call).changeVisibilityBatch),
	}
}

const (
	leaseSecondsMax = broker.VisibilitySecondsMax
	pollSecondsMax  = broker.WaitSecondsMax
)

type receiveRequest struct {
	QueueURL          string  `json:"QueueUrl"`
	Messages          *int    `json:"MaxNumberOfMessages"`
	VisibilityTimeout *int    `json:"VisibilityTimeout"`
	WaitTimeSeconds   *int    `json:"WaitTimeSeconds"`
	AttemptID         *string `json:"ReceiveRequestAttemptId"`

	AttributeNames       []string `json:"MessageAttributeNames" query:"MessageAttributeName"`
	SystemAttributeNames []string `json:"MessageSystemAttributeNames" query:"MessageSystemAttributeName"`
	// LegacyNames is the older parameter for SystemAttributeNames.
	LegacyNames []string `json:"AttributeNames" query:"AttributeName"`
}

type receiveResult struct {
	Messages []receivedMessage `json:"Messages,omitempty" query:"Message"`
}

type receivedMessage struct {
	MessageID        string                       `json:"MessageId"`
	ReceiptHandle    string                       `json:"ReceiptHandle"`
	BodyMD5          string                       `json:"MD5OfBody"`
	Body             string                       `json:"Body"`
	SystemAttributes map[string]string            `json:"Attributes,omitempty" query:"Attribute"`
	AttributesMD5    string                       `json:"MD5OfMessageAttributes,omitempty"`
	Attributes       map[string]message.Attribute `json:"MessageAttributes,omitempty" query:"MessageAttribute"`
}

func (c *call) receiveMessage(in *receiveRequest) (*receiveResult, error) {
	spec, fifo, err := c.receiveSpec(in)
	if err != nil {
		return nil, err
	}
	var received broker.Received
	receive := func(ctx context.Context) { received, err = c.node.Receive(ctx, c.who, spec) }
	if spec.Wait == 0 {
		receive(c.ctx)
	} else if refused := c.longPoll(spec.Wait, receive); refused != nil {
		return nil, refused
	}
	if err != nil {
		return nil, err
	}
	c.finish = received.Close
	out := &receiveResult{Messages: make([]receivedMessage, len(received.Messages))}
	systemNames := slices.Concat(in.SystemAttributeNames, in.LegacyNames)
	hasCheckpoints := c.node.FeatureLevel() >= feature.Checkpoints
	for i := range received.Messages {
		e := &received.Messages[i]
		m := message.FromContent(e.Properties, e.Body, &e.Lease)
		if hasCheckpoints || e.Checkpoint.Value != "" {
			setCheckpoint(&m, e.Checkpoint)
		}
		attributes := message.Select(m.Attributes, in.AttributeNames)
		out.Messages[i] = receivedMessage{
			MessageID: m.ID, ReceiptHandle: formatReceipt(e.Lease.Handle), BodyMD5: message.MD5OfBody(m.Body), Body: m.Body,
			SystemAttributes: c.systemAttributes(&m, e, fifo, systemNames),
			AttributesMD5:    message.MD5OfAttributes(attributes), Attributes: attributes,
		}
	}
	received.Messages = nil // A slow client need not keep both copies in memory.
	return out, nil
}

// receiveSpec validates a request, and completes it with the attributes of its queue.
func (c *call) receiveSpec(in *receiveRequest) (spec broker.ReceiveSpec, fifo bool, err error) {
	if spec.Queue, err = c.queueName(in.QueueURL); err != nil {
		return spec, false, err
	}
	if err := in.check(); err != nil {
		return spec, false, err
	}
	// The barrier is skipped for a queue that this node knows, because it would cost every receive
	// a round trip. A default that was changed on another node a moment ago may thus not apply yet.
	var queue fsm.AttributesView
	var exists bool
	look := func(s *fsm.State) { queue, exists = s.QueueAttributes(c.who.VHost, spec.Queue) }
	if c.node.View(look); !exists {
		if err := c.read(look); err != nil {
			return spec, false, err
		}
	}
	if !exists {
		return spec, false, errNoQueue()
	}
	visibilitySeconds, waitSeconds := broker.ReceiveDefaults(queue.Attributes)
	spec.Messages, spec.AccessKey, spec.Stop = uint8(*cmp.Or(in.Messages, new(1))), c.accessKey, c.stopping()
	spec.VisibilityMillis = uint32(*cmp.Or(in.VisibilityTimeout, &visibilitySeconds)) * 1000
	spec.Wait = time.Duration(*cmp.Or(in.WaitTimeSeconds, &waitSeconds)) * time.Second
	spec.Host, spec.Agent = c.host(), c.agent()
	fifo = queue.Attributes[fsm.AttributeFIFOQueue] == "true"
	if !fifo || in.AttemptID == nil { // A standard queue ignores the ID.
		return spec, fifo, nil
	}
	spec.AttemptID = *in.AttemptID
	if !message.IsToken(spec.AttemptID) {
		const rule = "ReceiveRequestAttemptId can only include alphanumeric and punctuation characters. 1 to 128 in length."
		return spec, fifo, errInvalidValue("ReceiveRequestAttemptId", spec.AttemptID, rule)
	}
	return spec, fifo, nil
}

func (in *receiveRequest) check() error {
	switch {
	case in.Messages != nil && (*in.Messages < 1 || *in.Messages > command.LeaseBatchMax):
		return errInvalidValue("MaxNumberOfMessages", *in.Messages, "Must be between 1 and 10, if provided.")
	case in.WaitTimeSeconds != nil && (*in.WaitTimeSeconds < 0 || *in.WaitTimeSeconds > pollSecondsMax):
		return errInvalidValue("WaitTimeSeconds", *in.WaitTimeSeconds, "Must be >= 0 and <= 20, if provided.")
	}
	return checkVisibilityTimeout(in.VisibilityTimeout)
}

func checkVisibilityTimeout(seconds *int) error {
	if seconds != nil && (*seconds < 0 || *seconds > leaseSecondsMax) {
		return errInvalidValue("VisibilityTimeout", *seconds, "Must be >= 0 and <= 43200, if provided.")
	}
	return nil
}

// systemAttributes returns those of a message's system attributes that names asks for. It ignores
// other names, because the older parameter is declared with the names of queue attributes.
func (c *call) systemAttributes(m *message.Message, e *fsm.Effect, fifo bool, names []string) map[string]string {
	if len(names) == 0 {
		return nil
	}
	attributes, all := make(map[string]string), slices.Contains(names, "All")
	add := func(name, value string) {
		if value != "" && (all || slices.Contains(names, name)) {
			attributes[name] = value
		}
	}
	add("SenderId", cmp.Or(m.SenderID, accountID))
	add("SentTimestamp", strconv.FormatInt(m.SentMillis, 10))
	add("ApproximateReceiveCount", strconv.FormatUint(uint64(e.Lease.Receives), 10))
	// The two times come from different clocks, but clients subtract one from the other.
	add("ApproximateFirstReceiveTimestamp", strconv.FormatInt(max(e.Lease.FirstReceiveMillis, m.SentMillis), 10))
	// "All" does not include these two, because some clients know only the names that AWS has.
	if e.Attempt.Number > 0 && slices.Contains(names, "x-job-attempt") {
		add("x-job-attempt", strconv.FormatUint(uint64(e.Attempt.Number), 10))
	}
	if e.Attempt.Limited && slices.Contains(names, "x-job-retries-left") {
		add("x-job-retries-left", strconv.FormatUint(uint64(e.Attempt.RetriesLeft), 10))
	}
	add(traceAttribute, m.TraceHeader)
	// A FIFO topic does not pass its group on to a standard queue.
	if fromFIFOTopic := m.Copy && m.DeduplicationID != ""; fifo || !fromFIFOTopic {
		add("MessageGroupId", m.GroupID)
	}
	if e.Queue != "" {
		add("DeadLetterQueueSourceArn", c.queueARN(e.Queue))
	}
	if fifo {
		add("MessageDeduplicationId", deduplicationIDOf(m, e))
		add("SequenceNumber", fsm.SequenceOfMessage(e.Lease.Origin))
	}
	return attributes
}

// deduplicationIDOf returns the deduplication ID of a message in a FIFO queue. As on AWS, a dead
// letter has its MessageId instead of the original one. A worker that sent it back with the
// original within five minutes would get a success for a message that is dropped as a duplicate.
func deduplicationIDOf(m *message.Message, e *fsm.Effect) string {
	if e.Queue != "" {
		return m.ID
	}
	return m.DeduplicationID
}
