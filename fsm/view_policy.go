package fsm

import (
	"maps"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// PolicyView describes a policy or an operator policy.
type PolicyView struct {
	VHost, Name, Pattern, ApplyTo string
	Priority                      int64
	Definition                    []byte // encoded table; must not be modified
}

// AppliedPolicy describes the policies that apply to a queue or an exchange.
type AppliedPolicy struct {
	Policy, OperatorPolicy string // names; empty if no such policy applies
	// Definition is the combined definition as an encoded table, or nil. It leaves out key-rules,
	// which is too large to copy for every queue.
	Definition []byte

	keyRules [policyKindCount]content.Table // shared with the policies, which never modify them
}

// HasKeyRules reports whether one of the policies has key-rules.
func (a *AppliedPolicy) HasKeyRules() bool {
	return a.keyRules[userPolicy] != nil || a.keyRules[operatorPolicy] != nil
}

// KeyRules returns the rules of both policies. If both name a key, it returns the operator policy's
// rule. SchedulingView.Rules has the rules that are in effect.
func (a *AppliedPolicy) KeyRules() content.Table {
	rules := slices.Concat(a.keyRules[operatorPolicy], a.keyRules[userPolicy])
	slices.SortStableFunc(rules, func(a, b content.Field) int { return strings.Compare(a.Name, b.Name) })
	return slices.CompactFunc(rules, func(a, b content.Field) bool { return a.Name == b.Name })
}

// Policies returns the policies or the operator policies of a virtual host, or of all virtual hosts
// if vhost is empty. They are sorted by virtual host and then by rank.
func (s *State) Policies(vhost string, operator bool) []PolicyView {
	var views []PolicyView
	for _, name := range slices.Sorted(maps.Keys(s.vhosts)) {
		if vhost != "" && vhost != name {
			continue
		}
		for _, p := range s.vhosts[name].policies[policyKindOf(operator)] {
			views = append(views, p.view())
		}
	}
	return views
}

// Policy returns the policy or the operator policy with the given name.
func (s *State) Policy(vhost, name string, operator bool) (PolicyView, bool) {
	v := s.vhosts[vhost]
	if v == nil {
		return PolicyView{}, false
	}
	p := v.policyNamed(policyKindOf(operator), name)
	if p == nil {
		return PolicyView{}, false
	}
	return p.view(), true
}

// ExchangePolicy returns the policies that apply to an exchange. It returns the zero value for the
// default exchange and for an exchange that does not exist.
func (s *State) ExchangePolicy(vhost, name string) AppliedPolicy {
	v := s.vhosts[vhost]
	if v == nil || v.exchanges[name] == nil {
		return AppliedPolicy{}
	}
	return v.exchanges[name].applied(feature.Level3)
}

func (p *policy) view() PolicyView {
	return PolicyView{
		VHost: p.vhost.name, Name: p.name, Pattern: p.source, ApplyTo: p.applyTo(), Priority: p.priority, Definition: p.encoded,
	}
}

func (ps *policyState) applied(level uint32) (a AppliedPolicy) {
	if p := ps.policies[userPolicy]; p != nil {
		a.Policy = p.name
	}
	if p := ps.policies[operatorPolicy]; p != nil {
		a.OperatorPolicy = p.name
	}
	if definition := ps.definition(level); definition != nil {
		a.Definition = definition.Without(arguments.KeyRulesKey).Append(nil)
	}
	for kind, p := range ps.policies {
		if p != nil {
			rules, _ := p.definition.Get(arguments.KeyRulesKey)
			a.keyRules[kind], _ = rules.(content.Table)
		}
	}
	return a
}
