package store

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/triagemq/triagemq/testing/seeds"
)

// TestKeyIndexMatchesModelOverSeeds compares the index with a naive scheduler after every
// operation.
func TestKeyIndexMatchesModelOverSeeds(t *testing.T) { runKeyTests(t, false) }

// TestKeyIndexSurvivesRestoreWithWorkLeftOverSeeds leaves keys unwoken and refiles unfinished,
// which the model cannot express, and compares a store that is restored with one that is not.
func TestKeyIndexSurvivesRestoreWithWorkLeftOverSeeds(t *testing.T) { runKeyTests(t, true) }

func runKeyTests(t *testing.T, lagging bool) {
	all := uint64(12)
	if testing.Short() {
		all = 4
	}
	for seed := range seeds.Range(t, seeds.Count(t, 4, all)) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			k := newKeyTest(t, seed, lagging)
			for range 400 {
				k.step()
				k.check()
			}
			k.end()
		})
	}
}

// keyQueues are the serials of the queues that share the index of a keyTest.
var keyQueues = []uint64{0, 10}

// keyTest applies the same operations to a keyModel and to two stores. It often replaces the noisy
// store with a restored one.
type keyTest struct {
	*modelTest
	want        *keyModel
	lagging     bool
	keys        int    // number of distinct keys to use
	serial      uint64 // of the index
	noiseSerial uint64 // of the last temporary index; counts down
}

func newKeyTest(t *testing.T, seed uint64, lagging bool) *keyTest {
	k := &keyTest{modelTest: newModelTest(t, rand.New(rand.NewPCG(seed, 1)).IntN), want: &keyModel{}, lagging: lagging}
	k.model, k.keys = &k.want.model, []int{2, 5, 12, 60}[seed%4]
	k.replaceIndex()
	k.changeRules()
	return k
}

func (k *keyTest) step() {
	switch n := k.choose(100); {
	case n < 32:
		k.publishKeyed()
	case n < 56:
		k.deliverNext()
	case n < 80:
		k.changeEntry()
	case n < 88:
		k.want.nowMillis += int64(k.choose(3) * k.choose(200))
		k.both(func(r *replica) { r.s.SetTime(k.want.nowMillis) })
	case n < 90:
		k.changeRules()
	case n < 91:
		k.replaceIndex()
	case n < 93:
		k.shuffleSlots()
	case n < 95:
		k.freeze()
	default:
		k.keySome()
	}
	k.catchUp()
	k.want.forget()
	if k.choose(4) == 0 {
		k.restart()
	}
}

// shuffleSlots makes the noisy store use other slots for its next keys.
func (k *keyTest) shuffleSlots() {
	s := k.noisy.s
	k.noiseSerial--
	q, index, m := s.Queue(noiseQueue), s.NewKeyIndex(k.noiseSerial, false), s.Put(Content{})
	index.SetRules(oncePerSecond)
	q.UseKeys(index)
	for range k.choose(20) {
		e := q.Push(m, k.nextID(), Placement{Key: k.key()})
		q.Charge(e) // so that the key outlives the entry
	}
	for e, ok := q.Front(); ok; e, ok = q.Front() {
		q.Remove(e)
	}
	s.Release(m)
	s.DropQueue(noiseQueue)
	if index.Drop(); k.choose(2) == 0 {
		s.Compact(1 << 20)
	}
}

func (k *keyTest) index(r *replica) *KeyIndex { return r.s.KeyIndex(k.serial) }

func (r *replica) entry(e *modelEntry) Entry { return r.entries[key{e.Queue, e.ID}] }

// key returns a random key. Half of the IDs collide in the table's buckets.
func (k *keyTest) key() Key {
	n := k.choose(k.keys)
	id := KeyOf([]byte{byte(n)})
	if n%2 == 0 {
		copy(id[:], "collides")
	}
	return Key{ID: id, Weight: []uint16{0, 0, 1, 2, 5, 2000}[k.choose(6)]}
}

func (k *keyTest) publishKeyed() {
	c, queue, id := k.content(k.choose(20)), keyQueues[k.choose(2)], k.nextID()
	p := Placement{Priority: []uint8{0, 0, 0, 1, 255}[k.choose(5)]}
	if k.choose(20) == 0 {
		p.Delay = k.delay()
	}
	e := k.model.push(queue, c, id, p)
	if k.choose(20) > 0 {
		p.Key = k.key()
		k.want.setKey(e, p.Key)
	}
	k.both(func(r *replica) { r.entries[key{queue, id}] = r.s.Queue(queue).Push(r.messages[c.number], id, p) })
	k.release(c)
}

func (k *keyTest) deliverNext() {
	if next, ok := k.index(k.plain).Next(); ok {
		id := k.plain.s.Info(next).ID
		k.deliver(k.model.entries[slices.IndexFunc(k.model.entries, func(e *modelEntry) bool { return e.ID == id })])
	}
}

func (k *keyTest) deliver(e *modelEntry) {
	k.want.charge(e)
	if k.choose(5) == 0 { // without an ack
		k.both(func(r *replica) { r.s.Queue(e.Queue).Charge(r.entry(e)) })
		k.remove(e)
		return
	}
	h := k.hold()
	k.both(func(r *replica) { r.s.Queue(e.Queue).TakeEntry(r.entry(e), h) })
	k.model.promote(e)
	e.Held, e.Hold = true, h
}

// changeEntry applies a random transition to a random entry, which is usually not a ready one.
func (k *keyTest) changeEntry() {
	from := append(k.model.held(), k.model.delayed()...)
	if len(from) == 0 || k.choose(5) == 0 {
		from = k.model.entries
	}
	if len(from) == 0 {
		return
	}
	switch e, n := from[k.choose(len(from))], k.choose(10); {
	case n == 0:
		k.setKey(e)
	case n < 5:
		k.remove(e)
	case e.Held && n < 7:
		k.requeue(e, ReturnFailed)
	case e.Held:
		k.delayHeld(e, ReturnFailed)
	case e.Delayed && (e.Delay.AloneMillis == 0 || n < 7):
		k.promote(e)
	default:
		k.deliver(e)
	}
}

func (k *keyTest) setKey(e *modelEntry) {
	to := k.key()
	k.want.setKey(e, to)
	k.both(func(r *replica) { r.s.Queue(e.Queue).SetKey(r.entry(e), to) })
}

// keySome gives keys to the first entries that have none.
func (k *keyTest) keySome() {
	unkeyed := k.want.unkeyed(keyQueues[k.choose(2)])
	for _, e := range unkeyed[:min(len(unkeyed), k.choose(12))] {
		k.both(func(r *replica) {
			if got, _ := r.s.Queue(e.Queue).NextUnkeyed(); got != r.entry(e) {
				k.t.Fatalf("NextUnkeyed() = %d, want %d", got, r.entry(e))
			}
		})
		k.setKey(e)
	}
}

func (k *keyTest) changeRules() {
	k.want.rules = modelRules{}
	for _, id := range []KeyID{{}, k.key().ID, k.key().ID} {
		rule := modelRule{concurrency: int64(k.choose(2) * k.choose(4)), weight: uint16(k.choose(2) * k.choose(6)), paused: k.choose(12) == 0}
		if k.choose(2) == 0 {
			rule.count, rule.periodMillis, rule.burst = int64(1+k.choose(9)), 1000, int64(1+k.choose(3))
		}
		k.want.rules[id] = rule
	}
	k.want.clamp()
	k.both(func(r *replica) {
		k.index(r).SetRules(k.want.rules)
		k.index(r).StartRefile()
	})
}

// replaceIndex drops the index and creates another. In between, it sometimes takes a snapshot whose
// data files still name the dropped index.
func (k *keyTest) replaceIndex() {
	if k.serial != 0 {
		k.both(func(r *replica) { k.index(r).Drop() })
		k.noisy.s.keys.sweep(k.choose(8))
		if k.choose(2) == 0 {
			k.restoreNoisy()
		}
	}
	k.serial++
	k.want.reset(k.choose(3) == 0)
	k.both(func(r *replica) {
		r.s.NewKeyIndex(k.serial, k.want.ordered)
		k.attach(r)
	})
}

// attach gives a store what its snapshots do not have.
func (k *keyTest) attach(r *replica) {
	r.s.SetTime(k.want.nowMillis)
	k.index(r).SetRules(k.want.rules)
	for _, queue := range keyQueues {
		r.s.Queue(queue).UseKeys(k.index(r))
	}
}

func (k *keyTest) restart() {
	k.restoreNoisy()
	k.attach(k.noisy)
}

// catchUp refiles and wakes keys in small steps.
func (k *keyTest) catchUp() {
	for more := true; more; {
		budget, used := k.choose(4), [2][2]int{}
		for i, r := range []*replica{k.plain, k.noisy} {
			used[i] = [2]int{k.index(r).Refile(budget), k.index(r).Wake(budget)}
		}
		if used[0] != used[1] || max(used[0][0], used[0][1]) > budget {
			k.t.Fatalf("Refile and Wake used %v and %v of a budget of %d, want the same on both stores", used[0], used[1], budget)
		}
		wake, sleeping := k.index(k.plain).NextWake()
		more = !k.lagging && (k.index(k.plain).Refiling() || sleeping && wake <= k.want.nowMillis)
	}
}

func (k *keyTest) check() {
	k.modelTest.check()
	if plain, noisy := k.describe(k.plain), k.describe(k.noisy); plain != noisy {
		k.t.Fatalf("the plain store has the keys\n%s\nand the noisy store has\n%s", plain, noisy)
	}
	k.both(func(r *replica) {
		for _, queue := range keyQueues {
			unkeyed, q := k.want.unkeyed(queue), r.s.Queue(queue)
			if e, ok := q.NextUnkeyed(); q.Unkeyed() != len(unkeyed) || ok && e != r.entry(unkeyed[0]) {
				k.t.Fatalf("Unkeyed() = %d and NextUnkeyed() = %d, want %d and the first of them", q.Unkeyed(), e, len(unkeyed))
			}
		}
		for _, e := range k.model.entries {
			if id, _ := r.s.EntryKey(r.entry(e)); id != k.want.keyOf[e] {
				k.t.Fatalf("EntryKey(%v) = %x, want %x", e.ID, id, k.want.keyOf[e])
			}
		}
	})
	if !k.lagging {
		k.compareChoice(k.noisy)
		k.compareKeys(k.noisy)
	}
}

// describe prints what an index shows, without slots.
func (k *keyTest) describe(r *replica) string {
	index := k.index(r)
	wake, _ := index.NextWake()
	b := fmt.Appendln(nil, index.Len(), index.Occupied(), index.Deliverable(), index.Refiling(), wake)
	print := func(i KeyInfo) bool {
		b = fmt.Appendln(b, i.ID, i.Ready, i.Held, i.Delayed, i.Deliverable, i.Weight, i.Wait, i.WakeMillis)
		return true
	}
	index.Each(KeyID{}, print)
	index.EachOpen(print)
	return string(b)
}

func (k *keyTest) compareChoice(r *replica) {
	var got, want []Entry
	for _, e := range k.want.openHeads() {
		want = append(want, r.entry(e))
	}
	k.index(r).EachOpen(func(i KeyInfo) bool {
		got = append(got, i.Head)
		return true
	})
	if next, ok := k.index(r).Next(); !slices.Equal(got, want) || ok != (len(want) > 0) || ok && next != want[0] {
		k.t.Fatalf("Next() = %d and the heads of the open keys are %v, want %v", next, got, want)
	}
	for _, e := range k.model.entries {
		if !e.Held && (!e.Delayed || e.Delay.AloneMillis != 0) {
			want := k.want.keyOf[e] != KeyID{} && k.want.wait(e) == KeyOpen
			if got := k.index(r).Admits(r.entry(e)); got != want {
				k.t.Fatalf("Admits(%+v) = %t, want %t", e.Info, got, want)
			}
		}
	}
}

func (k *keyTest) compareKeys(r *replica) {
	index, listed, last := k.index(r), 0, KeyID{}
	index.Each(KeyID{}, func(i KeyInfo) bool {
		ready, held, delayed := k.want.entriesOf(i.ID)
		if k.want.keys[i.ID] == nil || bytes.Compare(last[:], i.ID[:]) >= 0 {
			k.t.Fatalf("Each lists key %x after %x, want only the model's keys in ascending order", i.ID, last)
		}
		want := i
		want.Ready, want.Held, want.Delayed, want.Weight = len(ready), len(held), len(delayed), int(k.want.weight(i.ID))
		if want.Head, want.Wait = 0, KeyWaitMessage; len(ready) > 0 {
			want.Head, want.Wait = r.entry(ready[0]), k.want.wait(ready[0])
		}
		head, _ := index.Head(i.ID)
		if found, _ := index.Lookup(i.ID); i != want || found != want || head != want.Head || index.Ready(i.ID) != want.Ready {
			k.t.Fatalf("a key is %+v, want %+v", i, want)
		}
		if id, ok := r.s.EntryKey(i.Sample); ok != (i.Ready+i.Held+i.Delayed > 0) || ok && id != i.ID {
			k.t.Fatalf("the sample of key %+v has the key %x", i, id)
		}
		listed, last = listed+1, i.ID
		return true
	})
	if listed != len(k.want.keys) || index.Len() != listed {
		k.t.Fatalf("Each lists %d keys and Len() = %d, want %d", listed, index.Len(), len(k.want.keys))
	}
}
