package arguments

import "github.com/triagemq/triagemq/fsm/content"

// CompareScheduling compares the keys and limits of a redeclaration with those of an existing
// queue. An argument that the queue already has is always accepted, even if it is invalid, because
// an older version may have stored it.
func CompareScheduling(current, received content.Table, label string) (fault string) {
	for _, field := range received {
		if fault := checkSchedulingArgument(field, label); fault != "" && !hasField(current, field) {
			return fault
		}
	}
	for _, name := range schedulingNames {
		argument := namePrefix + name
		currentValue, hasCurrent := current.Get(argument)
		receivedValue, hasReceived := received.Get(argument)
		// Compare parsed values, so that 10/s equals 10/1s.
		var a, b SchedulingSettings
		if hasCurrent {
			a.set(name, currentValue)
		}
		if hasReceived {
			b.set(name, receivedValue)
		}
		switch {
		case a.equal(&b):
		case name == KeyRulesKey && hasCurrent && hasReceived:
			return Inequivalent(argument, label,
				"a table of rules", "a different one; use a policy for rules that change")
		default:
			return Inequivalent(argument, label,
				shownArgument(receivedValue, hasReceived), shownArgument(currentValue, hasCurrent))
		}
	}
	return ""
}

// AddedScheduling returns the name of the first key or limit in the received arguments that the
// current ones do not have with the same value, or "".
func AddedScheduling(current, received content.Table) (name string) {
	for _, field := range received {
		if _, ok := schedulingName(field.Name, namePrefix); ok && !hasField(current, field) {
			return field.Name
		}
	}
	return ""
}

func (c *SchedulingSettings) equal(other *SchedulingSettings) bool {
	return c.KeyFrom == other.KeyFrom && c.KeyOrdered == other.KeyOrdered && c.keyLimits == other.keyLimits &&
		c.keyMaxLength == other.keyMaxLength && c.queueLimits == other.queueLimits &&
		c.keyRules.sum == other.keyRules.sum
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
