package fsm

import (
	"cmp"
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/route"
)

// vhost is a name space of exchanges and queues. No operation crosses it.
type vhost struct {
	cold
	serial                        uint64
	name                          string
	description, defaultQueueType string
	tags                          []string
	connectionsMax, queuesMax     int64 // NoLimit: none
	exchanges                     map[string]*exchange
	queues                        map[string]*queue
	producers                     map[string]*producer
	policies                      [policyFlavours][]*policy // each in the order in which they are tried
	moves                         []*longMove               // in order of serial

	trace *exchange // where tracing goes; nil while it is off (derived)

	// Counts for the views, derived.
	sessions, channels, consumers, bindings int
	meter                                   meter // of the default exchange, too
}

// builtIn are the exchanges of every virtual host but the default one, which is a lookup of queues by name and has no object.
var builtIn = [...]struct {
	name string
	kind route.Kind
}{
	{"amq.direct", route.Direct},
	{"amq.fanout", route.Fanout},
	{"amq.topic", route.Topic},
	{"amq.headers", route.Headers},
	{"amq.match", route.Headers},
}

func newVHost(serial uint64, name string) *vhost {
	return &vhost{
		serial: serial, name: name, connectionsMax: command.NoLimit, queuesMax: command.NoLimit,
		exchanges: make(map[string]*exchange), queues: make(map[string]*queue), producers: make(map[string]*producer),
	}
}

func (s *State) createVHost(name string) *vhost {
	s.work += workVHost
	v := newVHost(s.nextSerial(), name)
	s.vhosts[name] = v
	s.touch(v)
	for _, b := range builtIn {
		s.addExchange(&exchange{serial: s.nextSerial(), vhost: v, name: b.name, kind: b.kind, durable: true})
	}
	s.addTraceExchange(v)
	return v
}

// putVHost creates a virtual host or changes what is known about it.
func (s *State) putVHost(c *command.PutVHost) *refusal {
	if c.Name == "" {
		return refuse(PreconditionFailed, "a virtual host needs a name")
	}
	if t := c.DefaultQueueType; t != "" && t != queueTypeClassic && t != queueTypeQuorum {
		return refuse(PreconditionFailed, "unsupported default queue type '%s'", t)
	}
	v := s.vhosts[c.Name]
	if v == nil {
		v = s.createVHost(c.Name)
		if u := s.users[c.Creator]; u != nil {
			s.allowAll(u, v)
		}
	}
	v.description, v.defaultQueueType, v.tags = c.Description, c.DefaultQueueType, c.Tags
	s.touch(v)
	return nil
}

func (s *State) putVHostLimits(c *command.PutVHostLimits) *refusal {
	v := s.vhosts[c.VHost]
	if v == nil {
		return noVHost(c.VHost)
	}
	v.connectionsMax, v.queuesMax = max(c.MaxConnections, command.NoLimit), max(c.MaxQueues, command.NoLimit)
	s.touch(v)
	return nil
}

func noVHost(name string) *refusal { return refuse(NotFound, "vhost '%s' not found", name) }

func (s *State) deleteVHost(c *command.DeleteVHost) *refusal {
	v := s.vhosts[c.Name]
	if v == nil {
		return noVHost(c.Name)
	}
	ending := s.sessionsWhere(func(ses *session) bool { return ses.vhost == v })
	for _, ses := range ending {
		s.emit(ses, Effect{
			Kind: SessionFailed, Ref: ses.ref(), Command: command.KindDeleteVHost,
			Code: Forced, Text: "vhost '" + v.name + "' is deleted",
		})
	}
	for _, q := range slices.Backward(bySerial(v.queues)) {
		s.dropQueue(q, dropQueueDeleted)
	}
	s.endSessions(ending, lostByConnection)
	for _, x := range slices.Backward(bySerial(v.exchanges)) {
		if !s.isGone(x) { // an auto-delete exchange goes with its last binding
			s.dropExchange(x)
		}
	}
	s.forgetProducers(v)
	s.forgetPermissions(v)
	s.forgetPolicies(v)
	s.forgetParameters(v)
	for len(v.moves) > 0 {
		s.forgetMove(v.moves[0])
	}
	delete(s.vhosts, v.name)
	s.forget(v)
	return nil
}

// serialised is an object with a serial number.
type serialised interface{ serialNumber() uint64 }

func (ses *session) serialNumber() uint64       { return ses.serial }
func (v *vhost) serialNumber() uint64           { return v.serial }
func (u *user) serialNumber() uint64            { return u.serial }
func (p *permission) serialNumber() uint64      { return p.serial }
func (t *topicPermission) serialNumber() uint64 { return t.serial }
func (x *exchange) serialNumber() uint64        { return x.serial }
func (q *queue) serialNumber() uint64           { return q.serial }
func (b *binding) serialNumber() uint64         { return b.serial }
func (c *consumer) serialNumber() uint64        { return c.serial }
func (p *part) serialNumber() uint64            { return p.serial }
func (ch *channel) serialNumber() uint64        { return ch.serial }
func (p *producer) serialNumber() uint64        { return p.serial }
func (w *idWindow) serialNumber() uint64        { return w.serial }

func compareSerial[T serialised](object T, serial uint64) int {
	switch n := object.serialNumber(); {
	case n < serial:
		return -1
	case n > serial:
		return 1
	}
	return 0
}

// withoutSerial removes an object from a list in order of serial, if it is there.
func withoutSerial[T serialised](list []T, object T) []T {
	i, ok := slices.BinarySearchFunc(list, object.serialNumber(), compareSerial)
	if !ok {
		return list
	}
	return without(list, i)
}

// without removes what is at i from a list. It moves the shorter side: what ends with very many objects ends them in order, or the youngest first, and then costs no move.
func without[T any](list []T, i int) []T {
	const long = 64 // a shorter one keeps all its memory
	if len(list) < long || i >= len(list)/2 {
		return slices.Delete(list, i, i+1)
	}
	copy(list[1:], list[:i])
	clear(list[:1])
	return list[1:]
}

// bySerial lists objects in order of creation.
func bySerial[K comparable, T serialised](objects map[K]T) []T {
	list := make([]T, 0, len(objects))
	//fsm:unordered sorted below
	for _, o := range objects {
		list = append(list, o)
	}
	return sortBySerial(list)
}

// sortBySerial looks at each object once: for each comparison, 50,000 of them would be most of a snapshot's pause.
func sortBySerial[T serialised](list []T) []T {
	if len(list) < 2 {
		return list
	}
	type keyed struct {
		serial uint64
		object T
	}
	keys := make([]keyed, len(list))
	for i, o := range list {
		keys[i] = keyed{o.serialNumber(), o}
	}
	slices.SortFunc(keys, func(a, b keyed) int { return cmp.Compare(a.serial, b.serial) })
	for i, k := range keys {
		list[i] = k.object
	}
	return list
}
