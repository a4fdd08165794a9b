package fsm

import (
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// A schedule publishes with the permissions that its owner has at the time of each run. Only the
// owner and administrators may change or run it, because anyone else could then publish in the
// owner's name. Its payload and properties are message content, so other users see them only if
// they may read from its destination.
//
// A schedule outlives any token, so its owner is always a stored user. A principal with scopes owns
// no schedule, even if a stored user has its name, because that user may have more rights.

// hasTag is like principal.hasTag, but allows everything until the first user has been created.
func (s *State) hasTag(p *principal, tag string) bool { return !s.usersInitialized || p.hasTag(tag) }

func (s *State) isAdministrator(p *principal) bool { return s.hasTag(p, "administrator") }

// isOwner reports whether a principal is the owner of a schedule or a feed. A later user of the
// same name is not.
func (s *State) isOwner(owner actor, p *principal) bool {
	if p.hasScopes() || p.User != owner.name {
		return false
	}
	return !s.usersInitialized || p.account != nil && p.actor() == owner
}

func (s *State) ownsSchedule(sc *schedule, p *principal) bool { return s.isOwner(sc.owner, p) }

// checkMayAssign checks that a principal may save a schedule or a feed with the given owner.
func (s *State) checkMayAssign(kind string, by *principal, owner string, imported bool) *refusal {
	switch {
	case by.hasScopes() && !s.isAdministrator(by):
		return refuse(AccessRefused, "a %s outlives a token, so it must belong to a stored user; "+
			"only an administrator can save a %[1]s for another user", kind)
	case by.hasScopes() && owner == by.User && by.account == nil:
		return refuse(PreconditionFailed, "a %s outlives a token, so it must belong to a stored user; "+
			"name one as the %[1]s's user", kind)
	case (owner != by.User || imported) && !s.isAdministrator(by):
		return refuse(AccessRefused, "only an administrator can save a %s for another user", kind)
	}
	return nil
}

func (s *State) mayChangeSchedule(sc *schedule, p *principal) bool {
	return s.ownsSchedule(sc, p) || s.isAdministrator(p)
}

func (sc *schedule) changeRefused() *refusal {
	return refuse(AccessRefused, "%s belongs to user '%s'; only that user or an administrator can change or run it", scheduleLabel(sc.name, sc.vhost.name), sc.owner.name)
}

// scheduleToChange looks up a schedule and checks that a user may change it.
func (s *State) scheduleToChange(who Principal, name string) (*schedule, *refusal) {
	sc := s.schedules.named(who.VHost, name)
	switch {
	case sc == nil:
		return nil, refuse(NotFound, "no %s", scheduleLabel(name, who.VHost))
	case !s.mayChangeSchedule(sc, s.resolve(who)):
		return nil, sc.changeRefused()
	}
	return sc, nil
}

// mayReadSchedule reports whether a user may see the payload and the properties of a schedule.
func (s *State) mayReadSchedule(sc *schedule, p *principal) bool {
	d := &sc.definition
	switch {
	case !s.mayEnter(p):
		return false
	case s.ownsSchedule(sc, p):
		return true
	case d.Exchange == "":
		return p.checkQueueAccess(read, d.RoutingKey) == nil
	}
	if x := sc.vhost.exchanges[d.Exchange]; x != nil && p.checkTopicAccess(read, x, d.RoutingKey) != nil {
		return false
	}
	return p.checkExchangeAccess(read, d.Exchange) == nil
}

// checkScheduleCanRun checks that a user may publish the message of a schedule now. It changes
// nothing, not even a cache, so that views can call it.
func (s *State) checkScheduleCanRun(p *principal, d *command.ScheduleDefinition) *refusal {
	v := p.vhost
	x := v.exchanges[d.Exchange]
	if s.usersInitialized && p.account == nil {
		return noUser(p.User)
	}
	if r := p.checkExchangeAccess(write, d.Exchange); r != nil {
		return r
	}
	switch {
	case x == nil && d.Exchange != "":
		return noExchange(d.Exchange, v)
	case x != nil && x.internal:
		return refuse(AccessRefused, "cannot publish to internal %s", exchangeLabel(x.name, v))
	case x.isSNSTopic():
		return onSNSTopic(x)
	}
	if r := p.checkRoutingKeys(x, []byte(d.RoutingKey), nil); r != nil {
		return r
	}
	if p.checkRoutingKeys(x, []byte(d.RoutingKey), parseCC(d.Properties).keys) != nil {
		// The text omits the key, because users who may not see the headers can read it.
		return p.accessRefused(write, "a topic in the CC or BCC header")
	}
	found, _ := content.Scan(d.Properties) // checkScheduleDefinition has validated them.
	return s.checkUserID(p, found.UserID)
}

// checkUserID checks the user_id property, which may be nil, of a message that a user publishes.
// For other publishes the front ends do this.
func (s *State) checkUserID(p *principal, id []byte) *refusal {
	if id == nil || string(id) == p.User || s.hasTag(p, "impersonator") {
		return nil
	}
	// The text omits the ID, because users who may not see the properties can read it.
	return refuse(AccessRefused, "the user_id property names another user than '%s', who does not have the impersonator tag", p.User)
}
