package fsm

import (
	"slices"
	"strings"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
)

// A locked virtual host confirms and delivers nothing, so that a backup can move it to another
// cluster. docs/design/vhost-lock.md has the reasons for the rules.
//
// Clients act only through sessions. Locking ends the sessions of the virtual host, and no new one
// opens until it is unlocked. A command that was in flight therefore finds no session, whichever
// node sent it, and the message path needs no check of its own. Administrative commands have no
// session, so checkNotLocked covers them.

// isLocked reports whether the virtual host is locked.
func (v *vhost) isLocked() bool { return v.lockedMillis != 0 }

// wasLockedSince reports whether the virtual host is locked, or has been after the given time.
func (v *vhost) wasLockedSince(millis int64) bool {
	return v.isLocked() || v.unlockedMillis > millis
}

// idleSince returns the time from which a producer or a batch that was last used at usedMillis
// counts as idle. Clients cannot use it during a lock, so its idle time starts again at the unlock.
func (v *vhost) idleSince(usedMillis, nowMillis int64) int64 {
	if v.isLocked() {
		return nowMillis
	}
	return max(usedMillis, v.unlockedMillis)
}

// IdleSince implements batch.Host, kafkaproducer.Host and transaction.Host.
func (h *host) IdleSince(vhost string, usedMillis int64) int64 {
	return h.vhosts[vhost].idleSince(usedMillis, h.env.NowMillis)
}

// IsLocked implements consumergroup.VHost.
func (v *vhost) IsLocked() bool { return v.isLocked() }

// IsLocked implements schedule.Host.
func (h *host) IsLocked(vhost string) bool { return h.state().IsLocked(vhost) }

// IsLocked reports whether a virtual host exists and is locked.
func (s *State) IsLocked(vhost string) bool {
	v := s.vhosts[vhost]
	return v != nil && v.isLocked()
}

// LockedText returns the reason that clients of a locked virtual host are given.
func LockedText(vhost string) string {
	return "vhost '" + vhost + "' is locked by an administrator; try again later"
}

func refuseLocked(vhost string) *refusal { return refuse(VHostLocked, "%s", LockedText(vhost)) }

// setVHostLock locks or unlocks a virtual host. Repeating either changes nothing.
func (s *State) setVHostLock(c *command.LockVHost) *refusal {
	v := s.vhosts[c.Name]
	switch {
	case v == nil:
		return kernel.NoVHost(c.Name)
	case c.Unlock:
		s.unlockVHost(v)
	default:
		if r := s.checkLockLoss(v, c); r != nil {
			return r
		}
		s.lockVHost(v)
	}
	return nil
}

// checkLockLoss refuses a lock that would delete messages, unless the command accepts that.
func (s *State) checkLockLoss(v *vhost, c *command.LockVHost) *refusal {
	if c.AcceptLoss {
		return nil
	}
	if s.diverged {
		// The cluster may have refused the lock, and then have confirmed further messages.
		return refuse(PreconditionFailed, "a recovery cannot check whether locking vhost '%s' would delete messages", v.name)
	}
	s.env.Work += kernel.WorkObject * len(v.queues)
	effects := s.LockEffects(v.name)
	if effects.LostMessages == 0 {
		return nil
	}
	names := "'" + strings.Join(effects.LostQueueNames, "', '") + "'"
	if effects.LostQueues > len(effects.LostQueueNames) {
		names += " and others"
	}
	return refuse(PreconditionFailed, "vhost '%s' was not locked, because that would delete the messages in queues that end with their connections: %s",
		v.name, names)
}

// lockVHost locks a virtual host, and closes its sessions without counting a failed delivery.
func (s *State) lockVHost(v *vhost) {
	if v.isLocked() {
		return
	}
	v.lockedMillis = max(s.env.NowMillis, 1)
	s.env.MarkDirty(v)
	sessions := s.sessionsWhere(func(ses *session) bool { return ses.vhost == v })
	s.forceCloseSessions(sessions, command.KindLockVHost, LockedText(v.name))
}

// unlockVHost unlocks a virtual host. Its clients could not use their queues and groups while it
// was locked, so the periods after which unused ones expire start again.
func (s *State) unlockVHost(v *vhost) {
	if !v.isLocked() {
		return
	}
	v.lockedMillis, v.unlockedMillis = 0, s.env.NowMillis
	s.env.MarkDirty(v)
	//fsm:unordered the queues do not affect one another
	for _, q := range v.queues {
		s.markUsed(q)
	}
	s.env.Work += kernel.WorkObject * len(v.queues)
	s.groups.RestartRetention(v.name)
}

// checkNotLocked refuses an administrative command that would change a locked virtual host.
func (s *State) checkNotLocked(c command.Command) *refusal {
	if vhost := changedVHost(c); s.IsLocked(vhost) {
		return refuseLocked(vhost)
	}
	return nil
}

// changedVHost returns the virtual host whose messages or settings an administrative command
// changes, or "". Permissions and access keys are left out, so that access can always be revoked,
// and can be granted on a new cluster before its clients arrive. TestLockCoversAdminCommands fails
// if a new command is neither listed here nor exempted there.
func changedVHost(c command.Command) string {
	switch c := c.(type) {
	case *command.PutVHost:
		return c.Name
	case *command.PutVHostLimits:
		return c.VHost
	case *command.PutVHostDefaults:
		return c.VHost
	case *command.PutQuota:
		return c.VHost
	case *command.PutPolicy:
		return c.VHost
	case *command.DeletePolicy:
		return c.VHost
	case *command.PutParameter:
		return c.VHost
	case *command.DeleteParameter:
		return c.VHost
	case *command.KeepJobs:
		return c.VHost
	case *command.ForgetJobs:
		return c.VHost
	case *command.ShortenJobs:
		return c.VHost
	case *command.StepMove:
		return c.VHost
	case *command.PutFeed:
		return c.VHost
	case *command.ChangeFeed:
		return c.VHost
	case *command.StepFeed:
		return c.VHost
	case *command.AbortTransaction:
		return c.VHost
	case *command.PutSchedule:
		return c.VHost
	case *command.ChangeSchedule:
		return c.VHost
	case *command.DeleteSchedule:
		return c.VHost
	case *command.PauseSchedule:
		return c.VHost
	case *command.RunSchedule:
		return c.VHost
	case *command.FireSchedule:
		return c.VHost
	}
	return ""
}

// lostQueueNamesMax limits LockEffects.LostQueueNames.
const lostQueueNamesMax = 10

// LockEffects says what locking a virtual host would do now.
type LockEffects struct {
	Connections int // the connections that it would close
	// LostQueues counts the queues that hold messages and would end with those connections.
	// LostMessages counts their messages.
	LostQueues, LostMessages int
	LostQueueNames           []string // the first of those queues, sorted by name
}

// LockEffects returns what locking a virtual host would do now. It visits all its queues.
func (s *State) LockEffects(vhost string) (effects LockEffects) {
	v := s.vhosts[vhost]
	if v == nil {
		return effects
	}
	effects.Connections = v.sessions
	//fsm:unordered it adds up, and keeps the names sorted
	for _, q := range v.queues {
		if !q.endsWithLock() {
			continue
		}
		if messages := q.ready() + q.delayed() + q.unacked(); messages > 0 {
			effects.addLoss(q.name, messages)
		}
	}
	return effects
}

func (e *LockEffects) addLoss(queue string, messages int) {
	e.LostQueues++
	e.LostMessages += messages
	at, _ := slices.BinarySearch(e.LostQueueNames, queue)
	names := slices.Insert(e.LostQueueNames, at, queue)
	e.LostQueueNames = names[:min(len(names), lostQueueNamesMax)]
}

// endsWithLock reports whether locking its virtual host deletes the queue.
func (q *queue) endsWithLock() bool {
	return q.owner != nil || q.autoDelete && !q.durable && len(q.consumers) > 0
}

// isKeptByLock reports whether an auto-delete exchange stays although it has lost its last binding.
// During a lock, no client has removed that binding by choice.
func (x *exchange) isKeptByLock() bool {
	holdsMessages := x.delayed != nil && x.delayed.queued() > 0
	return x.vhost.isLocked() && (x.durable || holdsMessages)
}
