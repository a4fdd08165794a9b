// Package subscription validates the subscriptions of SNS topics for all front ends.
//
// A subscription is a binding, so AMQP clients, the management API and definitions can create one
// too. Its filter policy is JSON, which the state machine does not parse. Each front end therefore
// checks the policy before it submits the binding. The package has no state. Start reading at
// CheckBinding.
package subscription

import (
	"fmt"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/transport/sqs/filter"
)

// CheckBinding returns an error if c would subscribe a queue to an SNS topic with an invalid filter
// policy. Other exchanges give the argument no meaning, so CheckBinding calls isTopic to learn
// about the source. It does so only for an invalid policy, which means that isTopic may be slow.
func CheckBinding(c *command.Bind, level uint32, isTopic func() bool) error {
	arguments, _, _ := content.DecodeTable(c.Arguments) // The state machine refuses an invalid table.
	// If an argument is repeated, the last one counts, as it does for a publish.
	attributes := map[string]string{}
	for _, f := range arguments {
		attributes[f.Name], _ = f.Value.(string)
	}
	_, err := FilterToStore(attributes, level)
	if err == nil || !isTopic() {
		return nil
	}
	return fmt.Errorf("invalid arg '%s' for a binding to SNS topic '%s': %w", fsm.SubscriptionFilter, c.Source, err)
}

// FilterToStore is like Filter, for a policy that is about to be stored in a cluster with the given
// feature level.
func FilterToStore(attributes map[string]string, level uint32) (*filter.Policy, error) {
	policy, err := Filter(attributes)
	if policy.HasManyKeys() && level < feature.Level5 { // An earlier version would match no messages.
		return nil, fmt.Errorf("below feature level %d, nested keys count toward the limit of 5 keys", feature.Level5)
	}
	return policy, err
}

// Filter parses the filter policy among a subscription's attributes. It is nil if there is none.
func Filter(attributes map[string]string) (*filter.Policy, error) {
	scope := filter.MessageAttributes
	if attributes[fsm.SubscriptionScope] == "MessageBody" {
		scope = filter.MessageBody
	}
	return filter.Parse(attributes[fsm.SubscriptionFilter], scope)
}
