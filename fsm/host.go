package fsm

import (
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/stream"
)

// host is the State as the packages below internal see it. Most of them declare the few methods
// that they need as their own Host interface. Methods that serve only one package are in the file
// that connects that package, such as admin_parameter.go.
type host State

func (h *host) state() *State { return (*State)(h) }

// HasVHost implements kernel.VHosts.
func (h *host) HasVHost(name string) bool { return h.vhosts[name] != nil }

// Meter implements kernel.VHosts.
func (h *host) Meter(vhost string) *kernel.Meter { return &h.vhosts[vhost].meter }

// HasQueue implements kernel.Topology.
func (h *host) HasQueue(vhost, name string) bool { return h.vhosts[vhost].queues[name] != nil }

// Stream implements kernel.Topology.
func (h *host) Stream(vhost, name string) kernel.Stream {
	t := h.vhosts[vhost].streamNamed(name)
	if t == nil {
		return nil
	}
	return (*hostedStream)(t)
}

// Exchange implements kernel.Topology.
func (h *host) Exchange(vhost, name string) kernel.Exchange {
	x := h.vhosts[vhost].exchanges[name]
	if x == nil {
		return kernel.Exchange{}
	}
	return kernel.Exchange{
		Exists: true, Internal: x.internal, SNSTopic: x.isSNSTopic(), TopicPermissions: x.hasTopicPermissions(),
	}
}

// hostedStream is the first partition of a stream, as a kernel.Stream.
type hostedStream partition

// PartitionCount implements kernel.Stream.
func (t *hostedStream) PartitionCount() int { return (*partition)(t).PartitionCount() }

// Partition implements kernel.Stream.
func (t *hostedStream) Partition(index int) (serial uint64, log *stream.View) {
	p := (*partition)(t).partition(index)
	return p.queue.serial, p.log.View()
}
