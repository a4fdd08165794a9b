package broker

import (
	"cmp"
	"slices"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/feature"
)

// The methods in this file read this node's replica, which may be slightly behind the leader's.
// Long lists are read in chunks so that they do not hold up Apply, and are therefore not consistent
// snapshots.

// viewChunk is the number of objects that are read per acquisition of the state's lock.
const viewChunk = 200

// inChunks calls f for every key, and releases the state's lock after every viewChunk keys.
func inChunks[K any](r *replica, keys []K, f func(s *fsm.State, key K)) {
	inChunksOf(viewChunk, r, keys, f)
}

// inChunksOf is like inChunks for keys that take more or less work than usual.
func inChunksOf[K any](size int, r *replica, keys []K, f func(s *fsm.State, key K)) {
	for chunk := range slices.Chunk(keys, size) {
		r.view(func(s *fsm.State) {
			for _, key := range chunk {
				f(s, key)
			}
		})
	}
}

// QueueNames lists the queues of a virtual host, sorted by virtual host and name. An empty vhost
// selects all virtual hosts.
func (n *Node) QueueNames(vhost string) (names []fsm.ObjectName) {
	n.replica.view(func(s *fsm.State) { names = s.QueueNames(vhost, nil) })
	slices.SortFunc(names, func(a, b fsm.ObjectName) int {
		return cmp.Or(cmp.Compare(a.VHost, b.VHost), cmp.Compare(a.Name, b.Name))
	})
	return names
}

// QueueDetails returns the details of the named queues in the given order. It skips queues that no
// longer exist. On a large node, the counts of jobs that are in other queues may be several seconds
// old. The caller must not modify WaitingIn.
func (n *Node) QueueDetails(names []fsm.ObjectName) []fsm.QueueDetail {
	queues := n.ownQueueDetails(names)
	n.stats.jobs.addElsewhere(queues)
	return queues
}

// ownQueueDetails is like QueueDetails, but counts only the jobs that each queue holds itself.
func (n *Node) ownQueueDetails(names []fsm.ObjectName) []fsm.QueueDetail {
	queues := make([]fsm.QueueDetail, 0, len(names))
	inChunks(n.replica, names, func(s *fsm.State, name fsm.ObjectName) {
		if q, ok := s.QueueDetail(name); ok {
			q.RefusedMillis = n.losses.LastRefusalMillis(s.VHostSerial(q.VHost), q.Name)
			queues = append(queues, q)
		}
	})
	return queues
}

// Queues lists the queues of a virtual host, sorted by name. An empty vhost selects all virtual
// hosts.
func (n *Node) Queues(vhost string) (queues []fsm.QueueView) {
	for _, q := range n.ownQueueDetails(n.QueueNames(vhost)) {
		queues = append(queues, q.QueueView)
	}
	return queues
}

// Queue returns one queue.
func (n *Node) Queue(vhost, name string) (queue fsm.QueueView, ok bool) {
	n.replica.view(func(s *fsm.State) { queue, ok = s.Queue(vhost, name) })
	return queue, ok
}

// SchedulingEarly returns the reason why a queue cannot be declared with these arguments at the
// cluster's feature level, or "" if it can.
func (n *Node) SchedulingEarly(vhost, queue string, arguments []byte) (why string) {
	if len(arguments) > 0 && n.FeatureLevel() < feature.Level4 {
		n.replica.view(func(s *fsm.State) { why = s.SchedulingEarly(vhost, queue, arguments) })
	}
	return why
}

// Exchanges lists the exchanges of a virtual host, including the default exchange, sorted by
// virtual host and name. An empty vhost selects all virtual hosts.
func (n *Node) Exchanges(vhost string) (exchanges []fsm.ExchangeView) {
	n.replica.view(func(s *fsm.State) { exchanges = s.Exchanges(vhost) })
	return exchanges
}

// Bindings lists the bindings of a virtual host, sorted by source. It omits the implicit bindings
// of the default exchange. An empty vhost selects all virtual hosts.
func (n *Node) Bindings(vhost string) (bindings []fsm.BindingView) {
	inChunks(n.replica, n.Exchanges(vhost), func(s *fsm.State, x fsm.ExchangeView) {
		bindings = append(bindings, s.BindingsFrom(x.VHost, x.Name)...)
	})
	return bindings
}

// Consumers lists the consumers of a virtual host, sorted by queue. An empty vhost selects all
// virtual hosts.
func (n *Node) Consumers(vhost string) (consumers []fsm.ConsumerView) {
	inChunks(n.replica, n.QueueNames(vhost), func(s *fsm.State, name fsm.ObjectName) {
		consumers = append(consumers, s.Consumers(name.VHost, name.Name)...)
	})
	return consumers
}

// Sessions lists the sessions of all nodes.
func (n *Node) Sessions() (sessions []fsm.SessionView) {
	n.replica.view(func(s *fsm.State) { sessions = s.Sessions() })
	return sessions
}

// Channels lists the channels of the given sessions, in the order of the sessions.
func (n *Node) Channels(sessions []fsm.SessionView) (channels []fsm.ChannelView) {
	inChunks(n.replica, sessions, func(s *fsm.State, ses fsm.SessionView) {
		channels = append(channels, s.Channels(fsm.SessionKey{Origin: ses.Origin, Conn: ses.Conn})...)
	})
	return channels
}

// Counts returns the totals of the state.
func (n *Node) Counts() (counts fsm.Counts) {
	n.replica.view(func(s *fsm.State) { counts = s.Counts() })
	return counts
}

// Users lists the users, sorted by name. The result includes password hashes, which are secret.
func (n *Node) Users() (users []fsm.UserView) {
	n.replica.view(func(s *fsm.State) { users = s.Users() })
	return users
}

// User returns one user.
func (n *Node) User(name string) (user fsm.UserView, ok bool) {
	n.replica.view(func(s *fsm.State) { user, ok = s.User(name) })
	return user, ok
}

// Permissions lists all permissions, sorted by virtual host and user.
func (n *Node) Permissions() (permissions []fsm.PermissionView) {
	n.replica.view(func(s *fsm.State) { permissions = s.Permissions() })
	return permissions
}

// TopicPermissions lists all topic permissions, sorted by virtual host, user and exchange.
func (n *Node) TopicPermissions() (permissions []fsm.TopicPermissionView) {
	n.replica.view(func(s *fsm.State) { permissions = s.TopicPermissions() })
	return permissions
}

// VHosts lists the virtual hosts, sorted by name.
func (n *Node) VHosts() (vhosts []fsm.VHostView) {
	n.replica.view(func(s *fsm.State) { vhosts = s.VHosts() })
	return vhosts
}

// VHost returns one virtual host.
func (n *Node) VHost(name string) (vhost fsm.VHostView, ok bool) {
	n.replica.view(func(s *fsm.State) { vhost, ok = s.VHost(name) })
	return vhost, ok
}

// Policies lists the policies or the operator policies of a virtual host, in the order in which
// they are matched. An empty vhost selects all virtual hosts.
func (n *Node) Policies(vhost string, operator bool) (policies []fsm.PolicyView) {
	n.replica.view(func(s *fsm.State) { policies = s.Policies(vhost, operator) })
	return policies
}

// Policy returns one policy or operator policy.
func (n *Node) Policy(vhost, name string, operator bool) (policy fsm.PolicyView, ok bool) {
	n.replica.view(func(s *fsm.State) { policy, ok = s.Policy(vhost, name, operator) })
	return policy, ok
}

// Parameters lists the runtime parameters of a virtual host and component, without the global ones.
// An empty argument selects all virtual hosts or components.
func (n *Node) Parameters(vhost, component string) (parameters []fsm.ParameterView) {
	n.replica.view(func(s *fsm.State) { parameters = s.Parameters(vhost, component) })
	return parameters
}

// GlobalParameters lists the runtime parameters that belong to no virtual host.
func (n *Node) GlobalParameters() (parameters []fsm.ParameterView) {
	n.replica.view(func(s *fsm.State) { parameters = s.GlobalParameters() })
	return parameters
}

// Parameter returns one runtime parameter. For a global parameter, vhost and component are empty.
func (n *Node) Parameter(vhost, component, name string) (parameter fsm.ParameterView, ok bool) {
	n.replica.view(func(s *fsm.State) { parameter, ok = s.Parameter(vhost, component, name) })
	return parameter, ok
}
