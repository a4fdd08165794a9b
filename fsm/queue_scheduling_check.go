package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// checkScheduling validates the keys and limits in the declaration of a new queue. It is separate
// from parseQueueArguments, which must also accept what older versions have stored.
func (s *State) checkScheduling(v *vhost, c *command.DeclareQueue, quorum bool, label string) *refusal {
	if s.level < feature.Level4 {
		return nil
	}
	arguments, found := tableOf(c.Arguments), false
	for _, field := range arguments {
		if r := checkSchedulingArgument(field, label); r != nil {
			return r
		}
		_, ok := schedulingName(field.Name, argumentPrefix)
		found = found || ok
	}
	if !found {
		return nil
	}
	var ps policyState
	ps.matchPolicies(v, (&queue{args: queueArguments{quorum: quorum}}).policyTarget(), c.Name)
	effective := ps.scheduling(arguments, attributeSettings{})
	for _, field := range arguments {
		name, ok := schedulingName(field.Name, argumentPrefix)
		if missing := effective.lacks(name); ok && missing != "" && field.Value != false {
			example := "10/1s"
			if missing == settingKeyFrom {
				example = "header:tenant"
			}
			return invalidArgument(field.Name, label, fmt.Sprintf("it has no effect without '%s%s'; add that argument with a value such as '%s'", argumentPrefix, missing, example))
		}
	}
	return nil
}

// checkSchedulingArgument refuses an invalid value, and a name that is almost that of a setting.
// Other unknown arguments are allowed, as in RabbitMQ.
func checkSchedulingArgument(field content.Field, label string) *refusal {
	if name, ok := schedulingName(field.Name, argumentPrefix); ok {
		if fault := settingFault(name, field.Value); fault != "" {
			return invalidArgument(field.Name, label, fault)
		}
		return nil
	}
	for _, name := range schedulingNames {
		// Applications may have their own arguments with names as common as "concurrency".
		if Resembles(field.Name, argumentPrefix+name) && (strings.HasPrefix(name, perKeyPrefix) || strings.EqualFold(field.Name[:1], "x")) {
			return misspelledArgument(field.Name, argumentPrefix+name, label)
		}
	}
	return nil
}

// lacks returns the setting without which the named one has no effect, or "" if none is missing.
func (c *scheduling) lacks(name string) string {
	switch {
	case strings.HasPrefix(name, perKeyPrefix) && c.keyFrom.kind == keyNone:
		return settingKeyFrom
	case name == settingKeyBurst && c.keyLimits.rate.count == 0 && !c.hasRules():
		return settingKeyRate
	case name == settingBurst && c.queueLimits.rate.count == 0:
		return settingRate
	}
	return ""
}

// equivalentScheduling compares the keys and limits of a redeclaration with the queue's. An
// argument that the queue already has is always accepted, even if it is invalid, because an older
// version may have stored it.
func (s *State) equivalentScheduling(q *queue, c *command.DeclareQueue, label string) *refusal {
	if s.level < feature.Level4 || slices.Equal(q.arguments, c.Arguments) {
		return nil
	}
	current, received := tableOf(q.arguments), tableOf(c.Arguments)
	for _, field := range received {
		if r := checkSchedulingArgument(field, label); r != nil && !hasField(current, field) {
			return r
		}
	}
	for _, name := range schedulingNames {
		argument := argumentPrefix + name
		currentValue, hasCurrent := current.Get(argument)
		receivedValue, hasReceived := received.Get(argument)
		// Compare parsed values, so that 10/s equals 10/1s.
		var a, b schedulingSettings
		if hasCurrent {
			a.set(name, currentValue)
		}
		if hasReceived {
			b.set(name, receivedValue)
		}
		switch {
		case a.equal(&b):
		case name == settingKeyRules && hasCurrent && hasReceived:
			return inequivalent(argument, label, "a table of rules", "a different one; use a policy for rules that change")
		default:
			return inequivalent(argument, label, shownArgument(receivedValue, hasReceived), shownArgument(currentValue, hasCurrent))
		}
	}
	return nil
}

func (c *schedulingSettings) equal(other *schedulingSettings) bool {
	return c.keyFrom == other.keyFrom && c.keyOrdered == other.keyOrdered && c.keyLimits == other.keyLimits &&
		c.keyMaxLength == other.keyMaxLength && c.queueLimits == other.queueLimits && c.keyRules.sum == other.keyRules.sum
}

func shownArgument(v any, present bool) string {
	if !present {
		return "none"
	}
	return shownValue(v)
}

func hasField(t content.Table, field content.Field) bool {
	v, ok := t.Get(field.Name)
	return ok && content.Equal(v, field.Value)
}

// policySettingFault returns the error text for a field of a policy definition that is an invalid
// key or limit, or whose name is almost that of one. It returns "" for other fields.
func policySettingFault(field content.Field) string {
	if _, ok := schedulingName(field.Name, ""); ok {
		if fault := settingFault(field.Name, field.Value); fault != "" {
			return fmt.Sprintf("invalid value for '%s': %s", field.Name, fault)
		}
		return ""
	}
	for _, name := range schedulingNames {
		if Resembles(strings.TrimPrefix(field.Name, argumentPrefix), name) {
			return fmt.Sprintf("%s is not a recognised policy setting; did you mean '%s'?", shownValue(field.Name), name)
		}
	}
	return ""
}

// scheduling combines a queue's arguments with the settings of its policies.
func (ps *policyState) scheduling(arguments content.Table, attributes attributeSettings) scheduling {
	own, none := parseScheduling(arguments, argumentPrefix), &policy{}
	user, operator := &cmp.Or(ps.policies[userPolicy], none).scheduling, &cmp.Or(ps.policies[operatorPolicy], none).scheduling
	attributes.withGroups(&own, cmp.Or(own.keyFrom, user.keyFrom, operator.keyFrom).kind != keyNone)
	return combineScheduling(&own, user, operator)
}

// SchedulingEarly returns the reason why a queue cannot be declared with these arguments yet, or
// "". Below feature level 4, Apply ignores keys and limits like any unknown argument, so a node
// must check this before it proposes the declaration. Arguments that the queue already has are
// allowed.
func (s *State) SchedulingEarly(vhost, name string, arguments []byte) string {
	if s.level >= feature.Level4 {
		return ""
	}
	var current content.Table
	if q := s.findQueue(ObjectName{VHost: vhost, Name: withoutLineBreaks(name)}); q != nil {
		current = tableOf(q.arguments)
	}
	received, _, _ := content.DecodeTable(arguments)
	for _, field := range received {
		if _, ok := schedulingName(field.Name, argumentPrefix); ok && !hasField(current, field) {
			return feature.NotYet(fmt.Sprintf("arg '%s'", field.Name), feature.Level4, s.level)
		}
	}
	return ""
}

// PolicyEarly returns the reason why an encoded policy definition is not allowed yet at a feature
// level, or "". Apply would refuse it too, but only as a definition with unknown keys.
func PolicyEarly(definition []byte, level uint32) string {
	for _, name := range schedulingNames {
		if _, ok := content.Find(definition, name); ok && level < feature.Level4 {
			return feature.NotYet(fmt.Sprintf("the policy key '%s'", name), feature.Level4, level)
		}
	}
	return ""
}
