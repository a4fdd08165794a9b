package transaction

import "github.com/triagemq/triagemq/fsm/internal/auth"

// Rights says what a principal may do with a transactional ID outside Kafka's protocol.
type Rights struct {
	See bool
	// Abort lets it abort the ID's transaction, and delete the ID. The owner needs no permission
	// for the topics, because it could cause the same abort by waiting for the timeout.
	Abort bool
}

// RightsOf returns a principal's rights on an ID in its virtual host. It has none on an ID that
// does not exist.
func (t *Table) RightsOf(who auth.Principal, name string) Rights {
	id := t.ids.Named(who.VHost, name)
	if id == nil {
		return Rights{}
	}
	p := t.users.Resolve(who)
	return Rights{See: t.visibleTo(who)(id), Abort: t.users.IsAdministrator(p) || id.owner == p.Actor()}
}
