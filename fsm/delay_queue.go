package fsm

import (
	"cmp"
	"strings"

	"github.com/triagemq/triagemq/fsm/command"
)

// DelayedPrefix and the name of a delayed exchange name the messages that wait in it, for those who look at the messages of a queue or move them. No queue has such a
// name, and no client can consume from it.
const DelayedPrefix = "amq.delayed:"

// source is the queue of a name, or one that stands for a delayed exchange during a call; nil where there is neither.
func (v *vhost) source(name string) *queue {
	exchange, delayed := strings.CutPrefix(name, DelayedPrefix)
	if !delayed {
		return v.queues[name]
	}
	x := v.exchanges[exchange]
	if x == nil || x.delayed == nil || len(name) > command.ShortStringBytesMax {
		return nil
	}
	return &queue{serial: x.serial, vhost: v, name: name, parts: []*part{x.delayed}}
}

// mayLookInto checks the right to see the messages of a source. Who may read an exchange may bind a queue to it, and get them.
func (ses *session) mayLookInto(name string) *refusal {
	if exchange, delayed := strings.CutPrefix(name, DelayedPrefix); delayed {
		return ses.mayExchange(read, exchange)
	}
	return ses.mayQueue(read, name)
}

// sourceToTake finds a source whose messages the session may take away. Who may configure an exchange may delete it, with all of them.
func (ses *session) sourceToTake(name string) (*queue, *refusal) {
	exchange, delayed := strings.CutPrefix(name, DelayedPrefix)
	if !delayed {
		return ses.queueFor(read, name)
	}
	if r := cmp.Or(ses.mayExchange(read, exchange), ses.mayExchange(configure, exchange)); r != nil {
		return nil, r
	}
	if q := ses.vhost.source(name); q != nil {
		return q, nil
	}
	return nil, noExchange(exchange, ses.vhost)
}

// Source finds a queue, or what DelayedPrefix names, for WalkMessages.
func (s *State) Source(vhost, name string) (found ObjectName, ok bool) {
	found = ObjectName{VHost: vhost, Name: name}
	if q := s.findSource(found); q != nil {
		found.Serial, ok = q.serial, true
	}
	return found, ok
}
