package fsm

import (
	"maps"
	"slices"
)

// VHostView describes a virtual host.
type VHostView struct {
	Name, Description         string
	DefaultQueueType          string
	Tags                      []string
	MaxConnections, MaxQueues int64 // or command.NoLimit
	Exchanges, Queues         int   // including the default exchange
	Bindings                  int   // excluding those of the default exchange
	Connections, Channels     int
	Consumers                 int
	LockedMillis              int64 // when it was locked, or 0 if it is not
}

// VHosts returns all virtual hosts, sorted by name.
func (s *State) VHosts() []VHostView {
	views := make([]VHostView, 0, len(s.vhosts))
	for _, name := range slices.Sorted(maps.Keys(s.vhosts)) {
		views = append(views, s.vhosts[name].view())
	}
	return views
}

// VHost returns the virtual host with the given name.
func (s *State) VHost(name string) (VHostView, bool) {
	v := s.vhosts[name]
	if v == nil {
		return VHostView{}, false
	}
	return v.view(), true
}

func (v *vhost) view() VHostView {
	return VHostView{
		Name: v.name, Description: v.description, DefaultQueueType: v.defaultQueueType, Tags: slices.Clone(v.tags),
		MaxConnections: v.connectionsMax, MaxQueues: v.queuesMax,
		Exchanges: len(v.exchanges) + 1, Queues: len(v.queues), Bindings: v.bindings,
		Connections: v.sessions, Channels: v.channels, Consumers: v.consumers, LockedMillis: v.lockedMillis,
	}
}
