package arguments

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// These are the policy keys for keys and limits, from feature level 4 on. The queue arguments have
// the same names after namePrefix.
const (
	settingKeyFrom        = "key-from"
	settingKeyOrdered     = "key-ordered"
	settingKeyConcurrency = "key-concurrency"
	settingKeyRate        = "key-rate"
	settingKeyBurst       = "key-burst"
	settingKeyMaxLength   = "key-max-length"
	KeyRulesKey           = "key-rules"
	settingConcurrency    = "concurrency"
	settingRate           = "rate"
	settingBurst          = "burst"

	settingWeight = "weight" // only in a rule
	perKeyPrefix  = "key-"
)

var schedulingNames = [...]string{
	settingKeyFrom, settingKeyOrdered, settingKeyConcurrency, settingKeyRate, settingKeyBurst,
	settingKeyMaxLength, KeyRulesKey, settingConcurrency, settingRate, settingBurst,
}

var ruleFieldNames = [...]string{settingWeight, settingConcurrency, settingRate, settingBurst}

const (
	keyRulesMax         = 1000
	ruleWeightMax       = 1000
	limitCountMax       = 1_000_000_000 // for a concurrency, a burst and the count of a rate
	ratePeriodMillisMax = 365 * 24 * 60 * 60 * 1000

	keyFromHeader     = "header:"
	keyFromRoutingKey = "routing-key"
	ruleExample       = `{"acme": {"weight": 5, "rate": "10/1s"}}`
)

// rateUnits lists the units of a rate's period, longest first.
var rateUnits = [...]struct {
	name   string
	millis int64
}{{"d", 24 * 60 * 60 * 1000}, {"h", 60 * 60 * 1000}, {"m", 60 * 1000}, {"s", 1000}, {"ms", 1}}

// ParseScheduling reads the keys and limits from the arguments of a queue.
func ParseScheduling(t content.Table) SchedulingSettings { return parseScheduling(t, namePrefix) }

// ParsePolicyScheduling reads the keys and limits from a policy definition.
func ParsePolicyScheduling(t content.Table) SchedulingSettings { return parseScheduling(t, "") }

// parseScheduling reads the keys and limits from a table whose names start with prefix. It skips
// invalid values, because versions before 0.4.0 stored these arguments without checking them.
func parseScheduling(t content.Table, prefix string) (settings SchedulingSettings) {
	for i, field := range t {
		if name, ok := schedulingName(field.Name, prefix); ok {
			if _, repeated := t[:i].Get(field.Name); !repeated {
				settings.set(name, field.Value)
			}
		}
	}
	return settings
}

// schedulingName returns a field's name without prefix, if that is one of schedulingNames.
func schedulingName(field, prefix string) (name string, ok bool) {
	name, ok = strings.CutPrefix(field, prefix)
	return name, ok && slices.Contains(schedulingNames[:], name)
}

// settingFault returns the reason why a value is invalid for one of schedulingNames, or "". The
// text shows a valid value.
func settingFault(name string, v any) string { return new(SchedulingSettings).set(name, v) }

// set parses one setting. If the value is invalid, it leaves the setting unset and returns why.
func (c *SchedulingSettings) set(name string, v any) (fault string) {
	switch name {
	case settingKeyFrom:
		c.KeyFrom, fault = ParseKeySource(v)
	case settingKeyOrdered:
		var ok bool
		if c.KeyOrdered, ok = v.(bool); !ok {
			fault = expected("the boolean true or false", v)
		}
	case settingKeyMaxLength:
		c.keyMaxLength, fault = parseCount(v, 1, math.MaxInt64)
	case KeyRulesKey:
		c.keyRules, fault = parseRules(v)
	case settingKeyConcurrency, settingKeyRate, settingKeyBurst:
		fault = c.keyLimits.set(strings.TrimPrefix(name, perKeyPrefix), v)
	default:
		fault = c.queueLimits.set(name, v)
	}
	return fault
}

func (l *Limits) set(name string, v any) (fault string) {
	switch name {
	case settingConcurrency:
		l.Concurrency, fault = parseCount(v, 1, limitCountMax)
	case settingBurst:
		l.Rate.Burst, fault = parseCount(v, 1, limitCountMax)
	case settingRate:
		l.Rate.Count, l.Rate.PeriodMillis, fault = parseRate(v)
	}
	return fault
}

// ParseKeySource parses a value of key-from.
func ParseKeySource(v any) (_ KeySource, fault string) {
	text, _ := v.(string)
	if text == keyFromRoutingKey {
		return KeySource{Kind: KeyRoutingKey}, ""
	}
	name, ok := strings.CutPrefix(text, keyFromHeader)
	if !ok || name == "" || len(name) > command.ShortStringBytesMax || strings.Trim(name, " \t\r\n") != name {
		return KeySource{}, expected("'routing-key' or 'header:NAME', such as 'header:tenant'", v)
	}
	return KeySource{Kind: KeyHeader, Header: name}, ""
}

// String returns the source in the form that ParseKeySource accepts, or "" if there is none.
func (k KeySource) String() string {
	switch k.Kind {
	case KeyHeader:
		return keyFromHeader + k.Header
	case KeyRoutingKey:
		return keyFromRoutingKey
	default:
		return ""
	}
}

func parseCount(v any, low, high int64) (int64, string) {
	n, ok := content.Integer(v)
	switch {
	case ok && n >= low && n <= high:
		return n, ""
	case high == math.MaxInt64:
		return 0, expected(fmt.Sprintf("an integer of at least %d, such as 5", low), v)
	}
	return 0, expected(fmt.Sprintf("an integer from %d to %d, such as 5", low, high), v)
}

// parseRate parses a text such as 100/1m or 10/s.
func parseRate(v any) (count, periodMillis int64, fault string) {
	text, _ := v.(string)
	countText, period, _ := strings.Cut(text, "/")
	unitName := strings.TrimLeft(period, "0123456789")
	// A number that is too large is returned as the largest value, which fails the checks below.
	n, _ := strconv.ParseUint(countText, 10, 32)
	units, _ := strconv.ParseUint(cmp.Or(strings.TrimSuffix(period, unitName), "1"), 10, 40)
	for _, unit := range rateUnits {
		switch {
		case unit.name != unitName || n == 0 || units == 0:
		case n > limitCountMax || int64(units) > ratePeriodMillisMax/unit.millis:
			const valid = "a rate such as '100/1m', with a count of at most %d and a period of at most 365d"
			return 0, 0, expected(fmt.Sprintf(valid, limitCountMax), v)
		default:
			return int64(n), int64(units) * unit.millis, ""
		}
	}
	return 0, 0, expected("a rate such as '10/1s' or '100/5m' (the units are ms, s, m, h and d)", v)
}

// String returns the rate in the form that parseRate accepts, or "" if there is no limit.
func (r Rate) String() string {
	for _, unit := range rateUnits {
		if r.Count > 0 && r.PeriodMillis%unit.millis == 0 {
			return fmt.Sprintf("%d/%d%s", r.Count, r.PeriodMillis/unit.millis, unit.name)
		}
	}
	return ""
}

func parseRules(v any) (ruleTable, string) {
	table, ok := v.(content.Table)
	if !ok {
		return ruleTable{}, expected("a table from key to rule, such as "+ruleExample, v)
	}
	if len(table) > keyRulesMax {
		return ruleTable{}, fmt.Sprintf("there are %d rules, but the limit is %d; "+
			"set key-concurrency or key-rate for all keys, and keep rules for the exceptions",
			len(table), keyRulesMax)
	}
	rules := make([]KeyRule, len(table))
	for i, field := range table {
		sum := sha256.Sum256([]byte(field.Name))
		rules[i] = KeyRule{id: [16]byte(sum[:16]), key: field.Name}
		if fault := rules[i].parse(field.Value); fault != "" {
			return ruleTable{}, fmt.Sprintf("in the rule for %s, %s", shownValue(field.Name), fault)
		}
	}
	slices.SortFunc(rules, func(a, b KeyRule) int { return bytes.Compare(a.id[:], b.id[:]) })
	for i := 1; i < len(rules); i++ {
		if rules[i].id == rules[i-1].id {
			return ruleTable{}, fmt.Sprintf("there are two rules for %s; combine them, as in %s",
				shownValue(rules[i].key), ruleExample)
		}
	}
	return newRuleTable(rules), ""
}

func (r *KeyRule) parse(v any) (fault string) {
	fields, _ := v.(content.Table)
	if len(fields) == 0 {
		return expected(`a table such as {"weight": 5, "concurrency": 2, "rate": "10/1s", "burst": 3}`, v)
	}
	// Going backward lets the first of two fields with the same name count, as in any table.
	for _, field := range slices.Backward(fields) {
		switch field.Name {
		case settingWeight:
			r.Weight, fault = parseCount(field.Value, 1, ruleWeightMax)
		case settingConcurrency:
			r.Limits.Concurrency, fault = parseCount(field.Value, 0, limitCountMax)
			r.Paused = r.Limits.Concurrency == 0
		case settingRate, settingBurst:
			fault = r.Limits.set(field.Name, field.Value)
		default:
			return unknownRuleField(field.Name)
		}
		if fault != "" {
			return field.Name + ": " + fault
		}
	}
	return ""
}

func unknownRuleField(name string) string {
	bare := strings.TrimPrefix(strings.TrimPrefix(name, namePrefix), perKeyPrefix)
	for _, known := range ruleFieldNames {
		if Resembles(bare, known) {
			return fmt.Sprintf("the field %s is unknown; did you mean '%s'?", shownValue(name), known)
		}
	}
	return fmt.Sprintf("the field %s is unknown; the fields are weight, concurrency, rate and burst", shownValue(name))
}
