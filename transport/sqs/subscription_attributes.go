package sqs

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/transport/subscription"
)

// changeSubscription returns the attributes that a subscription has after some changes. An empty
// value removes an attribute. level is the cluster's feature level.
func changeSubscription(sub fsm.SubscriptionView, changes map[string]string, level uint32) (map[string]string, error) {
	attributes := fsm.StringsOf(sub.Arguments)
	for _, name := range slices.Sorted(maps.Keys(changes)) {
		value, err := parseSubscriptionAttribute(sub.Queue, name, changes[name])
		if err != nil {
			return nil, err
		}
		if attributes[name] = value; value == "" {
			delete(attributes, name)
		}
	}
	// The policy is checked last, because its validity depends on the scope.
	policy, err := subscription.FilterToStore(attributes, level)
	if err != nil {
		return nil, errInvalidParameter("FilterPolicy: %v", err)
	}
	if policy == nil {
		delete(attributes, fsm.SubscriptionFilter)
	}
	return attributes, nil
}

func parseSubscriptionAttribute(queue, name, value string) (string, error) {
	switch name {
	case fsm.SubscriptionRaw:
		return parseSNSBool(name, value)
	case fsm.SubscriptionScope:
		return value, checkChoice(name, value, "MessageBody", "MessageAttributes")
	case fsm.SubscriptionFilter:
		return value, nil
	case fsm.SubscriptionRedrive:
		return value, checkSubscriptionRedrive(queue, value)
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
func checkSubscriptionRedrive(queue, value string) error {
	if value == "" {
		return nil
	}
	var policy struct {
		Target string `json:"deadLetterTargetArn"`
	}
	if json.Unmarshal([]byte(value), &policy) != nil {
		return errInvalidParameter("RedrivePolicy: failed to parse JSON")
	}
	switch target, ok := parseARN(policy.Target, serviceSQS); {
	case !ok:
		return errInvalidParameter("RedrivePolicy: deadLetterTargetArn is an invalid arn")
	case strings.HasSuffix(queue, fifoQueueSuffix) && !strings.HasSuffix(target, fifoQueueSuffix):
		return errInvalidParameter("RedrivePolicy: must use a FIFO queue as DLQ for a FIFO Subscription to a FIFO Topic.")
	}
	return nil
}

func withSubscriptionDefaults(attributes map[string]string) map[string]string {
	all := map[string]string{fsm.SubscriptionRaw: "false", fsm.SubscriptionScope: "MessageAttributes"}
	maps.Copy(all, attributes)
	return all
}

func sameSubscription(a, b map[string]string) bool {
	return maps.Equal(withSubscriptionDefaults(a), withSubscriptionDefaults(b))
}
