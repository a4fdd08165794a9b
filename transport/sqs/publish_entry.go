package sqs

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/transport/sqs/filter"
	"github.com/triagemq/triagemq/transport/sqs/message"
)

// planEntry validates a message, and returns its copies for the subscribers that want it. All raw
// subscribers share one copy, and all others share a second one.
func (c *call) planEntry(t *topicState, subscribers []subscriber, n *notification) (command.SendEntry, error) {
	entry := command.SendEntry{MessageID: message.NewID(), DelayMillis: command.QueueDelay, GroupID: n.GroupID}
	body, err := n.validate()
	if err != nil {
		return entry, err
	}
	if err := c.checkJobAttributes(n.Attributes); err != nil {
		return entry, err
	}
	if entry.DeduplicationID, err = n.deduplicationID(t); err != nil {
		return entry, err
	}
	raw, enveloped, err := selectQueues(subscribers, body, n.Attributes)
	if err != nil {
		return entry, err
	}
	// The copies store the ID that the publisher gets, so that a search for it finds them. Each
	// receiver sees an ID of its own.
	id, now := message.ID(entry.MessageID).String(), time.Now()
	addCopy := func(queues []string, sequenceOffset int, body string, attributes map[string]message.Attribute) {
		m := message.Message{
			ID: id, Body: body, Attributes: attributes, GroupID: n.GroupID, DeduplicationID: entry.DeduplicationID,
			TraceHeader: c.traceHeader(), SenderID: c.who.User, SentMillis: now.UnixMilli(), Copy: true,
		}
		one := command.SendCopy{Queues: queues, SequenceOffset: uint32(sequenceOffset)}
		one.Properties, one.Body = m.Content()
		entry.Copies = append(entry.Copies, one)
	}
	if len(raw) > 0 {
		// SNS would accept such a message, and then fail to deliver it.
		if err := message.ValidateBody(body); err != nil {
			return entry, errInvalidParameter("Message Reason: Queue %q has raw delivery, and %v", raw[0], err)
		}
		attributes := maps.Clone(n.Attributes)
		maps.DeleteFunc(attributes, func(name string, _ message.Attribute) bool {
			return message.IsDeliveryOption(name)
		})
		if len(attributes) > message.AttributesMax {
			return entry, errInvalidParameter("MessageAttributes Reason: Queue %q has raw delivery, which allows at most %d attributes", raw[0], message.AttributesMax)
		}
		addCopy(raw, 0, body, attributes)
	}
	jobAttributes := c.jobAttributes(n.Attributes)
	if len(enveloped) > 0 {
		e := newEnvelope(n, body, t.fifo())
		e.MessageID, e.TopicARN, e.Timestamp = id, t.arn, now.UTC().Format("2006-01-02T15:04:05.000Z")
		text, sequenceOffset := e.encode()
		addCopy(enveloped, sequenceOffset, text, jobAttributes)
	}
	if len(entry.Copies) == 0 && hasAttribute(jobAttributes, content.ClassBatch) {
		// The state machine counts an unroutable member as failed, and refuses an unroutable
		// completion job. It needs a copy to see their headers.
		addCopy(nil, 0, "", jobAttributes)
	}
	return entry, nil
}

// validate checks the parameters that do not depend on the topic, and returns the text for queues.
func (n *notification) validate() (body string, _ error) {
	const subjectLengthMax = 100
	if s := n.Subject; s != nil && (*s == "" || !utf8.ValidString(*s) || utf8.RuneCountInString(*s) > subjectLengthMax || strings.ContainsFunc(*s, unicode.IsControl)) {
		return "", errInvalidParameter("Subject Reason: It must have 1 to %d characters, and no control characters", subjectLengthMax)
	}
	// The attributes are checked one by one, because SNS does not limit their number.
	for _, name := range slices.Sorted(maps.Keys(n.Attributes)) {
		if n.Attributes[name].DataType == "" {
			return "", newError(codeValidationError, "The message attribute '%.256s' must have a DataType.", name)
		}
		if err := message.ValidateTopicAttribute(name, n.Attributes[name]); err != nil {
			return "", &apiError{codeParameterValueInvalid, sentence(err.Error())}
		}
	}
	switch {
	case n.Message == "":
		return "", errInvalidParameter("Empty message")
	case !utf8.ValidString(n.Message):
		return "", errInvalidParameter("Message Reason: It must be valid UTF-8")
	case n.Structure != "json": // Many programs send "string" or "raw".
		return n.Message, nil
	}
	return bodyForQueues(n.Message)
}

// bodyForQueues picks the text from a message that has one for each protocol.
func bodyForQueues(structure string) (string, error) {
	// A struct would match the names without regard to case.
	var byProtocol map[string]json.RawMessage
	if json.Unmarshal([]byte(structure), &byProtocol) != nil {
		return "", errInvalidParameter("Message Structure - JSON message body failed to parse")
	}
	// As in SNS, a value that is not a string counts as absent.
	var body string
	if json.Unmarshal(byProtocol["default"], &body) != nil || byProtocol["default"][0] != '"' {
		return "", errInvalidParameter("Message Structure - No default entry in JSON message body")
	}
	if _ = json.Unmarshal(byProtocol["sqs"], &body); body == "" {
		return "", errInvalidParameter("Empty message")
	}
	return body, nil
}

// deduplicationID checks the group and the deduplication ID, and returns the latter. It is empty
// for a standard topic.
func (n *notification) deduplicationID(t *topicState) (string, error) {
	const tokenRule = "It must have 1 to 128 letters, digits and punctuation marks"
	switch {
	case n.GroupID != "" && !message.IsToken(n.GroupID):
		return "", errInvalidParameter("MessageGroupId Reason: " + tokenRule)
	case !t.fifo() && n.DeduplicationID != "":
		return "", errInvalidParameter("MessageDeduplicationId Reason: Only a FIFO topic accepts it")
	case !t.fifo():
		return "", nil
	case n.GroupID == "":
		return "", errInvalidParameter("The MessageGroupId parameter is required for FIFO topics")
	case message.IsToken(n.DeduplicationID):
		return n.DeduplicationID, nil
	case n.DeduplicationID != "":
		return "", errInvalidParameter("MessageDeduplicationId Reason: " + tokenRule)
	case t.Attributes[topicContentDeduplication] != "true":
		return "", errInvalidParameter("The topic should either have ContentBasedDeduplication enabled or MessageDeduplicationId provided explicitly")
	}
	sum := sha256.Sum256([]byte(n.Message))
	return hex.EncodeToString(sum[:]), nil
}

// selectQueues returns the queues whose filter policies a message passes.
func selectQueues(subscribers []subscriber, body string, attributes map[string]message.Attribute) (raw, enveloped []string, _ error) {
	m := filter.Message{Body: body}
	for name, a := range attributes {
		m.Attributes = append(m.Attributes, filter.Attribute{Name: name, Type: a.DataType, Value: a.StringValue})
	}
	for _, s := range subscribers {
		switch matched, err := s.policy.Match(&m); {
		case err != nil:
			return nil, nil, errInvalidParameter("Message Reason: %s", sentence(err.Error()))
		case matched && s.raw:
			raw = append(raw, s.queue)
		case matched:
			enveloped = append(enveloped, s.queue)
		}
	}
	return raw, enveloped, nil
}

// envelope is the body that a queue gets without raw delivery.
type envelope struct {
	Type              string
	MessageID         string  `json:"MessageId"`
	SequenceNumber    string  `json:",omitempty"`
	TopicARN          string  `json:"TopicArn"`
	Subject           *string `json:",omitempty"`
	Message           string
	Timestamp         string
	SignatureVersion  string `json:",omitempty"`
	Signature         string `json:",omitempty"`
	SigningCertURL    string `json:",omitempty"`
	UnsubscribeURL    string
	MessageAttributes map[string]envelopeAttribute `json:",omitempty"`
}

type envelopeAttribute struct{ Type, Value string }

// newEnvelope returns an envelope without its IDs and its time. Parsers require the signature and
// the URLs, but only AWS can provide real ones. The placeholders use a domain that never resolves.
func newEnvelope(n *notification, body string, fifo bool) *envelope {
	e := &envelope{Type: "Notification", Subject: n.Subject, Message: body, UnsubscribeURL: "https://sns.invalid/?Action=Unsubscribe"}
	if fifo {
		e.SequenceNumber = strings.Repeat("0", fsm.SequenceDigits)
	} else {
		e.SignatureVersion, e.Signature, e.SigningCertURL = "1", "unsigned", "https://sns.invalid/unsigned.pem"
	}
	e.MessageAttributes = make(map[string]envelopeAttribute, len(n.Attributes))
	for name, a := range n.Attributes {
		// A valid attribute has only one of the two values.
		e.MessageAttributes[name] = envelopeAttribute{a.DataType, a.StringValue + base64.StdEncoding.EncodeToString(a.BinaryValue)}
	}
	return e
}

// nonCharacters escapes the two characters that JSON allows in a string and SQS does not.
var nonCharacters = strings.NewReplacer("\uFFFE", `\ufffe`, "\uFFFF", `\uffff`)

// encode returns the JSON text, and the position at which the state machine writes the sequence
// number. The position is 0 if the envelope has none.
func (e *envelope) encode() (text string, sequenceOffset int) {
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(e) // Strings always encode.
	text = nonCharacters.Replace(strings.TrimSuffix(b.String(), "\n"))
	if e.SequenceNumber != "" {
		sequenceOffset = strings.Index(text, e.SequenceNumber) // Only the type and a UUID precede it.
	}
	return text, sequenceOffset
}
