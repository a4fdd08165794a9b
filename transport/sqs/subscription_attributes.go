package sqs

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/transport/sqs/filter"
)

// changeSubscription returns the attributes that a subscription has after some changes. An empty
// value removes an attribute.
func changeSubscription(sub fsm.SubscriptionView, changes map[string]string) (map[string]string, error) {
	attributes := fsm.StringsOf(sub.Arguments)
	for _, name := range slices.Sorted(maps.Keys(changes)) {
		value, err := parseSubscriptionAttribute(name, changes[name])
		if err != nil {
			return nil, err
		}
		if attributes[name] = value; value == "" {
			delete(attributes, name)
		}
	}
	// The policy is checked last, because its validity depends on the scope.
	policy, err := filterOf(attributes)
	if err != nil {
		return nil, errInvalidParameter("FilterPolicy: %v", err)
	}
	if policy == nil {
		delete(attributes, fsm.SubscriptionFilter)
	}
	return attributes, nil
}

func parseSubscriptionAttribute(name, value string) (string, error) {
	switch name {
	case fsm.SubscriptionRaw:
		return parseSNSBool(name, value)
	case fsm.SubscriptionScope:
		return value, checkChoice(name, value, "MessageBody", "MessageAttributes")
	case fsm.SubscriptionFilter:
		return value, nil
	case fsm.SubscriptionRedrive:
		return value, checkSubscriptionRedrive(value)
	case "DeliveryPolicy", "ReplayPolicy", "SubscriptionRoleArn":
		if value == "" || value == "{}" {
			return "", nil
		}
		return "", errInvalidParameter("%s Reason: This attribute is not supported", name)
	}
	return "", errInvalidParameter("AttributeName Reason: A subscription has no attribute %.100q that can be set", name)
}

// checkSubscriptionRedrive validates a RedrivePolicy. The policy is stored but never needed,
// because a publish that cannot reach one of its queues fails as a whole.
func checkSubscriptionRedrive(value string) error {
	if value == "" {
		return nil
	}
	var policy struct {
		Target string `json:"deadLetterTargetArn"`
	}
	if json.Unmarshal([]byte(value), &policy) != nil {
		return errInvalidParameter("RedrivePolicy: failed to parse JSON")
	}
	if _, ok := parseARN(policy.Target, serviceSQS); !ok {
		return errInvalidParameter("RedrivePolicy: deadLetterTargetArn must be the ARN of a queue")
	}
	return nil
}

// filterOf parses the filter policy among a subscription's attributes. It is nil if there is none.
func filterOf(attributes map[string]string) (*filter.Policy, error) {
	scope := filter.MessageAttributes
	if attributes[fsm.SubscriptionScope] == "MessageBody" {
		scope = filter.MessageBody
	}
	return filter.Parse(attributes[fsm.SubscriptionFilter], scope)
}

func withSubscriptionDefaults(attributes map[string]string) map[string]string {
	all := map[string]string{fsm.SubscriptionRaw: "false", fsm.SubscriptionScope: "MessageAttributes"}
	maps.Copy(all, attributes)
	return all
}

func sameSubscription(a, b map[string]string) bool {
	return maps.Equal(withSubscriptionDefaults(a), withSubscriptionDefaults(b))
}
