package store

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/triagemq/triagemq/testing/seeds"
)

// churningQueue is a queue whose entries change their states at random, but never leave.
type churningQueue struct {
	*Queue
	random   *rand.Rand
	entries  []Entry
	delivery uint64
}

func newChurningQueue(random *rand.Rand, size int) *churningQueue {
	s := New(HeapChunks{})
	q := &churningQueue{Queue: s.Queue(1), random: random}
	for i := range size {
		q.entries = append(q.entries, push(s, q.Queue, uint64(i+1), uint8(random.IntN(3))))
	}
	q.churn(size)
	return q
}

func (q *churningQueue) churn(changes int) {
	for range changes {
		q.delivery++
		e := q.entries[q.random.IntN(len(q.entries))]
		switch info := q.store.Info(e); {
		case info.Delayed:
			q.Promote(e)
		case !info.Held:
			q.TakeEntry(e, Hold{Channel: 1, Tag: q.delivery, Delivery: q.delivery})
		case q.random.IntN(2) == 0:
			q.Return(e, ReturnConnection)
		default:
			q.Delay(e, ReturnConnection, Delay{DueMillis: 1, Delivery: q.delivery})
		}
	}
}

// sweep adds the entries that a sweep visits to seen. The queue changes between the steps.
func (q *churningQueue) sweep(t *testing.T, c Sweep, seen map[Entry]bool) {
	t.Helper()
	for steps, atEnd := 0, false; !atEnd; steps++ {
		if steps > 100*len(q.entries) {
			t.Fatal("the sweep does not end")
		}
		limit, visits, stops := 1+q.random.IntN(4), 0, q.random.IntN(4) == 0
		atEnd = q.Sweep(&c, limit, func(e Entry, _ Info) bool {
			seen[e] = true
			visits++
			return !stops
		})
		if visits > 2*limit || stops && visits > 1 {
			t.Fatalf("a step with the limit %d visited %d entries (stopped by its callback: %t)", limit, visits, stops)
		}
		q.churn(q.random.IntN(3))
	}
}

func TestSweepMissesNoEntryThatChangesItsState(t *testing.T) {
	random := rand.New(rand.NewPCG(seeds.First(t, 1), 2))
	for range 300 {
		q, seen := newChurningQueue(random, 20), map[Entry]bool{}
		q.sweep(t, Sweep{}, seen)
		if len(seen) != len(q.entries) {
			t.Fatalf("the sweep visited %d of %d entries", len(seen), len(q.entries))
		}
	}
}

func TestSweepOfRequeuedEntriesFindsWhatAWalkMissed(t *testing.T) {
	random := rand.New(rand.NewPCG(seeds.First(t, 1), 3))
	missedByWalks := 0
	for range 300 {
		q, seen := newChurningQueue(random, 20), map[Entry]bool{}
		for at := (Position{}); at.Section != SectionNone; q.churn(1) {
			at = q.Walk(at, 3, func(e Entry, _ Info) bool {
				seen[e] = true
				return true
			})
		}
		missedByWalks += len(q.entries) - len(seen)
		q.sweep(t, Sweep{SkipsFresh: true}, seen)
		if len(seen) != len(q.entries) {
			t.Fatalf("the walk and the sweep visited %d of %d entries", len(seen), len(q.entries))
		}
	}
	if missedByWalks == 0 {
		t.Error("no walk missed an entry, so the sweeps had nothing to find")
	}
}

func TestSweepSkipsWhatItDoesNotNeed(t *testing.T) {
	s := New(HeapChunks{})
	q, entries := s.Queue(1), pushNumbered(s, 1, 4)
	var visited []Entry
	visit := func(e Entry, _ Info) bool {
		visited = append(visited, e)
		return true
	}
	if !q.Sweep(&Sweep{SkipsFresh: true}, 10, visit) || len(visited) > 0 {
		t.Errorf("a sweep of the requeued entries visited %v, want none", visited)
	}

	var c Sweep
	q.Sweep(&c, 1, visit)
	q.Take(Hold{Channel: 1, Tag: 1, Delivery: 1})
	if !q.Sweep(&c, 10, visit) || !slices.Equal(visited, entries) {
		t.Errorf("the sweep visited %v, want %v without a second visit of the delivered entry", visited, entries)
	}
}

func TestSweepOfASmallQueueTakesOneStep(t *testing.T) {
	s := New(HeapChunks{})
	q, entries := s.Queue(1), pushNumbered(s, 1, 4)
	q.Take(Hold{Channel: 1, Tag: 1, Delivery: 1})
	q.Take(Hold{Channel: 1, Tag: 2, Delivery: 2})
	var visited []Entry
	atEnd := q.Sweep(&Sweep{}, 10, func(e Entry, _ Info) bool {
		visited = append(visited, e)
		return true
	})
	if !atEnd || !slices.Equal(visited, entries) {
		t.Errorf("Sweep() = %t after visiting %v, want true after %v", atEnd, visited, entries)
	}
}
