package fsm

import (
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/route"
)

// binding connects an exchange to a queue or to another exchange.
type binding struct {
	kernel.DigestState
	serial    uint64
	source    *exchange
	dest      target
	key       string
	arguments []byte        // encoded table, as given by the first bind
	table     content.Table // decoded arguments
	setKey    bindingKey    // key in the bindingSet of dest
}

// target is the destination of a binding. Exactly one of its fields is set.
type target struct {
	queue    *queue
	exchange *exchange
}

func (t target) dest() route.Dest {
	if t.queue != nil {
		return route.Dest(t.queue.serial)
	}
	return route.Dest(t.exchange.serial)
}

func (t target) inbound() *bindingSet {
	if t.queue != nil {
		return &t.queue.inbound
	}
	return &t.exchange.inbound
}

// bindingSet holds the bindings to one destination.
type bindingSet map[bindingKey]*binding

type bindingKey struct {
	source uint64
	key    string
	// arguments is the canonical encoding of the binding's arguments, or "". It is part of the key
	// because a queue may have many bindings that differ only in their arguments.
	arguments string
}

func keyOf(source *exchange, key string, args content.Table) bindingKey {
	k := bindingKey{source: source.serial, key: key}
	if len(args) > 0 {
		k.arguments = string(content.AppendCanonical(nil, args))
	}
	return k
}

func (set bindingSet) find(source *exchange, key string, args content.Table) *binding {
	return set[keyOf(source, key, args)]
}

func (set *bindingSet) add(b *binding) {
	if *set == nil {
		*set = make(bindingSet)
	}
	b.setKey = keyOf(b.source, b.key, b.table)
	(*set)[b.setKey] = b
}

func (set bindingSet) remove(b *binding) { delete(set, b.setKey) }

func (set bindingSet) all() []*binding { return kernel.BySerial(set) }

// validateBind returns the existing binding, or a new one whose serial is still 0.
func (s *State) validateBind(ch *channel, c *command.Bind) (*binding, *refusal) {
	source, dest, r := s.bindingEnds(ch.session, (*command.Unbind)(c))
	if r == nil {
		r = ch.session.checkTargetOwner(dest)
	}
	if r != nil {
		return nil, r
	}
	table := kernel.TableOf(c.Arguments)
	if fault := route.CheckArguments(source.kind, table); fault != "" {
		return nil, refuse(PreconditionFailed, "%s", fault)
	}
	if b := dest.inbound().find(source, c.Key, table); b != nil {
		return b, nil
	}
	if b := s.sameSubscription(source, dest, c.Key, table); b != nil {
		return b, nil
	}
	if r := source.checkHashBinding(c.Key); r != nil {
		return nil, r
	}
	b := &binding{source: source, dest: dest, key: c.Key, arguments: c.Arguments, table: table}
	return b, s.checkNewBinding(b, nil)
}

// checkNewBinding checks that a binding can be added. replaced is the subscription that it
// replaces, or nil.
func (s *State) checkNewBinding(b, replaced *binding) *refusal {
	if r := s.checkSNSBinding(b, replaced); r != nil {
		return r
	}
	growth := b.memoryBytes()
	if replaced != nil {
		growth -= replaced.memoryBytes()
	}
	return b.source.vhost.meter.Check(kernel.Bindings, growth)
}

func (s *State) bind(ch *channel, c *command.Bind, b *binding) {
	if b.serial == 0 {
		b.serial = s.env.NextSerial()
		s.addBinding(b)
		s.topologyChanged()
	}
	ch.reply(s, command.KindBind, c.NoWait, Effect{})
}

// validateUnbind returns the binding to remove. If the binding or one of its ends does not exist,
// it succeeds and returns nil, even if the queue is exclusive to another connection.
func (s *State) validateUnbind(ch *channel, c *command.Unbind) (*binding, *refusal) {
	source, dest, r := s.bindingEnds(ch.session, c)
	if r != nil && r.Code == NotFound {
		return nil, nil
	}
	if r != nil {
		return nil, r
	}
	b := dest.inbound().find(source, c.Key, kernel.TableOf(c.Arguments))
	if b == nil {
		return nil, nil
	}
	return b, ch.session.checkTargetOwner(dest)
}

func (s *State) unbind(ch *channel, c *command.Unbind, b *binding) {
	if b != nil {
		s.removeBinding(b)
		s.topologyChanged()
	}
	ch.reply(s, command.KindUnbind, c.NoWait, Effect{})
}

// bindingEnds looks up the source and the destination of a binding and checks the permissions for
// them. It also serves Bind, which has the same fields as Unbind.
func (s *State) bindingEnds(ses *session, c *command.Unbind) (source *exchange, dest target, r *refusal) {
	v := ses.vhost
	c.Source, c.Destination = kernel.WithoutLineBreaks(c.Source), kernel.WithoutLineBreaks(c.Destination)
	if c.Source == "" || c.ToExchange && c.Destination == "" {
		return nil, target{}, onDefaultExchange()
	}
	if r = ses.checkBindAccess(c); r != nil {
		return nil, target{}, r
	}
	if source = v.exchanges[c.Source]; source == nil {
		return nil, target{}, noExchange(c.Source, v)
	}
	if c.ToExchange {
		if dest.exchange = v.exchanges[c.Destination]; dest.exchange == nil {
			return nil, target{}, noExchange(c.Destination, v)
		}
	} else if dest.queue = v.queues[c.Destination]; dest.queue == nil {
		return nil, target{}, noQueue(c.Destination, v)
	}
	return source, dest, nil
}

// checkTargetOwner refuses to change the bindings of another connection's exclusive queue.
func (ses *session) checkTargetOwner(dest target) *refusal {
	if dest.queue == nil {
		return nil
	}
	return ses.checkOwner(dest.queue)
}

// checkBindAccess checks the permissions for bind and unbind, which are write access to the
// destination and read access to the source.
func (ses *session) checkBindAccess(c *command.Unbind) (r *refusal) {
	if c.ToExchange {
		r = ses.CheckExchangeAccess(write, c.Destination)
	} else {
		r = ses.CheckQueueAccess(write, c.Destination)
	}
	if r == nil {
		r = ses.CheckExchangeAccess(read, c.Source)
	}
	if source := ses.vhost.exchanges[c.Source]; r == nil && source != nil {
		r = ses.checkTopicAccess(read, source, c.Key)
	}
	return r
}

func (s *State) addBinding(b *binding) {
	b.source.matcher.Bind(b.key, b.table, b.dest.dest())
	b.source.outbound[b.serial] = b
	b.dest.inbound().add(b)
	b.source.vhost.bindings++
	b.source.vhost.meter.Add(kernel.Bindings, b.memoryBytes())
	s.env.MarkDirty(b)
}

// removeBinding removes a binding. It also deletes the source if that is an auto-delete exchange
// and this was its last binding.
func (s *State) removeBinding(b *binding) {
	b.source.matcher.Unbind(b.key, b.table, b.dest.dest())
	delete(b.source.outbound, b.serial)
	b.dest.inbound().remove(b)
	b.source.vhost.bindings--
	b.source.vhost.meter.Add(kernel.Bindings, -b.memoryBytes())
	s.env.MarkRemoved(b)
	if x := b.source; x.autoDelete && len(x.outbound) == 0 && !x.Removed() && !x.isKeptByLock() {
		s.dropExchange(x)
	}
}

// removeInbound removes the bindings to a destination that is being deleted.
func (s *State) removeInbound(in *bindingSet) {
	for _, b := range slices.Backward(in.all()) {
		// Removing an earlier binding may have auto-deleted an exchange, and this binding with it.
		if !b.Removed() {
			s.removeBinding(b)
		}
	}
}
