package http

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// Topics gives the management API access to SNS, which another front end implements.
type Topics interface {
	// ARN returns an ARN with which clients can name a topic.
	ARN(topic string) string
	// Publish does the same as the SNS action of that name. Its errors are those of
	// broker.Node.Send.
	Publish(ctx context.Context, who broker.Principal, topic string, m TopicMessage) (TopicResult, error)
}

// TopicMessage is a message for an SNS topic.
type TopicMessage struct {
	Message, Subject         string
	Attributes               map[string]TopicAttribute
	GroupID, DeduplicationID string
}

// TopicAttribute is a message attribute. The value of a binary type is in base64.
type TopicAttribute struct{ Type, Value string }

// TopicResult is the result of a publish to an SNS topic.
type TopicResult struct {
	MessageID      string
	SequenceNumber string   // only for a FIFO topic
	Queues         []string // the subscribers whose filter policies match
	Duplicate      bool     // a FIFO topic has dropped the message
}

// topicARN returns the ARN of an exchange that is an SNS topic, and otherwise "".
func (r *request) topicARN(x *fsm.ExchangeView) string {
	topics := r.server.cfg.Topics
	if x.Type != fsm.SNSExchangeType || topics == nil {
		return ""
	}
	return topics.ARN(x.Name)
}

// topicMessageCopies is how often a publish may copy its message: twice for the subscribers, and
// both of those again for the log.
const topicMessageCopies = 4

// publishToTopic publishes one message to an SNS topic, and responds once it has been confirmed.
func publishToTopic(r *request) (response, error) {
	x, err := r.findExchange()
	if err != nil {
		return response{}, err
	}
	topics := r.server.cfg.Topics
	switch {
	case x.Type != fsm.SNSExchangeType:
		return response{}, badRequest("exchange '" + x.Name + "' is not an SNS topic; use the path publish instead")
	case topics == nil:
		return response{}, unavailable("this node cannot publish to SNS topics")
	}
	m, err := parseTopicMessage(r.fields)
	if err != nil {
		return response{}, err
	}
	if err := r.exchange.Memory.Acquire(r.ctx(), topicMessageCopies*len(m.Message)); err != nil {
		return response{}, err
	}
	ctx, cancel := r.changeContext()
	defer cancel()
	result, err := topics.Publish(ctx, r.principal(x.VHost), x.Name, m)
	switch {
	case errors.Is(err, broker.ErrBlocked):
		return response{}, unavailable(err.Error())
	case err != nil:
		return response{}, err
	}
	return ok(objectOf(schema.SNSResult{
		MessageID: result.MessageID, SequenceNumber: result.SequenceNumber, Queues: orEmpty(result.Queues),
		Duplicate: result.Duplicate,
	}))
}

func parseTopicMessage(body fields) (m TopicMessage, err error) {
	texts := map[string]*string{
		"message": &m.Message, "subject": &m.Subject, "group_id": &m.GroupID, "deduplication_id": &m.DeduplicationID,
	}
	if err := readTexts(body, texts, "attributes"); err != nil {
		return m, err
	}
	if err := body.require("message"); err != nil {
		return m, err
	}
	attributes, err := body.object("attributes")
	if err != nil {
		return m, err
	}
	m.Attributes = make(map[string]TopicAttribute, len(attributes))
	for _, name := range slices.Sorted(maps.Keys(attributes)) {
		given, isObject := attributes[name].(map[string]any)
		if !isObject {
			const example = `{"type": "String", "value": "eu"}`
			return m, badRequest(fmt.Sprintf("attribute %q must be an object such as %s", excerpt(name), example))
		}
		var a TopicAttribute
		if err := readTexts(given, map[string]*string{"type": &a.Type, "value": &a.Value}); err != nil {
			return m, err
		}
		m.Attributes[name] = a
	}
	return m, nil
}

// readTexts stores the string fields of an object in their destinations. It rejects every field
// that is neither among those nor among others.
func readTexts(from fields, destinations map[string]*string, others ...string) error {
	known := append(slices.Sorted(maps.Keys(destinations)), others...)
	for _, name := range slices.Sorted(maps.Keys(from)) {
		if !slices.Contains(known, name) {
			list := strings.Join(known, ", ")
			return badRequest(fmt.Sprintf("unknown field %q; the fields are %s", excerpt(name), list))
		}
		if destinations[name] == nil {
			continue
		}
		text, isText := from[name].(string)
		if !isText && from[name] != nil {
			return badRequest(fmt.Sprintf("%q must be a string", name))
		}
		*destinations[name] = text
	}
	return nil
}
