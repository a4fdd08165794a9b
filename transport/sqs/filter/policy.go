// Package filter implements the filter policies of Amazon SNS, which select the messages that a
// subscription receives.
//
// Parse turns a policy into a list of alternatives, one for each way of choosing among its "$or"
// branches. A message matches if it satisfies every key of one alternative. A Policy is immutable
// and may be shared. A Message belongs to one goroutine. It is indexed once, however many policies
// examine it, and it limits the total work that they may do.
//
// Start reading at Parse and Policy.Match.
package filter

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"unicode/utf8"
)

// Scope is the part of a message that a policy examines.
type Scope uint8

// These are the values of the subscription attribute FilterPolicyScope.
const (
	MessageAttributes Scope = iota
	MessageBody
)

// These are the limits of a policy, as in SNS.
const (
	BytesMax        = 256 << 10
	keysMax         = 5
	combinationsMax = 150
)

// alternativeKeysMax is the width of a keySet. An alternative can only have more than keysMax keys
// through nested objects and "$or" branches.
const alternativeKeysMax = 64

// ErrNested is the error for a nested policy whose scope is MessageAttributes.
var ErrNested = errors.New("the scope MessageAttributes does not support a nested filter policy")

var (
	errTooComplex  = fmt.Errorf("filter policy is too complex: it may have at most %d combinations of values", combinationsMax)
	errTooManyKeys = fmt.Errorf("filter policy can not have more than %d keys", keysMax)
)

// Policy is a parsed filter policy. A nil Policy matches every message.
type Policy struct {
	scope        Scope
	alternatives []alternative
	manyKeys     bool
}

// alternative is a list of keys that must all match.
type alternative struct {
	keys         []*key
	combinations int
}

// key is a property of a message, with the conditions of which its value must meet one.
type key struct {
	path       string // the names from the outermost object inward, joined by dots
	conditions []condition
	orAbsent   bool // {"exists": false} is among the conditions
}

// Parse parses the JSON text of a policy. It returns nil for an empty text or an empty object,
// which both mean that there is no filter.
func Parse(text string, scope Scope) (*Policy, error) {
	switch {
	case text == "":
		return nil, nil
	case len(text) > BytesMax:
		return nil, fmt.Errorf("filter policy is longer than %d bytes", BytesMax)
	case !utf8.ValidString(text):
		return nil, errors.New("filter policy is not valid UTF-8")
	}
	var root any
	if err := json.Unmarshal([]byte(text), &root); err != nil {
		return nil, fmt.Errorf("failed to parse JSON: %w", err)
	}
	object, ok := root.(map[string]any)
	if !ok {
		return nil, errors.New("filter policy must be a JSON object")
	}
	if len(object) == 0 {
		return nil, nil
	}
	p := parser{scope: scope, paths: map[string]bool{}}
	alternatives, err := p.object(object, "", 1)
	if err != nil {
		return nil, err
	}
	manyKeys := len(p.paths) > keysMax
	if manyKeys && len(object) > keysMax { // As in SNS, only the keys at the top level count.
		return nil, errTooManyKeys
	}
	return &Policy{scope: scope, alternatives: alternatives, manyKeys: manyKeys}, nil
}

// HasManyKeys reports whether the policy has more than five keys if the nested ones are counted.
// Releases before feature level 5 consider such a policy invalid.
func (p *Policy) HasManyKeys() bool { return p != nil && p.manyKeys }

// parser holds the state of one call of Parse.
type parser struct {
	scope Scope
	paths map[string]bool // the distinct keys so far
}

// object returns the alternatives of an object, whose members must all match. prefix is the start
// of their paths, and depth is their level of nesting.
func (p *parser) object(object map[string]any, prefix string, depth int) ([]alternative, error) {
	if len(object) == 0 {
		return nil, errors.New("empty objects are not allowed")
	}
	if depth > combinationsMax {
		return nil, errTooComplex
	}
	all := []alternative{{combinations: 1}}
	for _, name := range slices.Sorted(maps.Keys(object)) {
		member, err := p.member(name, object[name], prefix, depth)
		if err == nil {
			all, err = product(all, member)
		}
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

func (p *parser) member(name string, value any, prefix string, depth int) ([]alternative, error) {
	switch value := value.(type) {
	case map[string]any:
		if p.scope == MessageAttributes {
			return nil, nestedError(name, value)
		}
		return p.object(value, prefix+name+".", depth+1)
	case []any:
		if name == "$or" && isBranchList(value) {
			return p.branches(value, prefix, depth)
		}
		return p.key(prefix+name, value, depth)
	}
	return nil, notAList(name)
}

func notAList(name string) error { return fmt.Errorf("%.100q must be an object or an array", name) }

// nestedError explains an object where the scope allows only an array. A condition that lacks its
// brackets is a more likely mistake than a wrong scope.
func nestedError(name string, object map[string]any) error {
	for _, inner := range slices.Sorted(maps.Keys(object)) {
		switch object[inner].(type) {
		case map[string]any, []any:
		default:
			return fmt.Errorf("%w; the conditions of %.100q belong in an array", notAList(inner), name)
		}
	}
	return ErrNested
}

// isBranchList reports whether the value of "$or" lists policies. As in SNS, "$or" is an ordinary
// key unless it has at least two objects, none of which has the name of an operator as a key.
func isBranchList(list []any) bool {
	for _, element := range list {
		object, ok := element.(map[string]any)
		if !ok || slices.ContainsFunc(operators, func(name string) bool { _, has := object[name]; return has }) {
			return false
		}
	}
	return len(list) >= 2
}

func (p *parser) branches(list []any, prefix string, depth int) (all []alternative, _ error) {
	for _, branch := range list {
		alternatives, err := p.object(branch.(map[string]any), prefix, depth)
		if err != nil {
			return nil, err
		}
		if all = append(all, alternatives...); combinations(all) > combinationsMax {
			return nil, errTooComplex
		}
	}
	return all, nil
}

// key parses the conditions of one key. As in SNS, each counts once for every level of nesting.
func (p *parser) key(path string, list []any, depth int) ([]alternative, error) {
	p.paths[path] = true
	switch {
	case len(list) == 0:
		return nil, fmt.Errorf("key %.100q: empty arrays are not allowed", path)
	case len(list)*depth > combinationsMax:
		return nil, errTooComplex
	}
	k := &key{path: path}
	for _, element := range list {
		if err := k.add(element); err != nil {
			return nil, fmt.Errorf("key %.100q: %w", path, err)
		}
	}
	return []alternative{{keys: []*key{k}, combinations: len(list) * depth}}, nil
}

// product returns the alternatives for matching both one of left and one of right.
func product(left, right []alternative) (both []alternative, _ error) {
	if combinations(left)*combinations(right) > combinationsMax {
		return nil, errTooComplex
	}
	for _, l := range left {
		for _, r := range right {
			if len(l.keys)+len(r.keys) > alternativeKeysMax {
				return nil, errTooManyKeys
			}
			both = append(both, alternative{slices.Concat(l.keys, r.keys), l.combinations * r.combinations})
		}
	}
	return both, nil
}

func combinations(alternatives []alternative) (n int) {
	for _, a := range alternatives {
		n += a.combinations
	}
	return n
}
