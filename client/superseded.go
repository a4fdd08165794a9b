package client

import (
	"errors"
	"slices"
	"sync"
)

var errSuperseded = errors.New("this node's cluster has been superseded by the promotion of another site")

// supersededMax limits a supersededSet. The oldest ID is dropped first.
const supersededMax = 64

// supersededSet holds the IDs of the clusters that a promotion has replaced. Such a cluster keeps
// serving until it hears of the promotion, but what it accepts never reaches its successor.
type supersededSet struct {
	mu      sync.Mutex // guards the fields below
	ids     []string
	changed chan struct{} // closed and replaced when an ID is added
}

func newSupersededSet() *supersededSet { return &supersededSet{changed: make(chan struct{})} }

func (s *supersededSet) add(ids []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range ids {
		if slices.Contains(s.ids, id) {
			continue
		}
		kept := s.ids[max(len(s.ids)+1-supersededMax, 0):]
		s.ids = append(kept, id)
		close(s.changed)
		s.changed = make(chan struct{})
	}
}

// has reports whether a cluster is superseded. The channel is closed when the set changes.
func (s *supersededSet) has(id string) (bool, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Contains(s.ids, id), s.changed
}
