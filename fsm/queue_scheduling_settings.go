package fsm

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"iter"
	"slices"
)

// scheduling holds the effective keys and limits of a queue, combined from its arguments, its
// policy and its operator policy. The zero value means no keys and no limits. Without keyFrom, all
// other key settings are zero. Compare values with equal, because they contain pointers.
type scheduling struct {
	keyFrom      keySource
	keyOrdered   bool
	keyLimits    deliveryLimits // for keys without a rule
	keyMaxLength int64          // in ready messages; 0 means no limit
	queueLimits  deliveryLimits

	// keyRules is nil unless a key has a rule. Use ruleFor and rules to read it.
	keyRules *keyRules
}

// keySource says where a queue finds the key of a message.
type keySource struct {
	kind   keySourceKind
	header string // set if kind is keyHeader
}

type keySourceKind uint8

const (
	keyNone keySourceKind = iota
	keyHeader
	keyRoutingKey
)

// deliveryLimits limits the deliveries of a key or of a queue.
type deliveryLimits struct {
	concurrency int64 // in unacked messages; 0 means no limit
	rate        rateLimit
}

// rateLimit allows count deliveries per period, and up to burst of them at once. A count of 0 means
// no limit. In an effective limit, burst is at least 1, and burst steps take at most ten years, so
// that adding them to a time in nanoseconds cannot overflow.
type rateLimit struct{ count, periodMillis, burst int64 }

const (
	nanosPerMilli = 1_000_000
	burstNanosMax = expiryMillisMax * nanosPerMilli
)

// stepNanos returns the time between two deliveries, rounded up, or 0 if there is no limit.
func (r rateLimit) stepNanos() int64 {
	if r.count == 0 {
		return 0
	}
	return (r.periodMillis*nanosPerMilli + r.count - 1) / r.count
}

// keyRule holds the weight and the limits of one key.
type keyRule struct {
	id     [16]byte // first half of the SHA-256 hash of the key
	key    string
	weight int64 // 0 means not set
	paused bool
	limits deliveryLimits
}

// ruleTable is a parsed key-rules setting. Its rules contain only the fields that were given. It is
// never modified, so all queues of a policy share one list.
type ruleTable struct {
	list []keyRule // sorted by ID
	// sum is a hash of the list. When a policy is replaced, each of its queues compares the old
	// rules with the new ones, which must not take time in proportion to their number.
	sum [sha256.Size]byte
}

// newRuleTable returns the table for a list that is sorted by ID.
func newRuleTable(list []keyRule) ruleTable {
	if len(list) == 0 {
		return ruleTable{}
	}
	var b []byte
	for _, r := range list {
		b = append(append(b, r.id[:]...), bits(r.paused))
		for _, n := range [...]int64{r.weight, r.limits.concurrency, r.limits.rate.count, r.limits.rate.periodMillis, r.limits.rate.burst} {
			b = putInt(b, n)
		}
	}
	return ruleTable{list, sha256.Sum256(b)}
}

func (t *ruleTable) find(id [16]byte) (keyRule, bool) {
	i, ok := slices.BinarySearchFunc(t.list, id, func(r keyRule, id [16]byte) int { return bytes.Compare(r.id[:], id[:]) })
	if !ok {
		return keyRule{}, false
	}
	return t.list[i], true
}

// keyRules holds what is needed to compute the effective rule of a key. Rules are combined on
// lookup, because combining them in advance would copy a policy's rules for each of its queues.
type keyRules struct {
	argument, policy, operator ruleTable

	defaults deliveryLimits // the per-key limits of the argument and the policy, as given
	ceiling  deliveryLimits // the per-key limits of the operator policy, as given
}

// schedulingSettings holds the keys and limits as one table gives them. Fields that the table does
// not set are zero, including a burst.
type schedulingSettings struct {
	keyFrom      keySource
	keyOrdered   bool
	keyLimits    deliveryLimits
	keyMaxLength int64
	keyRules     ruleTable
	queueLimits  deliveryLimits
}

// combineScheduling returns the effective settings. The stricter limit wins. For key-from, an
// argument beats an operator policy, which beats a policy.
func combineScheduling(argument, policy, operator *schedulingSettings) scheduling {
	c := scheduling{
		keyFrom:     cmp.Or(argument.keyFrom, operator.keyFrom, policy.keyFrom),
		queueLimits: argument.queueLimits.stricter(policy.queueLimits).cappedBy(operator.queueLimits),
	}
	if c.keyFrom.kind == keyNone {
		return c
	}
	defaults := argument.keyLimits.stricter(policy.keyLimits)
	c.keyLimits = defaults.cappedBy(operator.keyLimits)
	c.keyOrdered = argument.keyOrdered || policy.keyOrdered || operator.keyOrdered
	c.keyMaxLength = lowerLimit(argument.keyMaxLength, lowerLimit(policy.keyMaxLength, operator.keyMaxLength))
	if len(argument.keyRules.list)+len(policy.keyRules.list)+len(operator.keyRules.list) > 0 {
		c.keyRules = &keyRules{argument.keyRules, policy.keyRules, operator.keyRules, defaults, operator.keyLimits}
	}
	return c
}

func (c *scheduling) hasRules() bool { return c.keyRules != nil }

// ruleFor returns the effective weight and limits of any key. Each field of a rule replaces the
// per-key default. The operator policy's limits cap the result, and only its own rules lift them.
// The key's text is set only if the key has a rule.
func (c *scheduling) ruleFor(id [16]byte) keyRule {
	r := c.keyRules
	if r == nil {
		return keyRule{id: id, limits: c.keyLimits}
	}
	argument, _ := r.argument.find(id)
	policy, _ := r.policy.find(id)
	operator, _ := r.operator.find(id)
	return keyRule{
		id:     id,
		key:    cmp.Or(argument.key, policy.key, operator.key),
		weight: lowerLimit(argument.weight, lowerLimit(policy.weight, operator.weight)),
		paused: argument.paused || policy.paused || operator.paused,
		limits: argument.limits.stricter(policy.limits).or(r.defaults).cappedBy(operator.limits.or(r.ceiling)),
	}
}

// rules yields the effective rule of each named key once, in the same order on every replica.
func (c *scheduling) rules() iter.Seq[keyRule] {
	return func(yield func(keyRule) bool) {
		if c.keyRules == nil {
			return
		}
		tables := [...]ruleTable{c.keyRules.argument, c.keyRules.policy, c.keyRules.operator}
		for i, table := range tables {
			for _, rule := range table.list {
				seen := slices.ContainsFunc(tables[:i], func(earlier ruleTable) bool {
					_, ok := earlier.find(rule.id)
					return ok
				})
				if !seen && !yield(c.ruleFor(rule.id)) {
					return
				}
			}
		}
	}
}

// equal compares two settings by value.
func (c *scheduling) equal(other *scheduling) bool {
	a, b := *c, *other
	x, y := a.keyRules, b.keyRules
	a.keyRules, b.keyRules = nil, nil
	if x == nil || y == nil {
		return a == b && x == y
	}
	return a == b && x.defaults == y.defaults && x.ceiling == y.ceiling &&
		x.argument.sum == y.argument.sum && x.policy.sum == y.policy.sum && x.operator.sum == y.operator.sum
}

// stricter returns the stricter value of each limit.
func (l deliveryLimits) stricter(other deliveryLimits) deliveryLimits {
	burst := lowerLimit(l.rate.burst, other.rate.burst)
	if other.rate.stepNanos() > l.rate.stepNanos() {
		l.rate = other.rate
	}
	l.rate.burst, l.concurrency = burst, lowerLimit(l.concurrency, other.concurrency)
	return l
}

// or fills in the limits that are not set.
func (l deliveryLimits) or(defaults deliveryLimits) deliveryLimits {
	if l.rate.count == 0 {
		l.rate.count, l.rate.periodMillis = defaults.rate.count, defaults.rate.periodMillis
	}
	l.rate.burst, l.concurrency = cmp.Or(l.rate.burst, defaults.rate.burst), cmp.Or(l.concurrency, defaults.concurrency)
	return l
}

// cappedBy returns the effective limits under those of an operator policy. An operator's rate
// without a burst has a burst of 1, because a user could otherwise evade it with a large burst.
func (l deliveryLimits) cappedBy(operator deliveryLimits) deliveryLimits {
	if operator.rate.count > 0 {
		operator.rate.burst = max(operator.rate.burst, 1)
	}
	if l = l.stricter(operator); l.rate.count == 0 {
		l.rate.burst = 0
	} else {
		l.rate.burst = min(max(l.rate.burst, 1), burstNanosMax/l.rate.stepNanos())
	}
	return l
}

// lowerLimit returns the lower of two limits, where 0 means no limit.
func lowerLimit(a, b int64) int64 {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}
