package fsm

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/regex"
)

// policyKey describes a key that a policy definition may contain. The corresponding queue argument
// has the same name with the prefix "x-".
type policyKey struct {
	name        string
	description string // for RabbitMQ's error text "... is not a valid ..."
	valid       func(v any) bool
	merge       policyMerge
	operator    bool // allowed in operator policies
}

// policyMerge is the rule for combining two values of the same key. It first combines the operator
// policy with the user policy, and then the queue's own argument with that result.
type policyMerge uint8

const (
	mergePrimary  policyMerge = iota // an argument beats an operator policy, which beats a policy
	mergeMin                         // the lower value wins
	mergeMinLimit                    // the lower value wins, but a negative value means no limit
	// The lower value wins, but from level 3 on, 0 means no limit.
	mergeMinTimeout
)

// policyKeys lists the known keys, apart from schedulingNames. Some of them only tune RabbitMQ's
// implementation, and are accepted without having any effect.
var policyKeys = [...]policyKey{
	{name: "message-ttl", description: "message TTL", valid: between(0, expiryMillisMax), merge: mergeMin, operator: true},
	{name: "expires", description: "queue expiry", valid: between(1, expiryMillisMax), merge: mergeMin, operator: true},
	{name: "max-length", description: "maximum length", valid: between(0, math.MaxInt64), merge: mergeMin, operator: true},
	{name: "max-length-bytes", description: "maximum length in bytes", valid: between(0, math.MaxInt64), merge: mergeMin, operator: true},
	{name: "delivery-limit", description: "delivery limit", valid: between(-1, math.MaxInt64), merge: mergeMinLimit, operator: true},
	{name: "consumer-timeout", description: "consumer timeout", valid: between(0, math.MaxInt64), merge: mergeMinTimeout, operator: true},
	{name: "overflow", description: "overflow value", valid: oneOfStrings(overflowNames[:]...), operator: true},
	{name: "dead-letter-exchange", description: "dead letter exchange name", valid: isShortText},
	{name: "dead-letter-routing-key", description: "dead letter routing key", valid: isShortText},
	{name: "dead-letter-strategy", description: "dead letter strategy", valid: oneOfStrings(deadStrategyNames[:]...)},
	{name: "delayed-retry-type", description: "delayed retry type", valid: oneOfStrings(delayedRetryNames[:]...)},
	{name: "delayed-retry-min", description: "minimum retry delay", valid: between(0, expiryMillisMax)},
	{name: "delayed-retry-max", description: "maximum retry delay", valid: between(0, expiryMillisMax)},
	{name: alternatePolicy, description: "alternate exchange name", valid: isShortText},

	{name: "max-in-memory-length", description: "maximum memory in bytes", valid: between(0, math.MaxInt64), merge: mergeMin, operator: true},
	{name: "max-in-memory-bytes", description: "maximum memory in bytes", valid: between(0, math.MaxInt64), merge: mergeMin, operator: true},
	{name: "queue-mode", description: "queue-mode value", valid: oneOfStrings("default", "lazy")},
	{name: "queue-version", description: "queue version", valid: between(1, 2), operator: true},
	{name: "queue-master-locator", description: "queue master locator value", valid: isShortText},
	{name: "queue-leader-locator", description: "queue leader locator value", valid: oneOfStrings("client-local", "balanced", "random", "least-leaders")},
	{name: "initial-cluster-size", description: "cluster size", valid: between(0, math.MaxInt64)},
	{name: "target-group-size", description: "target group size", valid: between(0, math.MaxInt64), merge: mergeMin, operator: true},
	{name: "max-age", description: "max age", valid: isShortText},
	{name: "stream-max-segment-size-bytes", description: "segment size", valid: between(0, math.MaxInt64)},
	{name: "ha-mode", valid: anything, operator: true},
	{name: "ha-params", valid: anything, operator: true},
	{name: "ha-sync-mode", valid: anything, operator: true},
	{name: "ha-sync-batch-size", valid: anything, operator: true},
	{name: "ha-promote-on-shutdown", valid: anything, operator: true},
	{name: "ha-promote-on-failure", valid: anything, operator: true},
}

const alternatePolicy = "alternate-exchange"

func policyKeyNamed(name string) (key policyKey, ok bool) {
	for _, key := range policyKeys {
		if key.name == name {
			return key, true
		}
	}
	return policyKey{}, false
}

func between(low, high int64) func(any) bool {
	return func(v any) bool {
		n, ok := content.Integer(v)
		return ok && n >= low && n <= high
	}
}

func oneOfStrings(values ...string) func(any) bool {
	return func(v any) bool {
		text, ok := v.(string)
		return ok && slices.Contains(values, text)
	}
}

func isShortText(v any) bool {
	text, ok := v.(string)
	return ok && len(text) <= command.ShortStringBytesMax
}

func anything(any) bool { return true }

// apply combines two values of one key.
func (m policyMerge) apply(primary, secondary any, level uint32) any {
	if m == mergeMinTimeout && level < feature.Level3 {
		m = mergeMin
	}
	a, _ := content.Integer(primary)
	b, _ := content.Integer(secondary)
	switch {
	case m == mergeMin && b < a, m == mergeMinLimit && (a < 0 || b >= 0 && b < a), m == mergeMinTimeout && shorterTimeout(a, b) != a:
		return secondary
	}
	return primary
}

// shorterTimeout returns the shorter of two timeouts, where 0 means no timeout.
func shorterTimeout(a, b int64) int64 { return lowerLimit(a, b) }

// capTimeout limits a consumer's own timeout to that of the operator policy.
func (ps *policyState) capTimeout(ownMillis int64) int64 {
	if p := ps.policies[operatorPolicy]; p != nil {
		v, _ := p.definition.Get("consumer-timeout")
		limit, _ := content.Integer(v)
		return shorterTimeout(ownMillis, limit)
	}
	return ownMillis
}

// definition returns the combined definition of an object's operator policy and user policy.
func (ps *policyState) definition(level uint32) content.Table {
	user, operator := ps.policies[userPolicy], ps.policies[operatorPolicy]
	switch {
	case user == nil && operator == nil:
		return nil
	case operator == nil:
		return user.definition
	case user == nil:
		return operator.definition
	}
	return mergeDefinitions(operator.definition, user.definition, "", level)
}

// mergeDefinitions adds the policy keys in secondary to a copy of primary, with prefix in front of
// their names. A key that both tables have is combined by its merge rule.
func mergeDefinitions(primary, secondary content.Table, prefix string, level uint32) content.Table {
	result := slices.Clone(primary)
	for _, field := range secondary {
		name := prefix + field.Name
		value := field.Value
		if own, both := primary.Get(name); both {
			if _, ok := schedulingName(name, ""); ok {
				value = mergeSetting(name, own, value)
			} else {
				key, _ := policyKeyNamed(field.Name)
				value = key.merge.apply(own, value, level)
			}
		}
		result = result.With(name, value)
	}
	return result
}

// effectiveArguments returns a queue's arguments combined with its attributes, its policies and
// its virtual host's defaults. Redeclarations are still compared with the declared arguments.
func (q *queue) effectiveArguments(level uint32) queueArguments {
	if q.args.stream.on {
		return q.effectiveStreamArguments(level)
	}
	arguments := tableOf(q.arguments)
	a, _ := parseMergeableArguments(mergeDefinitions(arguments, q.definition(level), argumentPrefix, level), q.name, level)
	if level >= feature.Level4 {
		a.scheduling = q.policyState.scheduling(arguments, q.attributes.attributeSettings)
		a.deduplication = q.attributes.deduplication(a.deduplication)
	}
	a.applyDefaults(q.defaults())
	return a
}

// validatePolicy validates a policy, and sets its targets, its compiled pattern and its keys and
// limits. The error texts are those of RabbitMQ.
func validatePolicy(p *policy, c *command.PutPolicy, level uint32) *refusal {
	faults := definitionErrors(p.definition, c.Operator, level)
	p.scheduling = parseScheduling(p.definition, "")
	if !p.setTargets(c.ApplyTo) {
		faults = append(faults, fmt.Sprintf("apply-to '%s' unrecognised; should be one of: 'queues', 'classic_queues',  'quorum_queues', 'streams', "+
			"'exchanges', or 'all'", c.ApplyTo))
	}
	var err error
	if len(c.Pattern) > command.PatternBytesMax {
		err = fmt.Errorf("longer than %d bytes", command.PatternBytesMax)
	} else {
		p.pattern, err = regex.Compile(c.Pattern)
	}
	if err != nil {
		faults = append(faults, fmt.Sprintf("pattern should be regular expression but is invalid: %v", err))
	}
	if c.Name == "" {
		faults = append(faults, "the policy name must not be empty")
	}
	if len(faults) > 0 {
		return refuse(PreconditionFailed, "Validation failed\n\n%s\n", strings.Join(faults, "\n"))
	}
	return nil
}

// setTargets sets the targets from an apply-to value. ok is false if the value is unknown.
func (p *policy) setTargets(applyToName string) (ok bool) {
	for _, a := range applyToValues {
		if a.word == applyToName || applyToName == "" {
			p.targets = a.subjects
			return true
		}
	}
	return false
}

// definitionErrors validates a policy definition. Like RabbitMQ, it reports at most one error.
func definitionErrors(definition content.Table, operator bool, level uint32) []string {
	if len(definition) == 0 {
		return []string{"no policy provided"}
	}
	var unknown content.Table
	for _, field := range definition {
		if level >= feature.Level4 {
			if fault := policySettingFault(field); fault != "" {
				return []string{fault}
			}
			if _, ok := schedulingName(field.Name, ""); ok {
				continue
			}
			if field.Name == "stream-filter-size-bytes" && !operator && between(16, 255)(field.Value) {
				continue // has no effect
			}
		}
		key, known := policyKeyNamed(field.Name)
		switch {
		case !known || operator && !key.operator:
			unknown = append(unknown, field)
		case !key.valid(field.Value):
			return []string{erlangTerm(field.Value) + " is not a valid " + key.description}
		}
	}
	if len(unknown) > 0 {
		return []string{erlangTerm(unknown) + " are not recognised policy settings"}
	}
	return nil
}

// erlangTerm formats a value as an Erlang term, as in RabbitMQ's error texts. It prints
// floating-point numbers as "a fraction", because the state machine must not use floats.
func erlangTerm(v any) string {
	var elements []string
	switch v := v.(type) {
	case string:
		return "<<" + strconv.Quote(v) + ">>"
	case content.Table:
		for _, f := range v {
			elements = append(elements, "{"+erlangTerm(f.Name)+","+erlangTerm(f.Value)+"}")
		}
	case content.Array:
		for _, e := range v {
			elements = append(elements, erlangTerm(e))
		}
	case content.Float32, content.Float64:
		return "a fraction"
	case nil:
		return "null"
	default:
		return fmt.Sprint(v)
	}
	return "[" + strings.Join(elements, ",") + "]"
}
