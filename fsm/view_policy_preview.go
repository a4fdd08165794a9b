package fsm

import (
	"fmt"
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/regex"
)

// PolicyScope is a copy of the policies of one kind in a virtual host, and of the names that they
// can match. It stays valid while the state changes, so that matching many names against a pattern
// does not block Apply.
type PolicyScope struct {
	ranked  []*policy // a policy's name, rank and pattern never change
	objects []policyObject

	kind     policyKind
	backlogs []scopedBacklog
}

// policyObject is a queue or an exchange with the policy that applies to it.
type policyObject struct {
	name    string
	target  policyTargets
	current *policy
}

// PolicyScope returns the scope of the policies or the operator policies of a virtual host.
func (s *State) PolicyScope(vhost string, operator bool) PolicyScope {
	v, kind := s.vhosts[vhost], policyKindOf(operator)
	if v == nil {
		return PolicyScope{}
	}
	scope := PolicyScope{ranked: slices.Clone(v.policies[kind]), kind: kind}
	objects := make([]policyObject, 0, len(v.queues)+len(v.exchanges))
	//fsm:unordered the objects are only counted
	for _, q := range v.queues {
		if !q.isSystem() {
			o := policyObject{q.name, q.policyTarget(), q.policies[kind]}
			objects = append(objects, o)
			scope.addBacklog(q, o)
		}
	}
	//fsm:unordered the objects are only counted
	for _, x := range v.exchanges {
		objects = append(objects, policyObject{x.name, targetExchange, x.policies[kind]})
	}
	scope.objects = objects
	return scope
}

// PolicyPreview says which objects a policy would apply to, given that only one policy of each kind
// applies to an object.
type PolicyPreview struct {
	Applies   PolicyCounts  // objects that the policy would apply to
	Displaces []PolicyRival // policies that would apply to some of those objects without it
	LosesTo   []PolicyRival // policies that outrank it on objects that it matches
	Leaves    PolicyCounts  // objects that have the policy of this name now, and no longer match
}

// PolicyCounts counts the queues and exchanges that a policy affects.
type PolicyCounts struct{ Queues, Exchanges int }

// PolicyRival is another policy, with the number of objects for which the two compete.
type PolicyRival struct {
	Policy PolicyView
	PolicyCounts
}

func (c *PolicyCounts) add(target policyTargets) {
	if target == targetExchange {
		c.Exchanges++
	} else {
		c.Queues++
	}
}

// Preview returns what creating or replacing a policy would do. Rivals are sorted by rank.
func (scope PolicyScope) Preview(name, pattern, applyTo string, priority int64) (PolicyPreview, error) {
	candidate, err := candidatePolicy(name, pattern, applyTo, priority)
	if err != nil {
		return PolicyPreview{}, err
	}
	var preview PolicyPreview
	contested := make(map[*policy]*PolicyCounts, len(scope.ranked))
	for _, p := range scope.ranked {
		contested[p] = &PolicyCounts{}
	}
	for _, o := range scope.objects {
		if !candidate.matches(o.target, o.name) {
			if o.current != nil && o.current.name == name {
				preview.Leaves.add(o.target)
			}
			continue
		}
		rival := scope.rivalOf(name, &o)
		if rival == nil || candidate.compareRank(rival) < 0 {
			preview.Applies.add(o.target)
		}
		if rival != nil {
			contested[rival].add(o.target)
		}
	}
	for _, p := range scope.ranked {
		switch rival := (PolicyRival{p.view(), *contested[p]}); {
		case rival.PolicyCounts == PolicyCounts{}:
		case candidate.compareRank(p) < 0:
			preview.Displaces = append(preview.Displaces, rival)
		default:
			preview.LosesTo = append(preview.LosesTo, rival)
		}
	}
	return preview, nil
}

// candidatePolicy returns a policy without a definition.
func candidatePolicy(name, pattern, applyTo string, priority int64) (*policy, error) {
	candidate := &policy{name: name, priority: priority}
	if !candidate.setTargets(applyTo) {
		return nil, fmt.Errorf("unknown apply-to value '%s'", applyTo)
	}
	if len(pattern) > command.PatternBytesMax {
		return nil, fmt.Errorf("the pattern is longer than %d bytes", command.PatternBytesMax)
	}
	var err error
	if candidate.pattern, err = regex.CompileSimple(pattern); err != nil {
		return nil, fmt.Errorf("invalid pattern: %w", err)
	}
	return candidate, nil
}

// rivalOf returns the policy that would apply to an object without the named one, or nil.
func (scope PolicyScope) rivalOf(name string, o *policyObject) *policy {
	if o.current == nil || o.current.name != name {
		return o.current
	}
	for _, p := range scope.ranked {
		if p.name != name && p.matches(o.target, o.name) {
			return p
		}
	}
	return nil
}
