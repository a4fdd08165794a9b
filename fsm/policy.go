package fsm

import (
	"cmp"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/attribute"
	"github.com/triagemq/triagemq/fsm/internal/auth"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/regex"
	"github.com/triagemq/triagemq/fsm/store"
)

// policy sets arguments for the queues and exchanges whose names match its pattern. At most one
// policy and one operator policy apply to an object, each the highest-ranking match of its kind.
// The matches and the resulting arguments are derived state.
type policy struct {
	kernel.DigestState
	vhost    *vhost
	kind     policyKind
	name     string
	source   string // text of the pattern
	targets  policyTargets
	priority int64
	encoded  []byte // encoded definition

	pattern    regex.Pattern                // derived
	definition content.Table                // derived
	scheduling arguments.SchedulingSettings // derived
	jobs       arguments.JobKeeping         // derived
}

// policyKind distinguishes user policies from operator policies. A virtual host ranks each kind
// separately.
type policyKind uint8

const (
	userPolicy policyKind = iota
	operatorPolicy
	policyKindCount
)

func policyKindOf(operator bool) policyKind {
	if operator {
		return operatorPolicy
	}
	return userPolicy
}

// policyTargets is a bit set of the object types that a policy applies to.
type policyTargets uint8

const (
	targetClassicQueue policyTargets = 1 << iota
	targetQuorumQueue
	targetExchange
	// targetStream is never part of a policy's targets, whose encoding is older than streams. See
	// appliesToStreams.
	targetStream
)

// applyToValues maps RabbitMQ's apply-to values to object types.
var applyToValues = [...]struct {
	word     string
	subjects policyTargets
}{
	{"all", targetClassicQueue | targetQuorumQueue | targetExchange},
	{"queues", targetClassicQueue | targetQuorumQueue},
	{"classic_queues", targetClassicQueue},
	{"quorum_queues", targetQuorumQueue},
	{"streams", 0},
	{"exchanges", targetExchange},
}

func (p *policy) applyTo() string {
	for _, a := range applyToValues {
		if a.subjects == p.targets {
			return a.word
		}
	}
	return ""
}

func (p *policy) matches(kind policyTargets, name string) bool {
	return (p.targets&kind != 0 || kind == targetStream && p.appliesToStreams()) && p.pattern.Matches(name)
}

// compareRank orders policies of the same kind, with the winning policy first.
func (p *policy) compareRank(other *policy) int {
	return cmp.Or(cmp.Compare(other.priority, p.priority), strings.Compare(p.name, other.name))
}

// policyState holds the policies that apply to a queue or an exchange.
type policyState struct {
	policies [policyKindCount]*policy // derived
}

func (v *vhost) policyCount() (n int) {
	for _, ranked := range v.policies {
		n += len(ranked)
	}
	return n
}

func (v *vhost) policyNamed(f policyKind, name string) *policy {
	for _, p := range v.policies[f] {
		if p.name == name {
			return p
		}
	}
	return nil
}

// policyFor returns the policy of the given kind that applies to an object, or nil.
func (v *vhost) policyFor(f policyKind, kind policyTargets, name string) *policy {
	for _, p := range v.policies[f] {
		if p.matches(kind, name) {
			return p
		}
	}
	return nil
}

// matchPolicies finds the policies for a new object and reports whether there are any.
func (ps *policyState) matchPolicies(v *vhost, kind policyTargets, name string) (found bool) {
	for f := range policyKindCount {
		ps.policies[f] = v.policyFor(f, kind, name)
		found = found || ps.policies[f] != nil
	}
	return found
}

// updatePolicies updates an object's policies after old was removed and replacement was added, and
// reports whether the object is affected. Either policy may be nil. For most objects it matches at
// most one pattern.
func (ps *policyState) updatePolicies(v *vhost, kind policyTargets, name string, old, replacement *policy) (changed bool) {
	var f policyKind
	if old != nil {
		f = old.kind
	} else {
		f = replacement.kind
	}
	current := ps.policies[f]
	switch {
	case current == old && old != nil:
		ps.policies[f] = v.policyFor(f, kind, name)
	case replacement == nil || current != nil && current.compareRank(replacement) < 0 || !replacement.matches(kind, name):
		return false
	default:
		ps.policies[f] = replacement
	}
	return true
}

func (s *State) putPolicy(c *command.PutPolicy) *refusal {
	v := s.vhosts[c.VHost]
	if v == nil {
		return kernel.NoVHost(c.VHost)
	}
	p, r := s.checkPolicy(v, c)
	if r != nil {
		return r
	}
	old := v.policyNamed(p.kind, p.name)
	if old != nil {
		s.removePolicy(old)
	}
	s.addPolicy(p)
	s.policyChanged(v, old, p)
	return nil
}

// checkPolicy returns the policy that a command would set, and changes nothing.
func (s *State) checkPolicy(v *vhost, c *command.PutPolicy) (*policy, *refusal) {
	if r := auth.CheckPatternComplexity(s.env.Level, c.Pattern); r != nil {
		return nil, r
	}
	p, r := newPolicy(v, c, s.env.Level)
	if r != nil {
		return nil, r
	}
	// An operator policy may be needed to rein in a virtual host that is at its quota.
	if r := s.checkPolicyAge(p); r != nil || p.kind == operatorPolicy {
		return p, r
	}
	return p, v.meter.Check(kernel.Policies, p.memoryBytes()-v.policyNamed(p.kind, p.name).memoryBytes())
}

func (s *State) deletePolicy(c *command.DeletePolicy) *refusal {
	v := s.vhosts[c.VHost]
	if v == nil {
		return kernel.NoVHost(c.VHost)
	}
	p := v.policyNamed(policyKindOf(c.Operator), c.Name)
	if p == nil {
		return refuse(NotFound, "policy '%s' not found in vhost '%s'", c.Name, c.VHost)
	}
	s.removePolicy(p)
	s.policyChanged(v, p, nil)
	return nil
}

// newPolicy validates a policy and compiles it.
func newPolicy(v *vhost, c *command.PutPolicy, level uint32) (*policy, *refusal) {
	p := &policy{
		vhost: v, kind: policyKindOf(c.Operator), name: c.Name, source: c.Pattern, priority: c.Priority,
		encoded: c.Definition, definition: kernel.TableOf(c.Definition),
	}
	return p, validatePolicy(p, c, level)
}

func (v *vhost) insertPolicy(p *policy) {
	ranked := &v.policies[p.kind]
	at, _ := slices.BinarySearchFunc(*ranked, p, (*policy).compareRank)
	*ranked = slices.Insert(*ranked, at, p)
}

func (s *State) addPolicy(p *policy) {
	p.vhost.insertPolicy(p)
	p.vhost.meter.Add(kernel.Policies, p.memoryBytes())
	s.env.MarkDirty(p)
}

func (s *State) removePolicy(p *policy) {
	ranked := &p.vhost.policies[p.kind]
	*ranked = slices.DeleteFunc(*ranked, func(other *policy) bool { return other == p })
	p.vhost.meter.Add(kernel.Policies, -p.memoryBytes())
	s.env.MarkRemoved(p)
}

// sortedPolicies returns all policies, sorted by virtual host, kind and rank.
func (s *State) sortedPolicies() (list []*policy) {
	for _, v := range kernel.BySerial(s.vhosts) {
		for f := range v.policies {
			list = append(list, v.policies[f]...)
		}
	}
	return list
}

// dropPolicies removes the policies of a virtual host that is being deleted.
func (s *State) dropPolicies(v *vhost) {
	for f := range v.policies {
		for _, p := range v.policies[f] {
			s.env.MarkRemoved(p)
		}
		v.policies[f] = nil
	}
}

// policyChanged reconfigures the objects that a policy change affects. Queues are reconfigured in
// order of creation.
func (s *State) policyChanged(v *vhost, old, replacement *policy) {
	var queues []*queue
	//fsm:unordered sorted by serial below
	for _, q := range v.queues {
		if !q.isSystem() && q.updatePolicies(v, q.policyTarget(), q.name, old, replacement) {
			queues = append(queues, q)
		}
	}
	s.env.Work += kernel.WorkPattern * (len(v.queues) + len(v.exchanges))
	if old != nil { // the queues of the old policy were matched against all others
		s.env.Work += kernel.WorkPattern * len(queues) * v.policyCount()
	}
	s.env.Work += kernel.WorkObject * len(queues)
	s.reconfigureAll(kernel.SortBySerial(queues))
	//fsm:unordered the objects do not affect one another
	for _, x := range v.exchanges {
		if x.updatePolicies(v, targetExchange, x.name, old, replacement) {
			x.reconfigure()
		}
	}
	s.topologyChanged() // alternate exchanges may have changed
	s.configureJobRecords(v)
}

// reconfigureAll recomputes the effective arguments of queues, which must be sorted by serial.
func (s *State) reconfigureAll(queues []*queue) {
	var timeoutChanged []*queue
	known := make(map[effectiveKey]arguments.Queue) // many queues have the same arguments
	for _, q := range queues {
		key := effectiveKey{
			string(q.arguments), string(q.overrides), q.policies, q.defaults(), q.attributes.Settings, q.topicConfig(),
		}
		args, ok := known[key]
		if !ok {
			args = q.effectiveArguments(s.env.Level)
			known[key] = args
		}
		if s.reconfigure(q, args) {
			timeoutChanged = append(timeoutChanged, q)
		}
	}
	s.rearmTimeouts(timeoutChanged)
}

// effectiveKey holds everything that a queue's effective arguments depend on.
type effectiveKey struct {
	arguments string
	overrides string
	policies  [policyKindCount]*policy
	defaults  *vhostDefaults
	settings  attribute.Settings
	config    string
}

// topicConfig returns the encoded settings of a stream, or "" if it has none or is not a stream.
func (q *queue) topicConfig() string {
	if !q.args.Stream.On {
		return ""
	}
	return string(q.attributes.Values)
}

// policyTarget returns the queue's type for the apply-to field of policies. Classic and quorum
// queues share one implementation.
func (q *queue) policyTarget() policyTargets {
	if q.args.Stream.On {
		return targetStream
	}
	if q.args.Quorum {
		return targetQuorumQueue
	}
	return targetClassicQueue
}

// isSystem reports whether the broker created the queue itself. Policies do not apply to system
// queues, because a TTL for all queues would discard the messages that triagemq.dead must keep.
func (q *queue) isSystem() bool { return IsOwnQueue(q.name) }

// IsOwnQueue reports whether a name belongs to a system queue, which the broker creates when it
// needs it.
func IsOwnQueue(name string) bool { return strings.HasPrefix(name, systemPrefix) }

// applyQueuePolicies applies the matching policies and the virtual host's defaults to a new queue.
func (s *State) applyQueuePolicies(q *queue) {
	if q.isSystem() {
		return
	}
	s.env.Work += kernel.WorkPattern * q.vhost.policyCount()
	hasPolicy := q.policyState.matchPolicies(q.vhost, q.policyTarget(), q.name)
	if hasPolicy || q.overrides != nil || q.attributes.Groups || q.topicConfig() != "" {
		q.args = q.effectiveArguments(s.env.Level)
	} else {
		q.args.ApplyDefaults(q.defaultValues())
	}
}

// applyExchangePolicies applies the matching policies to a new exchange.
func (s *State) applyExchangePolicies(x *exchange) {
	s.env.Work += kernel.WorkPattern * x.vhost.policyCount()
	x.policyState.matchPolicies(x.vhost, targetExchange, x.name)
	x.reconfigure()
}

// reconfigure recomputes the alternate exchange after the exchange's policies have changed.
func (x *exchange) reconfigure() {
	t := kernel.TableOf(x.arguments)
	if _, declared := t.Get(arguments.ArgAlternate); !declared {
		t = x.definition(feature.Level3) // the level matters only for queues
	}
	x.alternate = alternateOf(t)
}

// reconfigure sets a queue's effective arguments, which also apply to the messages that it already
// contains. It reports whether a new consumer timeout requires checking the unacked deliveries.
func (s *State) reconfigure(q *queue, args arguments.Queue) (timeoutChanged bool) {
	old := q.args
	if q.args = args; q.stream != nil {
		s.trimStream(q.stream)
		s.reconfigurePartitions(q.stream)
		s.cancelOutdatedPasses(q.stream, &old.Stream.Topic)
		return false
	}
	s.configureScheduler(q, &old.Scheduling)
	s.scheduleDispatch(q) // the length limit may be lower
	if q.args.Expires != old.Expires {
		s.resetQueueExpiry(q)
	}
	if q.args.ConsumerTimeout == old.ConsumerTimeout {
		return false
	}
	for _, c := range q.consumers {
		if !c.ownTimeout {
			c.timeoutMillis = q.args.ConsumerTimeout
			s.env.MarkDirty(c)
		}
	}
	return q.args.ConsumerTimeout > 0
}

// rearmTimeouts makes the next Tick check for timeouts on all channels that have unacked messages
// from the given queues.
func (s *State) rearmTimeouts(queues []*queue) {
	channels := make(map[uint64]bool)
	for _, q := range queues {
		for _, gen := range q.generations {
			gen.messages.EachHeld(func(_ store.Entry, info store.Info) bool {
				if info.Hold.Channel != 0 { // a lease has no consumer timeout
					channels[info.Hold.Channel] = true
				}
				return true
			})
		}
	}
	if len(channels) == 0 {
		return
	}
	s.env.Work += kernel.WorkObject * s.env.Digest.Objects
	for _, ch := range s.collectObjects().channels {
		if channels[ch.serial] && !ch.failed {
			ch.minTimeoutMillis = 0
			s.env.Arm(ch, s.env.NowMillis)
		}
	}
}
