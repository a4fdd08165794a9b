package fsm

import "github.com/triagemq/triagemq/fsm/stream"

// InspectStream is InspectPartition for partition 0.
func (s *State) InspectStream(who Principal, name string) (view stream.View, code Code, text string) {
	return s.InspectPartition(who, name, 0)
}

// InspectPartition describes a partition of a stream for a user who may read it. Otherwise it
// returns the refusal.
func (s *State) InspectPartition(who Principal, name string, index uint32) (view stream.View, code Code, text string) {
	p := s.resolve(who)
	if p == nil {
		return view, NotFound, "no vhost '" + who.VHost + "'"
	}
	t, r := p.accessStream(name)
	if r == nil && index >= uint32(t.PartitionCount()) {
		r = noSuchPartition(t, int64(index))
	}
	if r != nil {
		return view, r.Code, r.Text
	}
	return *t.partition(int(index)).log.View(), OK, ""
}
