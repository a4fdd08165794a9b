package store

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/triagemq/triagemq/testing/seeds"
)

// strictChunks tracks its allocations and overwrites freed chunks, which exposes leaks, double
// frees and reads after free.
type strictChunks struct {
	t         fataler
	allocated map[*byte]int
	bytes     int64
}

func newStrictChunks(t fataler) *strictChunks {
	return &strictChunks{t: t, allocated: make(map[*byte]int)}
}

func (c *strictChunks) Alloc(sizeBytes int) []byte {
	chunk := bytes.Repeat([]byte{0xaa}, sizeBytes)
	c.allocated[&chunk[0]] = sizeBytes
	c.bytes += int64(sizeBytes)
	return chunk
}

func (c *strictChunks) Free(chunk []byte) {
	if c.allocated[&chunk[0]] != len(chunk) {
		c.t.Fatalf("a chunk of %d bytes was freed, but allocated with %d", len(chunk), c.allocated[&chunk[0]])
	}
	delete(c.allocated, &chunk[0])
	c.bytes -= int64(len(chunk))
	for i := range chunk {
		chunk[i] = 0xdd
	}
}

// checkEmpty fails the test if any chunk is still allocated.
func (c *strictChunks) checkEmpty() {
	if len(c.allocated) != 0 || c.bytes != 0 {
		c.t.Fatalf("%d chunks of %d bytes were never freed", len(c.allocated), c.bytes)
	}
}

// TestCompact checks that the remains of a backlog are compacted to little more than twice their
// size, with unchanged contents.
func TestCompact(t *testing.T) {
	chunks := newStrictChunks(t)
	s := New(chunks)
	q := s.Queue(1)
	random := rand.New(rand.NewPCG(seeds.First(t, 7), 8))
	bodies := make(map[Entry][]byte)
	for i := range uint64(30_000) {
		body := bytes.Repeat([]byte{byte(i)}, random.IntN(2000))
		m := s.Put(Content{Body: body})
		bodies[q.Push(m, ID{Index: i + 1}, Placement{})] = body
		s.Release(m)
	}
	for e := range bodies {
		if random.IntN(10) > 0 {
			q.Remove(e)
			delete(bodies, e)
		}
	}
	before := s.Stats()
	f := s.Freeze()
	s.Compact(1 << 30)
	if s.Stats() != before {
		t.Fatal("Compact changed Stats() while a frozen view pinned all chunks")
	}
	s.Thaw(f)
	if s.Compact(0) {
		t.Fatal("Compact without a budget asks for another call, which could do nothing")
	}
	calls := 0
	for s.contents.tooSparse() {
		copied := s.copiedBy(func() { s.Compact(100_000) })
		if calls++; copied > 100_000 || calls > 1000 {
			t.Fatalf("call %d of Compact copied %d bytes, want at most 1000 calls of at most 100,000 bytes", calls, copied)
		}
	}
	if err := s.Check(); err != nil {
		t.Fatal(err)
	}
	after := s.Stats()
	if after.ChunkBytes > 2*after.ContentBytes+defaultMinDeadBytes+4*ChunkBytes || after.ChunkBytes >= before.ChunkBytes || after.ChunkBytes != chunks.bytes {
		t.Fatalf("Stats() = %+v before Compact and %+v after, want ChunkBytes to shrink to about twice ContentBytes and to match the allocator", before, after)
	}
	for e, body := range bodies {
		if !bytes.Equal(s.Content(s.Info(e).Message).Body, body) {
			t.Fatalf("Compact changed the body of entry %d", e)
		}
	}
	s.Discard()
	chunks.checkEmpty()
}

// copiedBy returns how many bytes of contents f relocates.
func (s *Store) copiedBy(f func()) (bytes int) {
	type position struct{ chunk, offset uint32 }
	before := make(map[uint32]position)
	for p := range s.messages.meta {
		for _, slot := range s.messages.meta[p].appendSlots(nil, uint32(p)) {
			r := s.messages.at(slot)
			before[slot] = position{r.chunk, r.offset}
		}
	}
	f()
	for slot, was := range before {
		if r := s.messages.at(slot); (position{r.chunk, r.offset}) != was {
			bytes += int(r.sizeBytes())
		}
	}
	return bytes
}

// TestLongLivedAreMovedOnce checks that long-lived contents among many short-lived ones are not
// copied repeatedly.
func TestLongLivedAreMovedOnce(t *testing.T) {
	s := New(newStrictChunks(t))
	long, short := s.Queue(1), s.Queue(2)
	index, copied := uint64(0), 0
	body := make([]byte, 2000)
	put := func(q *Queue) {
		index++
		m := s.Put(Content{Body: body})
		q.Push(m, ID{Index: index}, Placement{})
		s.Release(m)
	}
	for i := range 20_000 {
		if put(short); i%50 == 0 {
			put(long)
		}
		if short.Ready() > 300 {
			e, _ := short.Front()
			short.Remove(e)
		}
		if i%100 == 0 {
			copied += s.copiedBy(func() { s.Compact(1 << 20) })
		}
	}
	if live := long.Ready() * len(body); copied > live*3/2 {
		t.Fatalf("Compact copied %d bytes for %d long-lived bytes, want at most 1.5 times as many", copied, live)
	}
	if st := s.Stats(); st.ChunkBytes > 2*st.ContentBytes+defaultMinDeadBytes+4*ChunkBytes {
		t.Fatalf("Stats() = %+v, want ChunkBytes of at most about twice ContentBytes", st)
	}
	if err := s.Check(); err != nil {
		t.Fatal(err)
	}
}

// TestDrainingQueueIsNotCompacted checks that nothing is copied for a queue that drains in order,
// although each of its chunks is sparse for a while.
func TestDrainingQueueIsNotCompacted(t *testing.T) {
	s := New(newStrictChunks(t))
	q := s.Queue(1)
	for i := range uint64(20_000) {
		m := s.Put(Content{Body: make([]byte, 1000)})
		q.Push(m, ID{Index: i + 1}, Placement{})
		s.Release(m)
		if i > 2000 {
			e, _ := q.Front()
			q.Remove(e)
		}
		if i%100 == 0 {
			if copied := s.copiedBy(func() { s.Compact(1 << 20) }); copied > 0 {
				t.Fatalf("Compact copied %d bytes, want 0", copied)
			}
		}
	}
}

// TestPutOfOwnContent checks that Put accepts a content that points into the Store's own chunks.
func TestPutOfOwnContent(t *testing.T) {
	s := New(newStrictChunks(t))
	q := s.Queue(1)
	m := s.Put(Content{Exchange: []byte("x"), Body: bytes.Repeat([]byte("b"), 50_000)})
	for i := range uint64(100) {
		q.Push(m, ID{Index: i + 1}, Placement{})
		next := s.Put(s.Content(m))
		s.Release(m)
		e, _ := q.Front()
		if i%3 == 0 {
			q.Remove(e)
		}
		m = next
	}
	if got := s.Content(m); string(got.Exchange) != "x" || len(got.Body) != 50_000 || bytes.Count(got.Body, []byte("b")) != 50_000 {
		t.Fatal("the content changed while it was copied")
	}
	if err := s.Check(); err != nil {
		t.Fatal(err)
	}
}

// TestDiscardDuringFreeze checks that a Frozen view stays readable after its store is discarded.
func TestDiscardDuringFreeze(t *testing.T) {
	chunks := newStrictChunks(t)
	s := sampleStoreIn(chunks, 300)
	want := encode(s)
	f := s.Freeze()
	s.Discard()
	var got bytes.Buffer
	if _, err := f.WriteTo(&got); err != nil || !bytes.Equal(got.Bytes(), want) {
		t.Fatal("the view changed after Discard:", err)
	}
	s.Thaw(f)
	chunks.checkEmpty()
	mustPanic(t, "WriteTo after Thaw", func() { f.WriteTo(&got) })
}
