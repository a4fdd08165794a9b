package fsm

import (
	"slices"

	"github.com/triagemq/triagemq/fsm/scope"
)

// Principal says who acts in a virtual host, with which rights and until when. Connections, HTTP
// requests, access keys, schedules and long moves all act as one.
type Principal struct {
	VHost, User string
	// Scopes holds the rights that a token carries, separated by spaces (see package scope). If it
	// is empty, the principal has the rights that the stored user has at the time of each check.
	// Otherwise User need not be stored, and a stored user of that name adds only its limits.
	Scopes string
	// UntilMillis is the time at which the principal's sessions are closed, or 0 for never. In the
	// state, it is a time on the replicated clock. On a node, it is a time on the node's own clock.
	UntilMillis int64

	scoped *scopedRights // nil without scopes, and until the scopes have been parsed (derived)
}

// scopedRights are the rights that scopes give in one virtual host.
type scopedRights struct {
	vhost, scopes string      // from which the rest was parsed
	permission    *permission // nil if the scopes do not allow the virtual host
	tags          []string
	rules         int // in permission
}

// Parsed returns the same principal with its scopes parsed. Views parse the scopes of any other
// principal in each call, so use it before a series of them.
func (who Principal) Parsed() Principal {
	switch old := who.scoped; {
	case who.Scopes == "":
		who.scoped = nil
	case old == nil || old.vhost != who.VHost || old.scopes != who.Scopes:
		who.scoped = parseRights(who.VHost, who.Scopes)
	}
	return who
}

func parseRights(vhost, scopes string) *scopedRights {
	set := scope.ParseSet(scopes)
	r := &scopedRights{vhost: vhost, scopes: scopes, tags: set.Tags()}
	if rules, ok := set.In(vhost); ok {
		r.permission = &permission{
			configure: patternOf(rules[configure]), write: patternOf(rules[write]), read: patternOf(rules[read]),
		}
		r.rules = len(rules[configure]) + len(rules[write]) + len(rules[read])
	}
	return r
}

// principal is a Principal with its rights in the current state. Every permission check is a method
// of it. A session keeps its principal up to date, and everything else resolves one when it acts.
type principal struct {
	Principal
	vhost      *vhost
	account    *user                       // nil if there is no such user (derived)
	permission *permission                 // in the virtual host (derived)
	topics     map[string]*topicPermission // of the stored user, by exchange (derived)
}

// resolve looks up the rights of a principal. It returns nil if the virtual host does not exist.
func (s *State) resolve(who Principal) *principal {
	v := s.vhosts[who.VHost]
	if v == nil {
		return nil
	}
	p := &principal{Principal: who, vhost: v}
	s.refresh(p)
	return p
}

// storedUser returns the principal of a stored user.
func (s *State) storedUser(v *vhost, user string) *principal {
	return s.resolve(Principal{VHost: v.name, User: user})
}

// refresh recomputes the derived fields of a principal.
func (s *State) refresh(p *principal) {
	p.account = s.users[p.User]
	p.Principal = p.Parsed()
	switch {
	case !p.hasScopes():
		p.permission, p.topics = s.permissionsIn(p.account, p.vhost)
	case p.scoped.permission == nil:
		p.permission, p.topics = &s.denyAll, nil
	default:
		p.permission, p.topics = p.scoped.permission, nil
	}
}

// checkWork returns the work of one permission check beyond what every command is charged. Unlike a
// regular expression, scopes take longer to match the more of them there are.
func (p *principal) checkWork() int {
	if p.scoped == nil {
		return 0
	}
	return workScopeRule * p.scoped.rules
}

func (p *principal) hasScopes() bool { return p.Scopes != "" }

func (p *principal) hasTag(tag string) bool {
	if p.hasScopes() {
		return slices.Contains(p.scoped.tags, tag)
	}
	return p.account != nil && slices.Contains(p.account.tags, tag)
}

// mayEnter reports whether a principal may use its virtual host at all.
func (s *State) mayEnter(p *principal) bool { return p.permission != &s.denyAll }

// MayEnter reports whether the principal's virtual host exists and the principal may use it.
func (s *State) MayEnter(who Principal) bool {
	p := s.resolve(who)
	return p != nil && s.mayEnter(p)
}

// actor identifies the user who started a move or owns a schedule, in a way that a later user of
// the same name does not match.
type actor struct {
	name    string
	account uint64 // the serial of the stored user, or 0 if the rights are not a stored user's
}

func (p *principal) actor() actor {
	if p.account == nil || p.hasScopes() {
		return actor{name: p.User}
	}
	return actor{name: p.User, account: p.account.serial}
}
