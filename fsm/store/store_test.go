package store

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/triagemq/triagemq/testing/seeds"
)

// modelTest applies the same operations to a model and to two stores, and compares them. The noisy
// store is also restored from snapshots, compacted and filled with temporary messages, so that its
// slots and chunks differ from those of the plain store.
type modelTest struct {
	t           fataler
	choose      func(n int) int // returns a random number in [0, n)
	chunks      *strictChunks
	model       *model
	plain       *replica
	noisy       *replica
	frozen      *frozenCase
	lastContent int // number of the last content that was put
	lastID      ID
	delivery    uint64
	nowMillis   int64
	tags        map[uint64]uint64   // last delivery tag, by channel
	stopped     map[uint64]Position // where an earlier walk stopped, by queue
}

// fataler has the methods of *testing.T and *rapid.T that the helpers need.
type fataler interface {
	Helper()
	Fatalf(format string, args ...any)
}

// replica is a store, with maps from the model's identifiers to its slots.
type replica struct {
	s        *Store
	messages map[int]Message // by content number
	entries  map[key]Entry
	junk     []Message
	disk     memoryFiles
}

// key identifies an entry independently of its slot.
type key struct {
	queue uint64
	id    ID
}

// frozenCase is a view, with the state that it must still have when it is written.
type frozenCase struct {
	view   *Frozen
	bytes  []byte
	model  *model
	digest Digest
}

const (
	numQueues  = 4
	noiseQueue = 99
)

func newReplica(c Chunks) *replica {
	s := New(c)
	s.contents.minDeadBytes = 0 // so that small tests compact too
	return &replica{s: s, messages: make(map[int]Message), entries: make(map[key]Entry)}
}

func newModelTest(t fataler, choose func(n int) int) *modelTest {
	c := newStrictChunks(t)
	return &modelTest{t: t, choose: choose, chunks: c, model: &model{}, plain: newReplica(c), noisy: newReplica(c), tags: make(map[uint64]uint64), stopped: make(map[uint64]Position)}
}

// end checks that a view survives its store, and that all memory is freed.
func (m *modelTest) end() {
	m.both(func(r *replica) { r.s.Discard() })
	if m.frozen != nil {
		m.thaw()
	}
	m.chunks.checkEmpty()
}

// both calls f for the plain and for the noisy store.
func (m *modelTest) both(f func(r *replica)) {
	f(m.plain)
	f(m.noisy)
}

// queue returns the serial of a random queue.
func (m *modelTest) queue() uint64 { return uint64(m.choose(numQueues)) * 10 }

// content puts a new message into both stores and the model.
func (m *modelTest) content(bodyBytes int) *modelContent {
	m.lastContent++
	fill := func(n int) []byte { return bytes.Repeat([]byte{byte(m.lastContent)}, n) }
	c := &modelContent{number: m.lastContent, Content: Content{
		Exchange: fill(m.choose(3)), RoutingKey: fill(m.choose(2) * m.choose(256)), Properties: fill(m.choose(20)), Body: fill(bodyBytes),
	}}
	m.both(func(r *replica) { r.messages[c.number] = r.s.Put(c.Content) })
	m.model.puts = append(m.model.puts, c)
	return c
}

func (m *modelTest) bodyBytes() int {
	switch m.choose(12) {
	case 0:
		return 0
	case 1:
		return m.choose(300_000) // includes sizes that get their own chunk
	case 2, 3:
		return m.choose(60_000)
	default:
		return m.choose(200)
	}
}

func (m *modelTest) priority() uint8 {
	return []uint8{0, 0, 0, 1, 63, 64, 255, uint8(m.choose(256))}[m.choose(8)]
}

func (m *modelTest) release(c *modelContent) {
	used := false
	for _, e := range m.model.entries {
		used = used || e.content == c
	}
	m.both(func(r *replica) {
		r.s.Release(r.messages[c.number])
		if !used {
			delete(r.messages, c.number)
		}
	})
	for i, p := range m.model.puts {
		if p == c {
			m.model.puts = append(m.model.puts[:i:i], m.model.puts[i+1:]...)
			return
		}
	}
}

func (m *modelTest) push(c *modelContent, queue uint64) {
	id := m.nextID()
	p := m.placement()
	e := m.model.push(queue, c, id, p)
	m.both(func(r *replica) {
		r.entries[key{queue, id}] = r.s.Queue(queue).Push(r.messages[c.number], id, p)
	})
	if m.choose(8) == 1 {
		m.setLink(e)
	}
}

// placement returns random options, usually without an expiry or a delay.
func (m *modelTest) placement() Placement {
	p := Placement{Priority: m.priority()}
	if m.choose(3) == 0 {
		p.ExpiresMillis = m.time()
	}
	if m.choose(6) == 0 {
		p.Delay = m.delay()
	}
	return p
}

// time returns a random deadline. It often repeats, is sometimes in the past, and is never 0.
func (m *modelTest) time() int64 {
	return []int64{-1, m.nowMillis + 1, m.nowMillis + 1 + int64(m.choose(10)), m.nowMillis + int64(1+m.choose(1000))}[m.choose(4)]
}

func (m *modelTest) delay() Delay {
	m.delivery += 1 + uint64(m.choose(2))
	d := Delay{DueMillis: m.time(), Delivery: m.delivery}
	if m.choose(3) == 0 {
		d.AloneMillis = int64(1 + m.choose(300))
	}
	return d
}

// delayHeld requeues an unacked entry with a random delay.
func (m *modelTest) delayHeld(e *modelEntry, cause ReturnCause) {
	d := m.delay()
	m.both(func(r *replica) { r.s.Queue(e.Queue).Delay(r.entries[key{e.Queue, e.ID}], cause, d) })
	m.model.delay(e, cause, d)
}

// promote makes a delayed entry ready.
func (m *modelTest) promote(e *modelEntry) {
	m.both(func(r *replica) { r.s.Queue(e.Queue).Promote(r.entries[key{e.Queue, e.ID}]) })
	m.model.promote(e)
}

// hurry moves the due time of a delayed entry to a random time, if that is earlier.
func (m *modelTest) hurry(e *modelEntry) {
	due := m.time()
	m.both(func(r *replica) { r.s.Queue(e.Queue).Hurry(r.entries[key{e.Queue, e.ID}], due) })
	e.Delay.DueMillis = min(e.Delay.DueMillis, due)
}

// advanceTime advances the clock, and handles some or all of the entries that are due.
func (m *modelTest) advanceTime() {
	m.nowMillis += int64(m.choose(50))
	for budget := m.choose(40); budget > 0; budget-- {
		due := m.model.waiting()
		if len(due) == 0 || due[0].deadline() > m.nowMillis {
			m.both(func(r *replica) {
				if _, _, ok := r.s.Due(m.nowMillis); ok {
					m.t.Fatalf("Due(%d) returned an entry, want none", m.nowMillis)
				}
			})
			return
		}
		e, want := due[0], Expired
		if e.Delayed && e.deadline() != e.ExpiresMillis {
			want = Matured
		}
		m.both(func(r *replica) {
			slot, kind, ok := r.s.Due(m.nowMillis)
			if !ok || kind != want || slot != r.entries[key{e.Queue, e.ID}] {
				m.t.Fatalf("Due() = slot %d, kind %d, %t; want %+v of kind %d", slot, kind, ok, e.Info, want)
			}
		})
		if want == Matured && m.choose(2) == 0 {
			m.promote(e)
		} else {
			m.remove(e)
		}
	}
}

func (m *modelTest) nextID() ID {
	if m.choose(2) == 0 {
		m.lastID = ID{m.lastID.Index + uint64(m.choose(300)), m.lastID.Ordinal + 1}
	} else {
		m.lastID = ID{m.lastID.Index + 1, 0}
	}
	return m.lastID
}

// publish puts one content into up to three queues.
func (m *modelTest) publish(bodyBytes int) {
	c := m.content(bodyBytes)
	for range 1 + m.choose(3) {
		m.push(c, m.queue())
	}
	m.release(c)
}

// hold returns a new delivery on a random channel.
func (m *modelTest) hold() Hold {
	m.delivery += 1 + uint64(m.choose(3))
	channel := uint64(1 + m.choose(3))
	m.tags[channel]++
	return Hold{Channel: channel, Consumer: uint64(m.choose(3)), Tag: m.tags[channel], Delivery: m.delivery, SinceMillis: int64(m.choose(100) - 50)}
}

// takeSuspect delivers a queue's first poison candidate, if it has one.
func (m *modelTest) takeSuspect(queue uint64) {
	h := m.hold()
	suspects := slices.DeleteFunc(m.model.delayedOf(queue), func(e *modelEntry) bool { return e.Delay.AloneMillis == 0 })
	m.both(func(r *replica) {
		e, ok := r.s.Queue(queue).TakeSuspect(h)
		if ok != (len(suspects) > 0) || ok && e != r.entries[key{queue, suspects[0].ID}] {
			m.t.Fatalf("TakeSuspect() with %d poison candidates = %d, %t, want the first, if any", len(suspects), e, ok)
		}
	})
	if len(suspects) > 0 {
		m.model.promote(suspects[0])
		suspects[0].Held, suspects[0].Hold = true, h
	}
}

// takeAny delivers a random ready entry or poison candidate of a queue, if it has one.
func (m *modelTest) takeAny(queue uint64) {
	suspects := slices.DeleteFunc(m.model.delayedOf(queue), func(e *modelEntry) bool { return e.Delay.AloneMillis == 0 })
	if all := append(m.model.ready(queue), suspects...); len(all) > 0 {
		e, h := all[m.choose(len(all))], m.hold()
		m.both(func(r *replica) { r.s.Queue(queue).TakeEntry(r.entries[key{queue, e.ID}], h) })
		m.model.promote(e)
		e.Held, e.Hold = true, h
	}
}

// take delivers a queue's first ready entry, if it has one, or sometimes another entry.
func (m *modelTest) take(queue uint64) {
	if m.choose(3) == 0 {
		m.takeAny(queue)
		return
	}
	h := m.hold()
	ready := m.model.ready(queue)
	m.both(func(r *replica) {
		e, ok := r.s.Queue(queue).Take(h)
		if ok != (len(ready) > 0) {
			m.t.Fatalf("Take() with %d ready entries returned ok = %t, want the opposite", len(ready), ok)
		}
		if ok && e != r.entries[key{queue, ready[0].ID}] {
			m.t.Fatalf("Take() = %v, want %v", r.s.Info(e), ready[0].Info)
		}
	})
	if len(ready) > 0 {
		ready[0].Held, ready[0].Hold = true, h
	}
}

func (m *modelTest) requeue(e *modelEntry, cause ReturnCause) {
	m.both(func(r *replica) { r.s.Queue(e.Queue).Return(r.entries[key{e.Queue, e.ID}], cause) })
	m.model.requeue(e, cause)
}

func (m *modelTest) remove(e *modelEntry) {
	m.model.remove(e)
	alive := false
	for _, o := range m.model.entries {
		alive = alive || o.content == e.content
	}
	for _, c := range m.model.puts {
		alive = alive || c == e.content
	}
	m.both(func(r *replica) {
		k := key{e.Queue, e.ID}
		r.s.Queue(e.Queue).Remove(r.entries[k])
		delete(r.entries, k)
		if !alive {
			delete(r.messages, e.content.number)
		}
	})
}

func (m *modelTest) dropEmptyQueues() {
	for i := range numQueues {
		queue := uint64(i) * 10
		if len(m.model.ready(queue))+len(m.model.heldOf(queue))+len(m.model.delayedOf(queue)) == 0 {
			m.both(func(r *replica) { r.s.DropQueue(queue) })
		}
	}
}

// noise changes only the memory layout of the noisy store. It adds unreferenced messages that stay
// for a while, and adds and removes temporary entries.
func (m *modelTest) noise() {
	r := m.noisy
	for range m.choose(20) {
		r.junk = append(r.junk, r.s.Put(Content{Body: make([]byte, m.choose(20_000))}))
	}
	q := r.s.Queue(noiseQueue)
	for _, junk := range r.junk {
		q.Push(junk, m.nextID(), m.placement())
		if m.choose(3) == 0 {
			m.delivery++
			e, ok := q.Take(Hold{Channel: 1000, Tag: m.delivery, Delivery: m.delivery})
			if ok && m.choose(2) == 0 {
				q.Return(e, ReturnFailed)
			}
		}
	}
	for e, ok := q.Front(); ok; e, ok = q.Front() {
		q.Remove(e)
	}
	for e, ok := q.FirstHeld(); ok; e, ok = q.FirstHeld() {
		q.Remove(e)
	}
	for e, ok := q.FirstDelayed(); ok; e, ok = q.FirstDelayed() {
		q.Remove(e)
	}
	r.s.DropQueue(noiseQueue)
	for range m.choose(len(r.junk) + 1) {
		i := m.choose(len(r.junk))
		r.s.Release(r.junk[i])
		r.junk = append(r.junk[:i:i], r.junk[i+1:]...)
	}
	r.s.Compact(m.choose(1 << 20))
}

// freeze takes a view of the plain store for thaw to check later. Both stores must write the same
// snapshot.
func (m *modelTest) freeze() {
	if m.frozen != nil {
		m.thaw()
	}
	view := m.plain.s.Freeze()
	m.frozen = &frozenCase{view: view, bytes: m.encode(view), model: m.model.clone(), digest: m.plain.s.Digest()}
	other := m.noisy.s.Freeze()
	if !bytes.Equal(m.encode(other), m.frozen.bytes) {
		m.t.Fatalf("the plain and the noisy store have the same entries, but write different snapshots")
	}
	m.noisy.s.Thaw(other)
}

// thaw checks that the view is unaffected by the changes since the freeze, and then releases it.
func (m *modelTest) thaw() {
	f := m.frozen
	m.frozen = nil
	if !bytes.Equal(m.encode(f.view), f.bytes) {
		m.t.Fatalf("a frozen view has changed")
	}
	loaded := m.saveAndLoad(m.plain, f.view, f.model)
	m.compare(loaded, f.model)
	loaded.s.Discard()
	m.plain.s.Thaw(f.view)
	r := m.restore(f.bytes, nil, f.model)
	if r.s.Digest() != f.digest {
		m.t.Fatalf("the digest after Restore is %x, want %x", r.s.Digest(), f.digest)
	}
	m.compare(r, f.model)
	r.s.Discard()
}

// restoreNoisy replaces the noisy store with one that is restored from its snapshot. It does
// nothing while there are unreleased contents, because a snapshot omits those.
func (m *modelTest) restoreNoisy() {
	if len(m.model.puts) > 0 {
		return
	}
	old, view := m.noisy, m.noisy.s.Freeze()
	switch m.choose(5) {
	case 0, 1:
		m.noisy = m.restore(m.encode(view), nil, m.model)
	case 2:
		m.noisy = m.rewriteAndLoad(old, view, m.model)
	default:
		m.noisy = m.saveAndLoad(old, view, m.model)
	}
	old.s.Thaw(view)
	old.s.Discard()
}

func (m *modelTest) encode(view *Frozen) []byte {
	var b bytes.Buffer
	n, err := view.WriteTo(&b)
	if err != nil || n != int64(b.Len()) {
		m.t.Fatalf("WriteTo() = %d, %v; want %d, nil", n, err, b.Len())
	}
	return b.Bytes()
}

// restore loads a snapshot and rebuilds the maps of its slots.
func (m *modelTest) restore(b []byte, files Files, want *model) *replica {
	in := bytes.NewReader(append(b[:len(b):len(b)], "more"...))
	s, err := Load(m.chunks, files, in)
	if err != nil {
		m.t.Fatalf("Load: %v", err)
	}
	if in.Len() != 4 {
		m.t.Fatalf("Load left %d bytes unread, want the 4 that follow the snapshot", in.Len())
	}
	s.contents.minDeadBytes = 0
	r := &replica{s: s, messages: make(map[int]Message), entries: make(map[key]Entry)}
	note := func(e Entry, i Info) bool {
		r.entries[key{i.Queue, i.ID}] = e
		return true
	}
	for i := range numQueues {
		s.Queue(uint64(i) * 10).Each(note)
		s.Queue(uint64(i) * 10).EachDelayed(note)
	}
	s.EachHeld(func(e Entry, i Info) { note(e, i) })
	for _, e := range want.entries {
		slot, ok := r.entries[key{e.Queue, e.ID}]
		if !ok {
			m.t.Fatalf("entry %v was not restored", e.Info)
		}
		r.messages[e.content.number] = s.Info(slot).Message
	}
	return r
}

// check verifies the invariants of both stores, and compares them with the model and each other.
func (m *modelTest) check() {
	m.t.Helper()
	m.both(func(r *replica) {
		if err := r.s.Check(); err != nil {
			m.t.Fatalf("Check: %v", err)
		}
		m.compare(r, m.model)
		messages, contentBytes := m.model.contents()
		st := r.s.Stats()
		for _, junk := range r.junk {
			messages++
			contentBytes += int64(len(r.s.Content(junk).Body))
		}
		if st.Messages != messages || st.ContentBytes != contentBytes || st.Entries != len(m.model.entries) || st.Held != len(m.model.held()) || st.Delayed != len(m.model.delayed()) {
			m.t.Fatalf("Stats() = %+v, want %d messages of %d bytes, %d entries, and the model's unacked and delayed counts", st, messages, contentBytes, len(m.model.entries))
		}
	})
	if m.plain.s.Digest() != m.noisy.s.Digest() {
		m.t.Fatalf("digests of the plain and the noisy store = %x and %x, want them equal", m.plain.s.Digest(), m.noisy.s.Digest())
	}
}

// compare checks every query of a store against the model.
func (m *modelTest) compare(r *replica, want *model) {
	for i := range numQueues {
		queue := uint64(i) * 10
		q := r.s.Queue(queue)
		ready, size := want.ready(queue), int64(0)
		n := 0
		q.Each(func(e Entry, i Info) bool {
			if n < len(ready) {
				m.checkEntry(r, e, i, ready[n])
			}
			n++
			return true
		})
		for _, e := range ready {
			size += int64(e.SizeBytes)
		}
		held := want.heldOf(queue)
		if n != len(ready) || q.Ready() != len(ready) || q.Held() != len(held) || q.Bytes() != size {
			m.t.Fatalf("queue %d: Each visited %d entries, Ready() = %d, Bytes() = %d, Held() = %d; want %d ready, %d bytes and %d unacked", queue, n, q.Ready(), q.Bytes(), q.Held(), len(ready), size, len(held))
		}
		if front, ok := q.Front(); ok != (n > 0) || ok && front != r.entries[key{queue, ready[0].ID}] {
			m.t.Fatalf("Front() of queue %d = %d, %t, want the model's first ready entry", queue, front, ok)
		}
		m.checkEntries(r, held, func(f func(Entry, Info)) {
			q.EachHeld(func(e Entry, i Info) bool { f(e, i); return true })
		})
		m.checkEntries(r, want.delayedOf(queue), func(f func(Entry, Info)) {
			q.EachDelayed(func(e Entry, i Info) bool { f(e, i); return true })
		})
		if n := len(want.delayedOf(queue)); q.Delayed() != n {
			m.t.Fatalf("Delayed() of queue %d = %d, want %d", queue, q.Delayed(), n)
		}
		if first, ok := q.FirstHeld(); ok != (len(held) > 0) || ok && r.s.Info(first).ID != held[0].ID {
			m.t.Fatalf("FirstHeld() of queue %d = %d, %t, want the model's first unacked entry", queue, first, ok)
		}
		m.checkWalk(r, want, queue)
		m.checkWalkByID(r, want, queue)
		m.checkFind(r, want, queue)
	}
	m.checkEntries(r, want.held(), r.s.EachHeld)
	m.checkLinks(r, want)
	waiting := want.waiting()
	if next, ok := r.s.NextDue(); ok != (len(waiting) > 0) || ok && next != waiting[0].deadline() {
		m.t.Fatalf("NextDue() = %d, %t, want the earliest of the model's %d deadlines", next, ok, len(waiting))
	}
}

// checkEntries checks that each visits exactly the wanted entries, in order.
func (m *modelTest) checkEntries(r *replica, want []*modelEntry, each func(f func(Entry, Info))) {
	n := 0
	each(func(e Entry, i Info) {
		if n < len(want) {
			m.checkEntry(r, e, i, want[n])
		}
		n++
	})
	if n != len(want) {
		m.t.Fatalf("visited %d entries, want %d", n, len(want))
	}
}

func (m *modelTest) checkEntry(r *replica, e Entry, i Info, want *modelEntry) {
	message := i.Message
	i.Message = 0
	if i != want.Info {
		m.t.Fatalf("entry is %+v, want %+v", i, want.Info)
	}
	if got := r.s.Link(e); got != want.link {
		m.t.Fatalf("entry %v has the link %d, want %d", i, got, want.link)
	}
	if r.entries[key{i.Queue, i.ID}] != e || r.messages[want.content.number] != message {
		m.t.Fatalf("entry %v has slot %d with message %d, want %d and %d", i, e, message, r.entries[key{i.Queue, i.ID}], r.messages[want.content.number])
	}
	c, w := r.s.Content(message), want.content.Content
	if !bytes.Equal(c.Exchange, w.Exchange) || !bytes.Equal(c.RoutingKey, w.RoutingKey) ||
		!bytes.Equal(c.Properties, w.Properties) || !bytes.Equal(c.Body, w.Body) {
		m.t.Fatalf("Content() of entry %v differs from the content passed to Put", i)
	}
}

// actions returns the operations from which the randomized tests choose.
func (m *modelTest) actions() map[string]func() {
	pick := func(list []*modelEntry, f func(*modelEntry)) {
		if len(list) > 0 {
			f(list[m.choose(len(list))])
		}
	}
	return map[string]func(){
		"publish": func() { m.publish(m.bodyBytes()) },
		"put":     func() { m.content(m.bodyBytes()) },
		"push": func() {
			if n := len(m.model.puts); n > 0 {
				m.push(m.model.puts[m.choose(n)], m.queue())
			}
		},
		"release": func() {
			if n := len(m.model.puts); n > 0 {
				m.release(m.model.puts[m.choose(n)])
			}
		},
		"take": func() {
			for queue, n := m.queue(), m.choose(5); n >= 0; n-- {
				m.take(queue)
			}
		},
		"takeSuspect": func() { m.takeSuspect(m.queue()) },
		"return": func() {
			for n := m.choose(5); n >= 0; n-- {
				pick(m.model.held(), func(e *modelEntry) { m.requeue(e, ReturnCause(1+m.choose(4))) })
			}
		},
		"delay": func() {
			for n := m.choose(5); n >= 0; n-- {
				pick(m.model.held(), func(e *modelEntry) { m.delayHeld(e, ReturnCause(1+m.choose(4))) })
			}
		},
		"promote":    func() { pick(m.model.delayed(), m.promote) },
		"hurry":      func() { pick(m.model.delayed(), m.hurry) },
		"link":       func() { pick(m.model.entries, m.setLink) },
		"pass":       m.advanceTime,
		"remove":     func() { pick(m.model.entries, m.remove) },
		"ack":        func() { pick(m.model.held(), m.remove) },
		"dropQueues": m.dropEmptyQueues,
		"compact":    func() { m.plain.s.Compact(m.choose(1 << 20)) },
		"noise":      m.noise,
		"restore":    m.restoreNoisy,
		"freeze":     m.freeze,
		"thaw": func() {
			if m.frozen != nil {
				m.thaw()
			}
		},
	}
}

func TestStoreMatchesModelOverSeeds(t *testing.T) {
	rapid.Check(t, seeds.Limit(t, 10, func(t *rapid.T) {
		m := newModelTest(t, func(n int) int { return rapid.IntRange(0, n-1).Draw(t, "n") })
		actions := map[string]func(*rapid.T){"": func(*rapid.T) { m.check() }}
		for name, f := range m.actions() {
			actions[name] = func(*rapid.T) { f() }
		}
		t.Repeat(actions)
		m.end()
	}))
}

// TestStoreMatchesModelAtScaleOverSeeds fills and drains the stores with enough messages to span
// many slab pages and chunks.
func TestStoreMatchesModelAtScaleOverSeeds(t *testing.T) {
	for seed := range seeds.Range(t, seeds.Count(t, 1, 4)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			m := newModelTest(t, random.IntN)
			run := m.actions()
			names := []string{"take", "take", "return", "delay", "promote", "hurry", "link", "link", "pass", "remove", "ack", "ack", "compact", "noise", "restore", "freeze", "thaw", "dropQueues"}
			for wave := range 6 {
				for range 600 * (wave % 3) {
					m.publish(m.choose(1500))
				}
				for range 150 {
					run[names[m.choose(len(names))]]()
				}
				m.check()
				for len(m.model.entries) > 300*(wave%2) {
					m.remove(m.model.entries[m.choose(len(m.model.entries))])
				}
				m.check()
			}
			m.end()
		})
	}
}
