package sqs

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/triagemq/triagemq/fsm"
)

const (
	topicContentDeduplication = "ContentBasedDeduplication"
	topicSizeLimit            = "MaximumMessageSize"

	// These are the range and the default of topicSizeLimit.
	topicMessageBytesMin     = 1 << 10
	topicMessageBytesMax     = 1 << 20
	topicMessageBytesDefault = 256 << 10

	// emptyTopicPolicy is shown if no Policy is set, because clients expect to parse one.
	emptyTopicPolicy = `{"Version":"2008-10-17","Id":"__default_policy_ID","Statement":[]}`
)

// topicDefaults returns the values that SNS shows for attributes that are not set.
func topicDefaults(fifo bool) map[string]string {
	if fifo {
		return map[string]string{topicContentDeduplication: "false"}
	}
	return map[string]string{fsm.AttributeFIFOTopic: "false"}
}

// attribute returns the value of an attribute, or else its default.
func (t *topicState) attribute(name string) string {
	return cmp.Or(t.Attributes[name], topicDefaults(t.fifo())[name])
}

func parseTopicAttributes(given map[string]string, fifo bool) (map[string]string, error) {
	attributes := make(map[string]string, len(given))
	for _, name := range slices.Sorted(maps.Keys(given)) {
		value, err := parseTopicAttribute(name, given[name], fifo)
		if err != nil {
			return nil, err
		}
		if fifo || name != topicContentDeduplication {
			attributes[name] = value
		}
	}
	return attributes, nil
}

// parseTopicAttribute validates an attribute, and returns its value as it is stored. An empty
// result means that the attribute is not set.
func parseTopicAttribute(name, value string, fifo bool) (string, error) {
	switch name {
	case fsm.AttributeFIFOTopic:
		return parseSNSBool(name, value)
	case topicContentDeduplication:
		value, err := parseSNSBool(name, value)
		if value == "true" && !fifo {
			err = errInvalidParameter("%s Reason: Only a FIFO topic can have it", name)
		}
		return value, err
	case fsm.AttributeTopicScope:
		if value != "" && !fifo {
			return "", errInvalidParameter("%s Reason: Only a FIFO topic can have it", name)
		}
		return value, checkChoice(name, value, "Topic", "MessageGroup")
	case topicSizeLimit:
		n, err := strconv.Atoi(value)
		if err != nil || n < topicMessageBytesMin || n > topicMessageBytesMax {
			return "", errInvalidParameter("%s Reason: It must be from %d to %d", name, topicMessageBytesMin, topicMessageBytesMax)
		}
		return strconv.Itoa(n), nil
	case "KmsMasterKeyId":
		if _, problem := rejectKMSKey(value); problem != "" {
			return "", errInvalidParameter("%s Reason: %s", name, problem)
		}
		return "", nil

	// The following attributes are stored, and have no effect.
	case "DisplayName":
		return value, nil
	case "SignatureVersion":
		return value, checkChoice(name, value, "1", "2")
	case "TracingConfig":
		return value, checkChoice(name, value, "PassThrough", "Active")
	case "Policy", "DeliveryPolicy":
		if value != "" && !json.Valid([]byte(value)) {
			return "", errInvalidParameter("%s: failed to parse JSON", name)
		}
		return value, nil

	case "ArchivePolicy":
		if value == "" || value == "{}" {
			return "", nil
		}
		return "", errInvalidParameter("ArchivePolicy Reason: Archiving and replaying the messages of a topic is not supported")
	}
	if isFeedbackAttribute(name) {
		return value, nil
	}
	return "", errInvalidParameter("AttributeName Reason: A topic has no attribute %.100q that can be set", name)
}

// isFeedbackAttribute reports whether an attribute configures delivery logs in CloudWatch.
func isFeedbackAttribute(name string) bool {
	for _, protocol := range [...]string{"Application", "Firehose", "HTTP", "Lambda", "SQS"} {
		if setting, ok := strings.CutPrefix(name, protocol); ok {
			return setting == "SuccessFeedbackRoleArn" || setting == "SuccessFeedbackSampleRate" || setting == "FailureFeedbackRoleArn"
		}
	}
	return false
}

func parseSNSBool(name, value string) (string, error) {
	if lower := strings.ToLower(value); lower == "true" || lower == "false" {
		return lower, nil
	}
	return "", errInvalidParameter("%s: Invalid value [%.100s]. Must be true or false.", name, value)
}

// checkChoice checks that a value is empty or one of two.
func checkChoice(name, value, first, second string) error {
	if value == "" || value == first || value == second {
		return nil
	}
	return errInvalidParameter("%s: Invalid value [%.100s]. Please use either %s or %s", name, value, first, second)
}
