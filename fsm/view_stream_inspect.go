package fsm

import (
	"slices"

	"github.com/triagemq/triagemq/fsm/stream"
)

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

// StreamProgress returns the next offset of a stream, which is 0 if the stream is gone. published
// is a number that changes when any client of the cluster publishes a message.
func (s *State) StreamProgress(serial uint64) (next, published uint64) {
	if i, ok := slices.BinarySearchFunc(s.streams.all, serial, compareSerial); ok {
		next = s.streams.all[i].stream.log.View().Next
	}
	//fsm:unordered a sum does not depend on the order
	for _, o := range s.origins {
		published += o.counts[PublishCount]
	}
	return next, published
}
