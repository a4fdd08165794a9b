package fsm

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/fsm/content"
)

// SchedulingView describes the keys and limits of a queue.
type SchedulingView struct {
	// Settings holds the effective settings under their policy names, without key-rules. It is nil
	// if the queue has no keys and no limits.
	Settings content.Table
	// Unused lists the settings that the queue's arguments or policies contain, but that have no
	// effect because they are invalid or depend on a missing one.
	Unused []string

	effective scheduling // never modified, so it may be read without the state's lock
}

func (s *State) viewScheduling(q *queue) SchedulingView {
	c := &q.args.scheduling
	return SchedulingView{Settings: c.table(), Unused: q.unusedSettings(), effective: *c}
}

// Rules returns the effective rule of each named key, sorted by key, in the format of key-rules.
func (v *SchedulingView) Rules() (rules content.Table) {
	for rule := range v.effective.rules() {
		fields := withLimit(nil, settingWeight, rule.weight)
		if rule.paused {
			fields, rule.limits.concurrency = append(fields, content.Field{Name: settingConcurrency, Value: int64(0)}), 0
		}
		rules = append(rules, content.Field{Name: rule.key, Value: rule.limits.appendTo(fields, "")})
	}
	slices.SortFunc(rules, func(a, b content.Field) int { return strings.Compare(a.Name, b.Name) })
	return rules
}

// MillisForDeliveries returns the least time in which the queue's rate allows n further deliveries
// once its burst is used up. It returns 0 if the queue has no rate.
func (v *SchedulingView) MillisForDeliveries(n int) int64 {
	r := v.effective.queueLimits.rate
	if r.count == 0 {
		return 0
	}
	return min(int64(n), math.MaxInt64/r.periodMillis) * r.periodMillis / r.count
}

// RuleCount returns the number of rules in the queue's argument and policies together.
func (v *SchedulingView) RuleCount() int {
	r := v.effective.keyRules
	if r == nil {
		return 0
	}
	return len(r.argument.list) + len(r.policy.list) + len(r.operator.list)
}

func (c *scheduling) table() (t content.Table) {
	if c.keyFrom.kind != keyNone {
		t = append(t, content.Field{Name: settingKeyFrom, Value: c.keyFrom.String()})
	}
	if c.keyOrdered {
		t = append(t, content.Field{Name: settingKeyOrdered, Value: true})
	}
	t = withLimit(c.keyLimits.appendTo(t, perKeyPrefix), settingKeyMaxLength, c.keyMaxLength)
	return c.queueLimits.appendTo(t, "")
}

func (l deliveryLimits) appendTo(t content.Table, prefix string) content.Table {
	t = withLimit(t, prefix+settingConcurrency, l.concurrency)
	if l.rate.count > 0 {
		t = append(t, content.Field{Name: prefix + settingRate, Value: l.rate.String()})
	}
	return withLimit(t, prefix+settingBurst, l.rate.burst)
}

// withLimit appends a field unless its value is 0.
func withLimit(t content.Table, name string, n int64) content.Table {
	if n == 0 {
		return t
	}
	return append(t, content.Field{Name: name, Value: n})
}

// unusedSettings returns SchedulingView.Unused. It runs for every queue of a list, so it does not
// parse rules.
func (q *queue) unusedSettings() (names []string) {
	c, none := &q.args.scheduling, &policy{}
	user, operator := cmp.Or(q.policies[userPolicy], none), cmp.Or(q.policies[operatorPolicy], none)
	for _, name := range schedulingNames {
		v, declared := content.Find(q.arguments, argumentPrefix+name)
		_, inUser := user.definition.Get(name)
		_, inOperator := operator.definition.Get(name)
		switch {
		case !declared && !inUser && !inOperator:
		case c.lacks(name) != "", declared && name != settingKeyRules && settingFault(name, v.Decode()) != "":
			names = append(names, name)
		case declared && name == settingKeyRules && !c.hasRules():
			names = append(names, name)
		}
	}
	return names
}

// mergeSetting combines the values that an operator policy and a policy give one of
// schedulingNames. The result is only displayed, because combineScheduling reads both policies.
func mergeSetting(name string, operator, user any) any {
	switch name {
	case settingKeyFrom, settingKeyRules:
		return operator
	case settingKeyOrdered:
		return operator == true || user == true
	case settingKeyRate, settingRate:
		var a, b deliveryLimits
		a.set(settingRate, operator)
		b.set(settingRate, user)
		if b.rate.stepNanos() > a.rate.stepNanos() {
			return user
		}
		return operator
	}
	return mergeMin.apply(operator, user, 0)
}
