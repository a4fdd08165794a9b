package arguments

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"iter"
	"slices"
)

// Scheduling holds the effective keys and limits of a queue, combined from its arguments, its
// policy and its operator policy. The zero value means no keys and no limits. Without KeyFrom, all
// other key settings are zero. Compare values with Equal, because they contain pointers.
type Scheduling struct {
	KeyFrom      KeySource
	KeyOrdered   bool
	KeyLimits    Limits // for keys without a rule
	KeyMaxLength int64  // in ready messages; 0 means no limit
	QueueLimits  Limits

	// KeyRules is nil unless a key has a rule. Use RuleFor to read it.
	KeyRules *KeyRules
}

// KeySource says where a queue finds the key of a message.
type KeySource struct {
	Kind   KeySourceKind
	Header string // set if Kind is KeyHeader
}

// KeySourceKind is the part of a message that holds its key.
type KeySourceKind uint8

// These are the kinds of key sources.
const (
	KeyNone KeySourceKind = iota
	KeyHeader
	KeyRoutingKey
)

// Limits limits the deliveries of a key or of a queue.
type Limits struct {
	Concurrency int64 // in unacked messages; 0 means no limit
	Rate        Rate
}

// Rate allows Count deliveries per period, and up to Burst of them at once. A Count of 0 means no
// limit. In an effective limit, Burst is at least 1, and Burst steps take at most ten years, so
// that adding them to a time in nanoseconds cannot overflow.
type Rate struct{ Count, PeriodMillis, Burst int64 }

const (
	nanosPerMilli = 1_000_000
	burstNanosMax = ExpiryMillisMax * nanosPerMilli
)

// stepNanos returns the time between two deliveries, rounded up, or 0 if there is no limit.
func (r Rate) stepNanos() int64 {
	if r.Count == 0 {
		return 0
	}
	return (r.PeriodMillis*nanosPerMilli + r.Count - 1) / r.Count
}

// KeyRule holds the weight and the limits of one key.
type KeyRule struct {
	id     [16]byte // first half of the SHA-256 hash of the key
	key    string
	Weight int64 // 0 means not set
	Paused bool
	Limits Limits
}

// ruleTable is a parsed key-rules setting. Its rules contain only the fields that were given. It is
// never modified, so all queues of a policy share one list.
type ruleTable struct {
	list []KeyRule // sorted by ID
	// sum is a hash of the list. When a policy is replaced, each of its queues compares the old
	// rules with the new ones, which must not take time in proportion to their number.
	sum [sha256.Size]byte
}

// newRuleTable returns the table for a list that is sorted by ID.
func newRuleTable(list []KeyRule) ruleTable {
	if len(list) == 0 {
		return ruleTable{}
	}
	var b []byte
	for _, r := range list {
		paused := byte(0)
		if r.Paused {
			paused = 1
		}
		b = append(append(b, r.id[:]...), paused)
		rate := r.Limits.Rate
		for _, n := range [...]int64{r.Weight, r.Limits.Concurrency, rate.Count, rate.PeriodMillis, rate.Burst} {
			b = binary.AppendVarint(b, n)
		}
	}
	return ruleTable{list, sha256.Sum256(b)}
}

func (t *ruleTable) find(id [16]byte) (KeyRule, bool) {
	i, ok := slices.BinarySearchFunc(t.list, id, func(r KeyRule, id [16]byte) int {
		return bytes.Compare(r.id[:], id[:])
	})
	if !ok {
		return KeyRule{}, false
	}
	return t.list[i], true
}

// KeyRules holds what is needed to compute the effective rule of a key. Rules are combined on
// lookup, because combining them in advance would copy a policy's rules for each of its queues.
type KeyRules struct {
	argument, policy, operator ruleTable

	defaults Limits // the per-key limits of the argument and the policy, as given
	ceiling  Limits // the per-key limits of the operator policy, as given
}

// SchedulingSettings holds the keys and limits as one table gives them. Fields that the table does
// not set are zero, including a burst.
type SchedulingSettings struct {
	KeyFrom      KeySource
	KeyOrdered   bool
	keyLimits    Limits
	keyMaxLength int64
	keyRules     ruleTable
	queueLimits  Limits
}

// CombineScheduling returns the effective settings. The stricter limit wins. For key-from, an
// argument beats an operator policy, which beats a policy.
func CombineScheduling(argument, policy, operator *SchedulingSettings) Scheduling {
	c := Scheduling{
		KeyFrom:     cmp.Or(argument.KeyFrom, operator.KeyFrom, policy.KeyFrom),
		QueueLimits: argument.queueLimits.stricter(policy.queueLimits).cappedBy(operator.queueLimits),
	}
	if c.KeyFrom.Kind == KeyNone {
		return c
	}
	defaults := argument.keyLimits.stricter(policy.keyLimits)
	c.KeyLimits = defaults.cappedBy(operator.keyLimits)
	c.KeyOrdered = argument.KeyOrdered || policy.KeyOrdered || operator.KeyOrdered
	c.KeyMaxLength = lowerLimit(argument.keyMaxLength, lowerLimit(policy.keyMaxLength, operator.keyMaxLength))
	if len(argument.keyRules.list)+len(policy.keyRules.list)+len(operator.keyRules.list) > 0 {
		c.KeyRules = &KeyRules{argument.keyRules, policy.keyRules, operator.keyRules, defaults, operator.keyLimits}
	}
	return c
}

// HasRules reports whether any key has a rule.
func (c *Scheduling) HasRules() bool { return c.KeyRules != nil }

// RuleFor returns the effective weight and limits of any key. Each field of a rule replaces the
// per-key default. The operator policy's limits cap the result, and only its own rules lift them.
// The key's text is set only if the key has a rule.
func (c *Scheduling) RuleFor(id [16]byte) KeyRule {
	r := c.KeyRules
	if r == nil {
		return KeyRule{id: id, Limits: c.KeyLimits}
	}
	argument, _ := r.argument.find(id)
	policy, _ := r.policy.find(id)
	operator, _ := r.operator.find(id)
	return KeyRule{
		id:     id,
		key:    cmp.Or(argument.key, policy.key, operator.key),
		Weight: lowerLimit(argument.Weight, lowerLimit(policy.Weight, operator.Weight)),
		Paused: argument.Paused || policy.Paused || operator.Paused,
		Limits: argument.Limits.stricter(policy.Limits).or(r.defaults).cappedBy(operator.Limits.or(r.ceiling)),
	}
}

// rules yields the effective rule of each named key once, in the same order on every replica.
func (c *Scheduling) rules() iter.Seq[KeyRule] {
	return func(yield func(KeyRule) bool) {
		if c.KeyRules == nil {
			return
		}
		tables := [...]ruleTable{c.KeyRules.argument, c.KeyRules.policy, c.KeyRules.operator}
		for i, table := range tables {
			for _, rule := range table.list {
				seen := slices.ContainsFunc(tables[:i], func(earlier ruleTable) bool {
					_, ok := earlier.find(rule.id)
					return ok
				})
				if !seen && !yield(c.RuleFor(rule.id)) {
					return
				}
			}
		}
	}
}

// HasKeyRates reports whether any key has a rate limit. It reads all rules.
func (c *Scheduling) HasKeyRates() bool {
	for rule := range c.rules() {
		if rule.Limits.Rate.Count > 0 {
			return true
		}
	}
	return c.KeyLimits.Rate.Count > 0
}

// PausedKeys returns the IDs of the keys that a rule pauses.
func (c *Scheduling) PausedKeys() (ids [][16]byte) {
	for rule := range c.rules() {
		if rule.Paused {
			ids = append(ids, rule.id)
		}
	}
	return ids
}

// Equal compares two settings by value.
func (c *Scheduling) Equal(other *Scheduling) bool {
	a, b := *c, *other
	x, y := a.KeyRules, b.KeyRules
	a.KeyRules, b.KeyRules = nil, nil
	if x == nil || y == nil {
		return a == b && x == y
	}
	return a == b && x.defaults == y.defaults && x.ceiling == y.ceiling &&
		x.argument.sum == y.argument.sum && x.policy.sum == y.policy.sum && x.operator.sum == y.operator.sum
}

// stricter returns the stricter value of each limit.
func (l Limits) stricter(other Limits) Limits {
	burst := lowerLimit(l.Rate.Burst, other.Rate.Burst)
	if other.Rate.stepNanos() > l.Rate.stepNanos() {
		l.Rate = other.Rate
	}
	l.Rate.Burst, l.Concurrency = burst, lowerLimit(l.Concurrency, other.Concurrency)
	return l
}

// or fills in the limits that are not set.
func (l Limits) or(defaults Limits) Limits {
	if l.Rate.Count == 0 {
		l.Rate.Count, l.Rate.PeriodMillis = defaults.Rate.Count, defaults.Rate.PeriodMillis
	}
	l.Rate.Burst, l.Concurrency = cmp.Or(l.Rate.Burst, defaults.Rate.Burst), cmp.Or(l.Concurrency, defaults.Concurrency)
	return l
}

// cappedBy returns the effective limits under those of an operator policy. An operator's rate
// without a burst has a burst of 1, because a user could otherwise evade it with a large burst.
func (l Limits) cappedBy(operator Limits) Limits {
	if operator.Rate.Count > 0 {
		operator.Rate.Burst = max(operator.Rate.Burst, 1)
	}
	if l = l.stricter(operator); l.Rate.Count == 0 {
		l.Rate.Burst = 0
	} else {
		l.Rate.Burst = min(max(l.Rate.Burst, 1), burstNanosMax/l.Rate.stepNanos())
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

// EqualKeyLimits reports whether two settings give every key the same weight and limits.
func (c *Scheduling) EqualKeyLimits(other *Scheduling) bool {
	a := Scheduling{KeyLimits: c.KeyLimits, KeyRules: c.KeyRules}
	b := Scheduling{KeyLimits: other.KeyLimits, KeyRules: other.KeyRules}
	return a.Equal(&b)
}

// ThrottlesNamedKeys reports whether a key that has a rule is paused or has a rate.
func (c *Scheduling) ThrottlesNamedKeys() bool {
	for rule := range c.rules() {
		if rule.Paused || rule.Limits.Rate.Count > 0 {
			return true
		}
	}
	return false
}
