package http

import (
	"errors"
	nethttp "net/http"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// This file serves /api/vhosts/{vhost}/lock. The lock is not part of the definitions, because it
// describes one copy of a virtual host.

// lockedRetryAfter is how long a client of a locked virtual host should wait before it tries again.
const lockedRetryAfter = 5 * time.Second

var acceptLossParam = boolParam("accept_loss")

func (h *vhostHandlers) getLock(r *request) (response, error) {
	var v fsm.VHostView
	var effects fsm.LockEffects
	var found bool
	r.view(func(s *fsm.State) {
		v, found = s.VHost(r.vhost())
		effects = s.LockEffects(r.vhost())
	})
	if !found {
		return response{}, vhostNotFound(r.vhost())
	}
	return r.respondObject(objectOf(schema.VHostLock{
		VHost: v.Name, LockState: lockStateOf(&v), Connections: effects.Connections,
		LostQueues: effects.LostQueues, LostMessages: effects.LostMessages, LostQueueNames: effects.LostQueueNames,
	}))
}

func lockStateOf(v *fsm.VHostView) schema.LockState {
	return schema.LockState{Locked: v.LockedMillis != 0, LockedMillis: v.LockedMillis}
}

func (h *vhostHandlers) putLock(r *request) (response, error) {
	return r.submitLock(command.LockVHost{Name: r.vhost(), AcceptLoss: acceptLossParam.get(r)})
}

func (h *vhostHandlers) deleteLock(r *request) (response, error) {
	return r.submitLock(command.LockVHost{Name: r.vhost(), Unlock: true})
}

func (r *request) submitLock(c command.LockVHost) (response, error) {
	if level, needed := r.levelNow(), command.KindLockVHost.Level(); level < needed {
		text := feature.NotYet("locking or unlocking a virtual host", needed, level)
		return response{}, &broker.Refusal{Code: fsm.NotYet, Text: text}
	}
	err := r.operate([]string{c.Name}, func(ref command.Ref) command.Command {
		c.Ref = ref
		return &c
	})
	if err != nil {
		return response{}, err
	}
	return noContent()
}

// checkNotLocked refuses a request for a locked virtual host before any part of it is carried out.
// The state machine would refuse each part.
func (r *request) checkNotLocked(vhost string) (err error) {
	r.view(func(s *fsm.State) {
		if s.IsLocked(vhost) {
			err = &broker.Refusal{Code: fsm.VHostLocked, Text: fsm.LockedText(vhost)}
		}
	})
	return err
}

// lockedError returns the response to a request that a lock has refused. Its status tells generic
// clients and proxies to try again.
func lockedError(reason string) *apiError {
	return &apiError{
		status: nethttp.StatusServiceUnavailable, code: "vhost_locked", reason: reason, retryAfter: lockedRetryAfter,
	}
}

// isLockedRefusal reports whether a lock has refused a command. Unlike other errors with a status
// from 500 on, that means that the command had no effect.
func isLockedRefusal(err error) bool {
	refusal, refused := errors.AsType[*broker.Refusal](err)
	return refused && refusal.Code == fsm.VHostLocked
}
