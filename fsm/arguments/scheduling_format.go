package arguments

import (
	"slices"
	"strings"

	"github.com/triagemq/triagemq/fsm/content"
)

// Rules returns the effective rule of each named key, sorted by key, in the format of key-rules.
func (c *Scheduling) Rules() (rules content.Table) {
	for rule := range c.rules() {
		fields := withLimit(nil, settingWeight, rule.Weight)
		if rule.Paused {
			fields = append(fields, content.Field{Name: settingConcurrency, Value: int64(0)})
			rule.Limits.Concurrency = 0
		}
		rules = append(rules, content.Field{Name: rule.key, Value: rule.Limits.appendTo(fields, "")})
	}
	slices.SortFunc(rules, func(a, b content.Field) int { return strings.Compare(a.Name, b.Name) })
	return rules
}

// RuleCount returns the number of rules in the queue's argument and policies together.
func (c *Scheduling) RuleCount() int {
	r := c.KeyRules
	if r == nil {
		return 0
	}
	return len(r.argument.list) + len(r.policy.list) + len(r.operator.list)
}

// Table returns the effective settings under their policy names, without key-rules. It returns nil
// if there are no keys and no limits.
func (c *Scheduling) Table() (t content.Table) {
	if c.KeyFrom.Kind != KeyNone {
		t = append(t, content.Field{Name: settingKeyFrom, Value: c.KeyFrom.String()})
	}
	if c.KeyOrdered {
		t = append(t, content.Field{Name: settingKeyOrdered, Value: true})
	}
	t = withLimit(c.KeyLimits.appendTo(t, perKeyPrefix), settingKeyMaxLength, c.KeyMaxLength)
	return c.QueueLimits.appendTo(t, "")
}

func (l Limits) appendTo(t content.Table, prefix string) content.Table {
	t = withLimit(t, prefix+settingConcurrency, l.Concurrency)
	if l.Rate.Count > 0 {
		t = append(t, content.Field{Name: prefix + settingRate, Value: l.Rate.String()})
	}
	return withLimit(t, prefix+settingBurst, l.Rate.Burst)
}

// withLimit appends a field unless its value is 0.
func withLimit(t content.Table, name string, n int64) content.Table {
	if n == 0 {
		return t
	}
	return append(t, content.Field{Name: name, Value: n})
}

// mergeSetting combines the values that an operator policy and a policy give one of
// schedulingNames. The result is only displayed, because CombineScheduling reads both policies.
func mergeSetting(name string, operator, user any) any {
	switch name {
	case settingKeyFrom, KeyRulesKey:
		return operator
	case settingKeyOrdered:
		return operator == true || user == true
	case settingKeyRate, settingRate:
		var a, b Limits
		a.set(settingRate, operator)
		b.set(settingRate, user)
		if b.Rate.stepNanos() > a.Rate.stepNanos() {
			return user
		}
		return operator
	}
	return mergeMin.apply(operator, user, 0)
}
