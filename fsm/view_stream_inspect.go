package fsm

import "github.com/triagemq/triagemq/fsm/stream"

// InspectStream describes a stream for a user who may read it. Otherwise it returns the refusal.
func (s *State) InspectStream(vhost, user, name string) (view stream.View, code Code, text string) {
	v := s.vhosts[vhost]
	if v == nil {
		return view, NotFound, "no vhost '" + vhost + "'"
	}
	q, r := s.sessionFor(v, user).accessStream(name)
	if r != nil {
		return view, r.code, r.text
	}
	return *q.stream.log.View(), OK, ""
}
