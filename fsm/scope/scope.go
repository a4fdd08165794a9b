// Package scope parses and evaluates the scopes with which a token carries its own rights. They
// have RabbitMQ's syntax, without the prefix that names the broker:
//
//	tag:TAG
//	ACCESS:VHOST/NAME
//	ACCESS:VHOST/NAME/ROUTING-KEY
//
// ACCESS is configure, write or read. The other parts are percent-encoded patterns that must match
// a whole name. In a pattern, * matches any text, and {vhost} stands for the virtual host.
//
// The package is pure, like package fsm. Replicas evaluate scopes when they apply commands, so a
// change to the syntax needs a new feature level. Start reading at Parse.
package scope

import (
	"errors"
	"slices"
	"strings"
)

// Access is one of AMQP's three kinds of access to a queue or an exchange.
type Access uint8

// These are the kinds of access.
const (
	Configure Access = iota
	Write
	Read
)

var accessNames = [...]string{Configure: "configure", Write: "write", Read: "read"}

func (a Access) String() string { return accessNames[a] }

// Scope is either a tag or a permission.
type Scope struct {
	tag              string // "" for a permission
	access           Access
	vhost, name, key string // valid patterns, still encoded
}

var errSyntax = errors.New("expected tag:TAG, or configure, write or read followed by :VHOST/NAME")

// Parse parses one scope.
func Parse(text string) (Scope, error) {
	kind, rest, _ := strings.Cut(text, ":")
	if rest == "" || strings.Contains(text, " ") {
		return Scope{}, errSyntax
	}
	if kind == "tag" {
		return Scope{tag: rest}, nil
	}
	access := slices.Index(accessNames[:], kind)
	parts := strings.Split(rest, "/")
	if len(parts) == 2 {
		parts = append(parts, "*")
	}
	if access < 0 || len(parts) != 3 {
		return Scope{}, errSyntax
	}
	if parts[0] == "" {
		return Scope{}, errors.New("the virtual host is empty; write the virtual host / as %2F")
	}
	if _, ok := unescape(rest); !ok {
		return Scope{}, errors.New("% must be followed by two hexadecimal digits")
	}
	return Scope{access: Access(access), vhost: parts[0], name: parts[1], key: parts[2]}, nil
}

// Set holds all scopes of a token.
type Set []Scope

// ParseSet parses scopes that are separated by spaces. An invalid scope grants nothing.
func ParseSet(text string) (set Set) {
	for one := range strings.SplitSeq(text, " ") {
		if s, err := Parse(one); err == nil {
			set = append(set, s)
		}
	}
	return set
}

// Tags returns the user tags that the set grants.
func (set Set) Tags() (tags []string) {
	for _, s := range set {
		if s.tag != "" {
			tags = append(tags, s.tag)
		}
	}
	return tags
}

// In returns the rules of each kind of access in a virtual host. ok is false if there are none, in
// which case the token's holder may not connect to it.
func (set Set) In(vhost string) (rules [len(accessNames)]Rules, ok bool) {
	escaped := Escape(vhost)
	compile := func(p string) wildcard { return newWildcard(strings.ReplaceAll(p, "{vhost}", escaped)) }
	for _, s := range set {
		if s.tag == "" && compile(s.vhost).matches(vhost) {
			rules[s.access] = append(rules[s.access], rule{name: compile(s.name), key: compile(s.key)})
			ok = true
		}
	}
	return rules, ok
}

// Rules holds the scopes for one kind of access in one virtual host. It never changes.
type Rules []rule

type rule struct{ name, key wildcard }

// Allows reports whether a rule matches the name of a queue or an exchange.
func (rules Rules) Allows(name string) bool {
	return slices.ContainsFunc(rules, func(r rule) bool { return r.name.matches(name) })
}

// AllowsAll reports whether a rule matches every name.
func (rules Rules) AllowsAll() bool {
	return slices.ContainsFunc(rules, func(r rule) bool { return r.name.matchesAll() })
}

// AllowsKey reports whether a rule matches both a topic exchange and a routing key.
func (rules Rules) AllowsKey(exchange, key string) bool {
	return slices.ContainsFunc(rules, func(r rule) bool { return r.name.matches(exchange) && r.key.matches(key) })
}

// AllowsAllKeys reports whether a rule matches a topic exchange with every routing key.
func (rules Rules) AllowsAllKeys(exchange string) bool {
	return slices.ContainsFunc(rules, func(r rule) bool { return r.name.matches(exchange) && r.key.matchesAll() })
}

// Covers reports whether every name pattern of other is also one of rules. It may return false
// although rules allows every name that other allows.
func (rules Rules) Covers(other Rules) bool {
	for _, theirs := range other {
		if !slices.ContainsFunc(rules, func(r rule) bool { return slices.Equal(r.name, theirs.name) }) {
			return false
		}
	}
	return true
}
