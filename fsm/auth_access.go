package fsm

import "github.com/triagemq/triagemq/fsm/route"

// Permissions are checked when a command is applied, against the permissions at that position in
// the log (see docs/design/state.md). As in RabbitMQ, permission is checked before existence, so
// that error messages do not reveal which objects exist.

// access is one of AMQP's three kinds of access to a queue or an exchange.
type access uint8

const (
	configure access = iota
	write
	read
)

var accessNames = [...]string{configure: "configure", write: "write", read: "read"}

func (p *permission) pattern(a access) *pattern {
	switch a {
	case configure:
		return &p.configure
	case write:
		return &p.write
	}
	return &p.read
}

// defaultExchangeName is the name of the default exchange in permissions.
const defaultExchangeName = "amq.default"

// checkQueueAccess checks the user's permission for a queue, which need not exist.
func (ses *session) checkQueueAccess(a access, name string) *refusal {
	if ses.permission.pattern(a).matches(name) {
		return nil
	}
	return ses.accessRefused(a, queueLabel(name, ses.vhost))
}

// checkExchangeAccess checks the user's permission for an exchange, which need not exist.
func (ses *session) checkExchangeAccess(a access, name string) *refusal {
	if name == "" {
		name = defaultExchangeName
	}
	if ses.permission.pattern(a).matches(name) {
		return nil
	}
	return ses.accessRefused(a, exchangeLabel(name, ses.vhost))
}

func (ses *session) accessRefused(a access, label string) *refusal {
	return refuse(AccessRefused, "%s access to %s refused for user '%s'", accessNames[a], label, ses.user)
}

// checkPublishAccess checks write access to an exchange. It runs for every publish, so a pattern
// that matches everything costs one comparison, and the results of other patterns are cached.
func (ses *session) checkPublishAccess(exchange []byte) *refusal {
	if ses.permission.write.matchesAll {
		return nil
	}
	if len(exchange) == 0 {
		exchange = []byte(defaultExchangeName)
	}
	if ses.permission.write.matchesCached(exchange) {
		return nil
	}
	return ses.accessRefused(write, exchangeLabel(string(exchange), ses.vhost))
}

// checkRoutingKeys checks the routing keys of a publish, including those in CC and BCC, against the
// user's topic permissions. A nil x is the default exchange.
func (ses *session) checkRoutingKeys(x *exchange, key []byte, ccKeys []string) *refusal {
	if ses.topics == nil || x == nil || x.kind != route.Topic {
		return nil
	}
	if r := ses.checkTopicAccess(write, x, string(key)); r != nil {
		return r
	}
	for _, key := range ccKeys {
		if r := ses.checkTopicAccess(write, x, key); r != nil {
			return r
		}
	}
	return nil
}

// checkTopicAccess checks one routing key against the user's topic permission for an exchange.
func (ses *session) checkTopicAccess(a access, x *exchange, key string) *refusal {
	t := ses.topics[x.name]
	if t == nil || x.kind != route.Topic {
		return nil
	}
	p := &t.readPattern
	if a == write {
		p = &t.writePattern
	}
	if p.matches(key) {
		return nil
	}
	return refuse(AccessRefused, "%s access to topic '%s' in %s refused for user '%s'", accessNames[a], key, exchangeLabel(x.name, ses.vhost), ses.user)
}

// accessQueue looks up a queue and checks that the session has the given access to it. It refuses a
// stream.
func (ses *session) accessQueue(a access, name string) (*queue, *refusal) {
	q, r := ses.accessQueueOrStream(a, name)
	if r == nil && q.stream != nil {
		return nil, notForStreams(q)
	}
	return q, r
}

// accessQueueOrStream is like accessQueue, but also accepts a stream.
func (ses *session) accessQueueOrStream(a access, name string) (*queue, *refusal) {
	name = withoutLineBreaks(name)
	if r := ses.checkQueueAccess(a, name); r != nil {
		return nil, r
	}
	return ses.queue(name)
}
