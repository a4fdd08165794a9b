package arguments

import (
	"fmt"
	"strings"

	"github.com/triagemq/triagemq/fsm/content"
)

// CheckScheduling validates the keys and limits in the arguments of a new queue, and reports
// whether there are any. It is separate from ParseQueue, which must also accept what older versions
// have stored.
func CheckScheduling(t content.Table, label string) (found bool, fault string) {
	for _, field := range t {
		if fault := checkSchedulingArgument(field, label); fault != "" {
			return false, fault
		}
		_, ok := schedulingName(field.Name, namePrefix)
		found = found || ok
	}
	return found, ""
}

// CheckUsed returns the fault of an argument that has no effect, because a setting that it needs is
// missing from the effective settings c.
func (c *Scheduling) CheckUsed(t content.Table, label string) (fault string) {
	for _, field := range t {
		name, ok := schedulingName(field.Name, namePrefix)
		missing := c.lacks(name)
		if !ok || missing == "" || field.Value == false {
			continue
		}
		example := "10/1s"
		if missing == settingKeyFrom {
			example = "header:tenant"
		}
		const reason = "it has no effect without '%s%s'; add that argument with a value such as '%s'"
		return Invalid(field.Name, label, fmt.Sprintf(reason, namePrefix, missing, example))
	}
	return ""
}

// Unused lists the settings that a queue's encoded arguments or its policy definitions contain, but
// that have no effect in its effective settings c. It runs for every queue of a list, so it does
// not parse rules.
func (c *Scheduling) Unused(own []byte, user, operator content.Table) (names []string) {
	for _, name := range schedulingNames {
		v, declared := content.Find(own, namePrefix+name)
		_, inUser := user.Get(name)
		_, inOperator := operator.Get(name)
		switch {
		case !declared && !inUser && !inOperator:
		case c.lacks(name) != "", declared && name != KeyRulesKey && settingFault(name, v.Decode()) != "":
			names = append(names, name)
		case declared && name == KeyRulesKey && !c.HasRules():
			names = append(names, name)
		}
	}
	return names
}

// checkSchedulingArgument refuses an invalid value, and a name that is almost that of a setting.
// Other unknown arguments are allowed, as in RabbitMQ.
func checkSchedulingArgument(field content.Field, label string) (fault string) {
	if name, ok := schedulingName(field.Name, namePrefix); ok {
		if fault := settingFault(name, field.Value); fault != "" {
			return Invalid(field.Name, label, fault)
		}
		return ""
	}
	for _, name := range schedulingNames {
		// Applications may have their own arguments with names as common as "concurrency".
		if Resembles(field.Name, namePrefix+name) &&
			(strings.HasPrefix(name, perKeyPrefix) || strings.EqualFold(field.Name[:1], "x")) {
			return misspelled(field.Name, namePrefix+name, label)
		}
	}
	return ""
}

// lacks returns the setting without which the named one has no effect, or "" if none is missing.
func (c *Scheduling) lacks(name string) string {
	switch {
	case strings.HasPrefix(name, perKeyPrefix) && c.KeyFrom.Kind == KeyNone:
		return settingKeyFrom
	case name == settingKeyBurst && c.KeyLimits.Rate.Count == 0 && !c.HasRules():
		return settingKeyRate
	case name == settingBurst && c.QueueLimits.Rate.Count == 0:
		return settingRate
	}
	return ""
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
		if Resembles(strings.TrimPrefix(field.Name, namePrefix), name) {
			return fmt.Sprintf("%s is not a recognised policy setting; did you mean '%s'?",
				shownValue(field.Name), name)
		}
	}
	return ""
}

// FindPolicyScheduling returns the name of a key or limit in an encoded policy definition, or "".
func FindPolicyScheduling(definition []byte) (name string) {
	for _, name := range schedulingNames {
		if _, ok := content.Find(definition, name); ok {
			return name
		}
	}
	return ""
}
