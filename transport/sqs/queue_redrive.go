package sqs

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/triagemq/triagemq/fsm"
)

const (
	redriveReceivesMax = 1000
	redriveSourcesMax  = 10
)

// redrivePolicy is the attribute RedrivePolicy. The count may be a number or a string.
type redrivePolicy struct {
	DeadLetterTargetARN string      `json:"deadLetterTargetArn"`
	MaxReceiveCount     json.Number `json:"maxReceiveCount"`
}

// attributeDeadLetterARN stores the ARN of the dead-letter queue as it was given (see arnToStore).
const attributeDeadLetterARN = "DeadLetterTargetArn"

// storedRedrivePolicy returns the attributes in which a RedrivePolicy is stored.
func storedRedrivePolicy(target, arn, maxReceives string) map[string]string {
	return map[string]string{
		fsm.AttributeDeadLetterQueue: target, attributeDeadLetterARN: arn, fsm.AttributeMaxReceives: maxReceives,
	}
}

// parseRedrivePolicy validates a queue's RedrivePolicy, and returns the attributes in which it is
// stored. Their values are empty for an empty policy. As on AWS, the dead-letter queue is checked
// only now: it can be changed or deleted later.
func (c *call) parseRedrivePolicy(queue string, fifo bool, text string) (map[string]string, error) {
	invalid := func(reason string) (map[string]string, error) {
		return nil, errInvalidValue("RedrivePolicy", text, reason)
	}
	if text == "" {
		return storedRedrivePolicy("", "", ""), nil
	}
	var policy redrivePolicy
	if !decodePolicyStrictly(text, &policy) {
		return invalid("Redrive policy is not a valid JSON map of deadLetterTargetArn and maxReceiveCount.")
	}
	target, isARN := parseARN(policy.DeadLetterTargetARN, serviceSQS)
	count, _ := strconv.Atoi(string(policy.MaxReceiveCount))
	switch {
	case policy.DeadLetterTargetARN == "":
		return invalid("Redrive policy does not contain mandatory attribute: deadLetterTargetArn.")
	case policy.MaxReceiveCount == "":
		return invalid("Redrive policy does not contain mandatory attribute: maxReceiveCount.")
	case !isARN:
		return invalid("Invalid value for deadLetterTargetArn.")
	case count < 1 || count > redriveReceivesMax:
		return invalid("Invalid value for maxReceiveCount, valid values are from 1 to 1000 both inclusive.")
	}
	view, err := c.inspectQueue(target)
	switch {
	case err != nil && toAPIError(err, serviceSQS).code == codeQueueDoesNotExist:
		return invalid("Dead letter target does not exist.")
	case err != nil:
		return nil, err
	case (view.Attributes[fsm.AttributeFIFOQueue] == "true") != fifo:
		return invalid("Dead-letter queue must be same type of queue as the source.")
	case !allowsRedrive(view.Attributes["RedriveAllowPolicy"], queue):
		return invalid("The RedriveAllowPolicy of the dead-letter queue does not allow this queue.")
	}
	arn := c.arnToStore(policy.DeadLetterTargetARN, serviceSQS)
	return storedRedrivePolicy(target, arn, strconv.Itoa(count)), nil
}

// formatRedrivePolicy returns the RedrivePolicy of a queue's stored attributes, or "".
func (c *call) formatRedrivePolicy(stored map[string]string) string {
	if stored[fsm.AttributeDeadLetterQueue] == "" {
		return ""
	}
	// The state machine has checked that the count is an integer.
	count, _ := strconv.Atoi(stored[fsm.AttributeMaxReceives])
	arn := c.storedARN(stored[attributeDeadLetterARN], serviceSQS, stored[fsm.AttributeDeadLetterQueue])
	b, _ := json.Marshal(redrivePolicy{arn, json.Number(strconv.Itoa(count))})
	return string(b)
}

// redriveAllowPolicy is the attribute RedriveAllowPolicy of a dead-letter queue.
type redriveAllowPolicy struct {
	RedrivePermission string   `json:"redrivePermission"`
	SourceQueueARNs   []string `json:"sourceQueueArns,omitempty"`
}

func normalizeRedriveAllowPolicy(text string) (stored, problem string) {
	var policy redriveAllowPolicy
	switch {
	case text == "":
		return "", ""
	case !decodePolicyStrictly(text, &policy) || !slices.Contains([]string{"allowAll", "denyAll", "byQueue"}, policy.RedrivePermission):
		return "", "It must be a JSON object whose redrivePermission is allowAll, denyAll or byQueue."
	case (policy.RedrivePermission == "byQueue") != (len(policy.SourceQueueARNs) > 0) || len(policy.SourceQueueARNs) > redriveSourcesMax:
		return "", "byQueue needs 1 to 10 sourceQueueArns, and the other permissions take none."
	case slices.ContainsFunc(policy.SourceQueueARNs, func(arn string) bool { _, ok := parseARN(arn, serviceSQS); return !ok }):
		return "", "sourceQueueArns must be the ARNs of queues."
	}
	b, _ := json.Marshal(policy) // Strings can always be encoded.
	return string(b), ""
}

// allowsRedrive reports whether a RedriveAllowPolicy, which may be empty, admits a source queue.
func allowsRedrive(text, source string) bool {
	var policy redriveAllowPolicy
	if !decodePolicyStrictly(text, &policy) || policy.RedrivePermission == "allowAll" {
		return true
	}
	return slices.ContainsFunc(policy.SourceQueueARNs, func(arn string) bool {
		name, _ := parseARN(arn, serviceSQS)
		return name == source
	})
}

// decodePolicyStrictly decodes one JSON value that has no unknown fields.
func decodePolicyStrictly(text string, policy any) (ok bool) {
	d := json.NewDecoder(strings.NewReader(text))
	d.DisallowUnknownFields()
	return json.Valid([]byte(text)) && d.Decode(policy) == nil
}
