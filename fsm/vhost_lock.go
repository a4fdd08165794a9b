package fsm

import (
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
)

func (v *vhost) isLocked() bool { return v.lockedMillis != 0 }

// setVHostLock locks or unlocks a virtual host. Repeating either changes nothing.
func (s *State) setVHostLock(c *command.LockVHost) *refusal {
	v := s.vhosts[c.Name]
	switch {
	case v == nil:
		return kernel.NoVHost(c.Name)
	case c.Unlock:
		s.unlockVHost(v)
	default:
		s.lockVHost(v)
	}
	return nil
}

// lockVHost locks a virtual host, and closes its sessions without counting a failed delivery.
func (s *State) lockVHost(v *vhost) {
	if v.isLocked() {
		return
	}
	v.lockedMillis = max(s.env.NowMillis, 1)
	s.env.MarkDirty(v)
	sessions := s.sessionsWhere(func(ses *session) bool { return ses.vhost == v })
	s.forceCloseSessions(sessions, command.KindLockVHost, "vhost '"+v.name+"' is locked")
}

func (s *State) unlockVHost(v *vhost) {
	v.lockedMillis = 0
	s.env.MarkDirty(v)
}
