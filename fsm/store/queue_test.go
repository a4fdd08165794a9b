package store

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/testing/seeds"
)

// push stores a small message and adds it to q.
func push(s *Store, q *Queue, index uint64, priority uint8) Entry {
	m := s.Put(Content{Body: fmt.Append(nil, index)})
	defer s.Release(m)
	return q.Push(m, ID{Index: index}, Placement{Priority: priority})
}

// TestPriorities checks for all 256 priorities that entries are delivered by priority and then by
// arrival, regardless of the order in which they were requeued.
func TestPriorities(t *testing.T) {
	s := New(HeapChunks{})
	q := s.Queue(1)
	random := rand.New(rand.NewPCG(seeds.First(t, 3), 4))
	const perLevel = 5
	for i := range 256 * perLevel {
		push(s, q, uint64(i+1), uint8(random.IntN(256)))
	}
	delivery := uint64(0)
	for round := range 3 {
		var taken []Entry
		for range 256 * perLevel * (round + 1) / 4 {
			delivery++
			e, ok := q.Take(Hold{Channel: 1, Tag: delivery, Delivery: delivery})
			if !ok {
				t.Fatal("Take() found no ready entry, want one")
			}
			taken = append(taken, e)
		}
		inOrder(t, s, taken)
		random.Shuffle(len(taken), func(i, j int) { taken[i], taken[j] = taken[j], taken[i] })
		for _, e := range taken {
			q.Return(e, ReturnConnection)
		}
		if err := s.Check(); err != nil {
			t.Fatal(err)
		}
	}
	var all []Entry
	q.Each(func(e Entry, _ Info) bool { all = append(all, e); return true })
	if len(all) != 256*perLevel {
		t.Fatalf("Each visited %d entries, want %d", len(all), 256*perLevel)
	}
	inOrder(t, s, all)
	n := 0
	q.Each(func(Entry, Info) bool { n++; return n < 10 })
	if n != 10 {
		t.Fatalf("Each made %d calls, want 10", n)
	}
}

// inOrder checks that the entries are in delivery order.
func inOrder(t *testing.T, s *Store, entries []Entry) {
	t.Helper()
	for i := 1; i < len(entries); i++ {
		a, b := s.Info(entries[i-1]), s.Info(entries[i])
		if a.Priority < b.Priority || a.Priority == b.Priority && !a.ID.Less(b.ID) {
			t.Fatalf("entry %+v comes before %+v, want descending priority and then ascending ID", a, b)
		}
	}
}

// TestManyRequeued requeues many entries, removes most of them at random, and checks the order of
// the rest.
func TestManyRequeued(t *testing.T) {
	n := 200_000
	if testing.Short() {
		n = 20_000
	}
	s := New(HeapChunks{})
	q := s.Queue(1)
	var entries []Entry
	for i := range n {
		push(s, q, uint64(i+1), 0)
		e, _ := q.Take(Hold{Channel: 1, Tag: uint64(i + 1), Delivery: uint64(i + 1)})
		entries = append(entries, e)
	}
	random := rand.New(rand.NewPCG(seeds.First(t, 5), 6))
	random.Shuffle(n, func(i, j int) { entries[i], entries[j] = entries[j], entries[i] })
	for _, e := range entries {
		q.Return(e, ReturnNode)
	}
	for _, e := range entries[:n*3/4] {
		q.Remove(e)
	}
	if err := s.Check(); err != nil {
		t.Fatal(err)
	}
	// Entries that leave from the middle can come back.
	for i, e := range entries[n*3/4:] {
		q.TakeEntry(e, Hold{Channel: 1, Tag: uint64(n + i + 1), Delivery: uint64(n + i + 1)})
		q.Return(e, ReturnNode)
	}
	if err := s.Check(); err != nil {
		t.Fatal(err)
	}
	var last ID
	for e, ok := q.Front(); ok; e, ok = q.Front() {
		if id := s.Info(e).ID; !last.Less(id) {
			t.Fatalf("Front() returned ID %+v after %+v, want ascending IDs", id, last)
		} else {
			last = id
		}
		q.Remove(e)
	}
	if st := s.Stats(); st.Entries != 0 || st.Messages != 0 || st.ContentBytes != 0 || s.Digest() != (Digest{}) {
		t.Fatalf("Stats() of an empty store = %+v, want no entries, no messages and a zero digest", st)
	}
}

// TestRequeuedSlotIsReused reuses the slot of a removed requeued entry for a requeued entry of
// another priority.
func TestRequeuedSlotIsReused(t *testing.T) {
	s := New(HeapChunks{})
	q := s.Queue(1)
	var held []Entry
	for i := range uint64(10) {
		push(s, q, i+1, 0)
		e, _ := q.Take(Hold{Channel: 1, Tag: i + 1, Delivery: i + 1})
		held = append(held, e)
	}
	for _, e := range held {
		q.Return(e, ReturnNode)
	}
	q.Remove(held[5])
	if e := push(s, q, 11, 7); e != held[5] {
		t.Fatalf("Push() = slot %d, want the slot %d that was just freed", e, held[5])
	}
	e, _ := q.Take(Hold{Channel: 1, Tag: 11, Delivery: 11})
	q.Return(e, ReturnNode)
	if err := s.Check(); err != nil {
		t.Fatal(err)
	}
	n := 0
	q.Each(func(Entry, Info) bool { n++; return true })
	if n != 10 {
		t.Fatalf("ready entries = %d, want 10", n)
	}
}

// TestShared checks that a message in many queues lives until its last entry is removed.
func TestShared(t *testing.T) {
	s := New(HeapChunks{})
	m := s.Put(Content{Exchange: []byte("x"), Body: []byte("shared")})
	var entries []Entry
	for serial := range uint64(100) {
		entries = append(entries, s.Queue(serial).Push(m, ID{1, uint32(serial)}, Placement{}))
	}
	s.Release(m)
	for serial, e := range entries {
		if st := s.Stats(); st.Messages != 1 || st.ContentBytes != int64(len("x")+len("shared")) {
			t.Fatalf("Stats() = %+v, want one message of 7 bytes", st)
		}
		if got := s.Content(s.Info(e).Message); string(got.Body) != "shared" {
			t.Fatalf("body = %q, want shared", got.Body)
		}
		s.Queue(uint64(serial)).Remove(e)
		if err := s.Check(); err != nil {
			t.Fatal(err)
		}
	}
	if st := s.Stats(); st.Messages != 0 || st.ContentBytes != 0 {
		t.Fatalf("Stats() = %+v, want no messages", st)
	}
}

// TestCounts requeues one entry repeatedly. Each row has the cause of a requeue and the entry's
// expected counters after it.
func TestCounts(t *testing.T) {
	s := New(HeapChunks{})
	q := s.Queue(1)
	push(s, q, 1, 9)
	for i, c := range []struct {
		cause                          ReturnCause
		deliveries, failures, acquired uint32
	}{{ReturnNode, 0, 0, 0}, {ReturnFailed, 1, 1, 1}, {ReturnConnection, 2, 1, 2}, {ReturnNodeCounted, 2, 1, 3}, {ReturnFailed, 3, 2, 4}, {ReturnNode, 3, 2, 4}} {
		e, _ := q.Take(Hold{Channel: 1, Tag: uint64(i + 1), Delivery: uint64(i + 1)})
		q.Return(e, c.cause)
		if got := s.Info(e); !got.Redelivered || got.Deliveries != c.deliveries || got.Failures != c.failures || got.Acquired != c.acquired || got.Priority != 9 {
			t.Fatalf("Info() after Return with cause %d = %+v, want redelivered, priority 9 and the counts %+v", c.cause, got, c)
		}
	}
}

// TestRequeuedEntriesLeaveFromBothEnds removes the last requeued entries and then takes the first.
func TestRequeuedEntriesLeaveFromBothEnds(t *testing.T) {
	s := New(HeapChunks{})
	q := s.Queue(1)
	var entries []Entry
	for i := range uint64(4) {
		push(s, q, i+1, 0)
		e, _ := q.Take(Hold{Channel: 1, Tag: i + 1, Delivery: i + 1})
		entries = append(entries, e)
	}
	for _, e := range entries {
		q.Return(e, ReturnFailed)
	}
	q.Remove(entries[2])
	q.Remove(entries[3])
	q.Take(Hold{Channel: 1, Tag: 5, Delivery: 5})
	if err := s.Check(); err != nil {
		t.Fatal(err)
	}
}

// TestMisuse checks that each invalid call panics.
func TestMisuse(t *testing.T) {
	s := New(HeapChunks{})
	q, other := s.Queue(1), s.Queue(2)
	ready := push(s, q, 1, 0)
	m := s.Put(Content{})
	gone := push(s, q, 2, 0)
	goneMessage := s.Info(gone).Message
	q.Remove(gone)
	for _, c := range []struct {
		desc string
		f    func()
	}{
		{"Push with an ID that does not ascend", func() { q.Push(m, ID{Index: 2}, Placement{}) }},
		{"Push of a freed message", func() { q.Push(goneMessage, ID{Index: 9}, Placement{}) }},
		{"Remove of another queue's entry", func() { other.Remove(ready) }},
		{"Remove of a removed entry", func() { q.Remove(gone) }},
		{"Promote of a ready entry", func() { q.Promote(ready) }},
		{"Delay of a ready entry", func() { q.Delay(ready, ReturnFailed, Delay{DueMillis: 1, Delivery: 1}) }},
		{"Return of a ready entry", func() { q.Return(ready, ReturnFailed) }},
		{"Take with delivery ID 0", func() { q.Take(Hold{}) }},
		{"Info of a removed entry", func() { s.Info(gone) }},
		{"Content of a freed message", func() { s.Content(goneMessage) }},
		{"Release without Put", func() { s.Release(s.Info(ready).Message) }},
		{"DropQueue of a nonempty queue", func() { s.DropQueue(1) }},
		{"Put with an overlong routing key", func() { s.Put(Content{RoutingKey: make([]byte, 256)}) }},
		{"Freeze while already frozen", func() { s.Freeze(); s.Freeze() }},
		{"Thaw of another view", func() { s.Thaw(&Frozen{}) }},
		{"Remove of entry 0", func() { q.Remove(0) }},
		{"Remove of an unallocated slot", func() { q.Remove(1 << 31) }},
		{"Info of an unallocated slot", func() { s.Info(1 << 31) }},
		{"Release of message 0", func() { s.Release(0) }},
		{"Thaw(nil)", func() { s.Thaw(nil) }},
		{"Return without a cause", func() { e, _ := q.Take(Hold{Delivery: 1}); q.Return(e, 0) }},
	} {
		mustPanic(t, c.desc, c.f)
	}
}

// TestMisuseOfDelays checks that each invalid call panics for its own reason.
func TestMisuseOfDelays(t *testing.T) {
	postponed := Delay{DueMillis: 1, Delivery: 2, Postponed: 1}
	for want, misuse := range map[string]func(q *Queue, e Entry, m Message){
		"Postpone with the delay": func(q *Queue, e Entry, _ Message) { q.Postpone(e, Delay{DueMillis: 1, Delivery: 2}) },
		"that is not postponed": func(q *Queue, e Entry, _ Message) {
			suspect := postponed
			suspect.AloneMillis = 1
			q.Postpone(e, suspect)
		},
		"Postpone of a leased entry": func(q *Queue, e Entry, _ Message) {
			q.Lease(e, Receipt{Delivery: 1, UntilMillis: 5})
			q.Postpone(e, postponed)
		},
		"Replace of an entry that is held": func(q *Queue, e Entry, m Message) {
			q.Take(Hold{Channel: 1, Tag: 1, Delivery: 1})
			q.Replace(e, m, 0, 0)
		},
	} {
		t.Run(want, func(t *testing.T) {
			s := New(HeapChunks{})
			e := push(s, s.Queue(1), 2, 0)
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, want) {
					t.Errorf("the panic is %q, want %q", got, want)
				}
			}()
			misuse(s.Queue(1), e, s.Put(Content{}))
		})
	}
}

func TestDropQueue(t *testing.T) {
	s := New(HeapChunks{})
	a := s.Queue(1)
	e := push(s, a, 1, 0)
	a.Remove(e)
	s.DropQueue(1)
	s.DropQueue(1)
	if b := s.Queue(2); b == a || s.Queue(2) != b {
		t.Fatal("Queue(2) returned the dropped queue, or two different queues")
	}
	push(s, s.Queue(1), 1, 0) // the serial now names a new queue
	if err := s.Check(); err != nil {
		t.Fatal(err)
	}
}

// TestCheckFindsFaults breaks one invariant at a time, and expects Check to report it.
func TestCheckFindsFaults(t *testing.T) {
	for desc, corrupt := range map[string]func(s *Store, q *Queue){
		"digest":             func(s *Store, _ *Queue) { s.digest.Lo++ },
		"references":         func(s *Store, q *Queue) { s.messages.mut(uint32(frontMessage(s, q))).refs++ },
		"priority":           func(s *Store, q *Queue) { s.entries.mut(uint32(q.levels.used[0].fifo.last)).priority++ },
		"order":              func(s *Store, q *Queue) { s.entries.mut(uint32(q.levels.used[0].fifo.last)).index = 0 },
		"ready count":        func(_ *Store, q *Queue) { q.ready++ },
		"ready bytes":        func(_ *Store, q *Queue) { q.readyBytes++ },
		"unacked count":      func(_ *Store, q *Queue) { q.unacked-- },
		"level map":          func(_ *Store, q *Queue) { q.levels.inUse[3] |= 1 },
		"list end":           func(_ *Store, q *Queue) { q.levels.used[0].fifo.last = q.levels.used[0].fifo.first },
		"lost entry":         func(_ *Store, q *Queue) { q.unackedList = entryList{} },
		"delivery tag":       func(s *Store, q *Queue) { s.holds.mut(s.entries.at(uint32(q.unackedList.first)).hold).Tag++ },
		"a body's byte":      func(s *Store, q *Queue) { s.Content(frontMessage(s, q)).Body[0]++ },
		"live bytes":         func(s *Store, _ *Queue) { s.contents.chunks[0].live++ },
		"content bytes":      func(s *Store, _ *Queue) { s.contents.contentBytes++ },
		"a leaked hold":      func(s *Store, _ *Queue) { s.holds.alloc() },
		"a leaked entry":     func(s *Store, _ *Queue) { s.entries.alloc() },
		"a tree's balance":   func(s *Store, q *Queue) { *s.requeued.balance(q.levels.used[0].requeued.root)++ },
		"last delivery ID":   func(s *Store, _ *Queue) { s.lastDelivery = 0 },
		"a leaked delay":     func(s *Store, _ *Queue) { s.delays.alloc() },
		"a delay's time":     func(s *Store, q *Queue) { s.delays.mut(s.entries.at(uint32(q.delayedList.first)).hold).DueMillis++ },
		"delayed count":      func(_ *Store, q *Queue) { q.delayed++ },
		"lost delayed entry": func(_ *Store, q *Queue) { q.delayedList = entryList{} },
		"a lost timer":       func(s *Store, _ *Queue) { s.timers.nodes = s.timers.nodes[:1] },
		"a timer's order":    func(s *Store, _ *Queue) { slices.Reverse(s.timers.nodes) },
		"active timer count": func(s *Store, _ *Queue) { s.timers.active-- },
		"an expiry":          func(s *Store, q *Queue) { s.entries.mut(uint32(q.delayedList.first)).expires = 5 },
		"a queue's serial":   func(s *Store, q *Queue) { s.queueSerials[q.slot]++ },
	} {
		s := New(HeapChunks{})
		q := s.Queue(1)
		for i := range uint64(6) {
			push(s, q, i+1, 0)
			if i < 3 {
				q.Take(Hold{Channel: 1, Tag: i + 1, Delivery: i + 1})
			}
		}
		e, _ := q.FirstHeld()
		q.Return(e, ReturnFailed)
		m := s.Put(Content{})
		q.Push(m, ID{Index: 7}, Placement{ExpiresMillis: 10})
		q.Push(m, ID{Index: 8}, Placement{Delay: Delay{DueMillis: 20, Delivery: 10}})
		s.Release(m)
		if err := s.Check(); err != nil {
			t.Fatal(err)
		}
		corrupt(s, q)
		if s.Check() == nil {
			t.Errorf("%s: Check did not report the fault", desc)
		}
	}
}

func frontMessage(s *Store, q *Queue) Message {
	e, _ := q.Front()
	return s.Info(e).Message
}
