package fsm

import "github.com/triagemq/triagemq/fsm/stream"

// InspectStream describes a stream for a user who may read it. Otherwise it returns the refusal.
func (s *State) InspectStream(who Principal, name string) (view stream.View, code Code, text string) {
	p := s.resolve(who)
	if p == nil {
		return view, NotFound, "no vhost '" + who.VHost + "'"
	}
	q, r := p.accessStream(name)
	if r != nil {
		return view, r.code, r.text
	}
	return *q.stream.log.View(), OK, ""
}
