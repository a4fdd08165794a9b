package fsm

import (
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// A schedule publishes with the permissions that its owner has at the time of each run. Only the
// owner and administrators may change or run it, because anyone else could then publish in the
// owner's name. Its payload and properties are message content, so other users see them only if
// they may read from its destination.

// hasTag reports whether a user exists and has a tag. Until the first user has been created,
// everything is allowed.
func (s *State) hasTag(user, tag string) bool {
	u := s.users[user]
	return !s.usersInitialized || u != nil && slices.Contains(u.tags, tag)
}

func (s *State) isAdministrator(user string) bool { return s.hasTag(user, "administrator") }

// ownsSchedule reports whether a user is the owner of a schedule. A later user of the same name is
// not.
func (s *State) ownsSchedule(sc *schedule, user string) bool {
	u := s.users[user]
	return user == sc.owner.name && (!s.usersInitialized || u != nil && u.serial == sc.owner.account)
}

func (s *State) mayChangeSchedule(sc *schedule, user string) bool {
	return s.ownsSchedule(sc, user) || s.isAdministrator(user)
}

func (sc *schedule) changeRefused() *refusal {
	return refuse(AccessRefused, "%s belongs to user '%s'; only that user or an administrator can change or run it", scheduleLabel(sc.name, sc.vhost.name), sc.owner.name)
}

// scheduleToChange looks up a schedule and checks that a user may change it.
func (s *State) scheduleToChange(vhost, name, user string) (*schedule, *refusal) {
	sc := s.schedules.named(vhost, name)
	switch {
	case sc == nil:
		return nil, refuse(NotFound, "no %s", scheduleLabel(name, vhost))
	case !s.mayChangeSchedule(sc, user):
		return nil, sc.changeRefused()
	}
	return sc, nil
}

// mayReadSchedule reports whether a user may see the payload and the properties of a schedule.
func (s *State) mayReadSchedule(sc *schedule, user string) bool {
	ses, d := s.detachedSession(sc.vhost, user), &sc.definition
	switch {
	case ses.permission == &s.denyAll:
		return false
	case s.ownsSchedule(sc, user):
		return true
	case d.Exchange == "":
		return ses.checkQueueAccess(read, d.RoutingKey) == nil
	}
	if x := sc.vhost.exchanges[d.Exchange]; x != nil && ses.checkTopicAccess(read, x, d.RoutingKey) != nil {
		return false
	}
	return ses.checkExchangeAccess(read, d.Exchange) == nil
}

// detachedSession returns a session that is not part of the state and has all of a user's
// permissions.
func (s *State) detachedSession(v *vhost, user string) *session {
	ses := &session{vhost: v, user: user, account: s.users[user]}
	ses.permission, ses.topics = s.permissionsIn(ses.account, v)
	return ses
}

// checkScheduleCanRun checks that a user may publish the message of a schedule now. It changes
// nothing, not even a cache, so that views can call it.
func (s *State) checkScheduleCanRun(v *vhost, user string, d *command.ScheduleDefinition) *refusal {
	ses, x := s.detachedSession(v, user), v.exchanges[d.Exchange]
	if s.usersInitialized && ses.account == nil {
		return noUser(user)
	}
	if r := ses.checkExchangeAccess(write, d.Exchange); r != nil {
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
	if r := ses.checkRoutingKeys(x, []byte(d.RoutingKey), nil); r != nil {
		return r
	}
	if ses.checkRoutingKeys(x, []byte(d.RoutingKey), parseCC(d.Properties).keys) != nil {
		// The text omits the key, because users who may not see the headers can read it.
		return ses.accessRefused(write, "a topic in the CC or BCC header")
	}
	found, _ := content.Scan(d.Properties) // checkScheduleDefinition has validated them.
	return s.checkUserID(user, found.UserID)
}

// checkUserID checks the user_id property, which may be nil, of a message that a user publishes.
// For other publishes the front ends do this.
func (s *State) checkUserID(user string, id []byte) *refusal {
	if id == nil || string(id) == user || s.hasTag(user, "impersonator") {
		return nil
	}
	// The text omits the ID, because users who may not see the properties can read it.
	return refuse(AccessRefused, "the user_id property names another user than '%s', who does not have the impersonator tag", user)
}
