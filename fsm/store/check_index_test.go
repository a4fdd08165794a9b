package store

import (
	"fmt"
	"strings"
	"testing"
)

func TestCheckFindsAStrangerAmongDelayedEntries(t *testing.T) {
	for name, corrupt := range map[string]func(s *Store, q *Queue){
		"a ready entry": func(s *Store, q *Queue) {
			ready := push(s, q, 3, 0)
			s.requeued.remove(&q.delayedByID, uint32(q.delayedList.first))
			s.insertByID(&q.delayedByID, ready, s.entries.mut(uint32(ready)))
		},
		"an entry of another queue": func(s *Store, q *Queue) { q.delayedByID = s.Queue(1).delayedByID },
	} {
		s := New(HeapChunks{})
		m := s.Put(Content{})
		for _, n := range []uint64{1, 2} {
			s.Queue(n).Push(m, ID{Index: n}, Placement{Delay: Delay{DueMillis: 20, Delivery: n}})
		}
		s.Release(m)
		mustCheck(t, s)
		corrupt(s, s.Queue(2))
		if err := s.Check(); !strings.Contains(fmt.Sprint(err), "is not delayed in queue 2") {
			t.Errorf("%s: Check() = %v, want it to report the entry", name, err)
		}
	}
}
