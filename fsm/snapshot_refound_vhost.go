package fsm

import (
	"fmt"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
)

// extraction says which virtual host RefoundOnly keeps, and which users it removes.
type extraction struct {
	vhost      *vhost
	otherUsers map[string]bool // by name
}

// RefoundOnly is like Refound, but the new cluster has only one virtual host, which must exist.
// Nothing of the others remains in the state. The keepOnly function of each kind of object decides
// about those that belong to no virtual host.
//
// The virtual host is locked, so that clients cannot use two copies of it by accident. A state
// below feature level 6 is raised to that level, which the lock needs.
//
// Data files and chunks still contain the removed messages, so the state must be written with
// Snapshot.WriteTo or Snapshot.Rewrite, and not with Snapshot.Save.
func (s *State) RefoundOnly(index uint64, name string) {
	v := s.vhosts[name]
	if v == nil {
		panic(fmt.Sprintf("fsm: refounding with the virtual host %q, which does not exist", name))
	}
	ex := &extraction{vhost: v, otherUsers: s.usersOutside(v)}
	s.beginRefounding(index)
	s.parameters.Delete(&command.DeleteParameter{Name: LevelHoldParameter}) // It need not exist.
	s.raiseLevel(feature.Level6)
	if v.jobHeadersOff {
		s.raiseLevel(feature.PlainHeaders) // Level 6 would act on the headers.
	}
	s.lockVHost(v)
	for _, other := range kernel.BySerial(s.vhosts) {
		if other != v {
			s.deleteVHost(&command.DeleteVHost{Name: other.name})
		}
	}
	s.leaveOldCluster()
	for _, kind := range objectKinds {
		kind.keepOnly(s, ex)
	}
	s.forgetDeletedTopics()
	s.store.ForgetAllDeparted()
	s.endRefounding()
}
