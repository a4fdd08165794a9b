package fsm

import (
	"container/heap"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/feature"
)

// Every field that is reachable from State belongs to one of three classes:
//
//   - It is replicated, or derived from what is. This is the default: a replicaSet requires it to
//     be the same on every replica after every entry, also after a restore.
//   - It is in localFields and may differ between replicas. The perturbed replica changes it before
//     every entry, to show that it cannot influence a result.
//   - It is in transientFields and is empty between entries.
//
// A new field fails a test until it is in the snapshot or in one of the two lists.

// localField describes a field that may differ between replicas.
type localField struct {
	when    func(s *State, owner any) bool // limits the cases in which it may differ; nil is always
	perturb perturbation                   // nil if only the different kinds of restore can vary it
}

// perturbation gives a field another value that it could have on some replica. owner points to the
// struct that has the field.
type perturbation func(random *rand.Rand, owner any, field reflect.Value)

var (
	arbitrary   = localField{perturb: func(random *rand.Rand, _ any, field reflect.Value) { scramble(random, field) }}
	disposable  = localField{perturb: func(_ *rand.Rand, _ any, field reflect.Value) { field.SetZero() }}
	memoryShape = localField{}

	// lowerBound is for a number that may be too low, but never too high.
	lowerBound = localField{perturb: func(random *rand.Rand, _ any, field reflect.Value) {
		if field.CanInt() {
			field.SetInt(field.Int() >> random.IntN(3))
		} else {
			field.SetUint(field.Uint() >> random.IntN(3))
		}
	}}
)

func perturbedBy[T any](change func(random *rand.Rand, owner *T)) localField {
	return localField{perturb: func(random *rand.Rand, owner any, _ reflect.Value) { change(random, owner.(*T)) }}
}

func disposableWhen[T any](condition func(owner *T) bool) localField {
	return localField{perturb: disposable.perturb, when: func(_ *State, owner any) bool { return condition(owner.(*T)) }}
}

var localFields = map[string]localField{
	// The node sets these. A replicaSet has replicas of different origins.
	"fsm.State.options": {},
	"fsm.State.local":   {},
	"fsm.State.mine":    {},
	"fsm.State.marked":  {}, // decides only whether this node reports that it was outvoted

	// Statistics, which views read and apply only writes.
	"fsm.State.moved":              disposable,
	"fsm.State.deadLettered":       perturbedBy(func(_ *rand.Rand, s *State) { clear(s.deadLettered) }),
	"fsm.State.exits":              arbitrary,
	"fsm.part.deletedAs":           disposable,
	"fsm.origin.unroutableDelayed": arbitrary,
	"fsm.State.failures":           disposable,
	"fsm.State.holdsRead":          arbitrary,
	"fsm.origin.churn":             arbitrary,
	"fsm.origin.counts":            arbitrary,
	"fsm.origin.sizes":             arbitrary,
	"fsm.vhost.meter":              arbitrary,
	"fsm.exchange.meter":           arbitrary,
	"fsm.queue.meter":              arbitrary,
	"fsm.queue.growth":             arbitrary,
	"fsm.queue.waits":              arbitrary,
	"fsm.queue.failure":            arbitrary,
	"fsm.channel.confirms":         arbitrary,
	"fsm.channel.publishes":        arbitrary,

	// Each entry sets these before it reads them.
	"fsm.State.index":   arbitrary,
	"fsm.State.ordinal": arbitrary,
	"fsm.State.budget":  arbitrary,
	"fsm.State.work":    arbitrary,
	"fsm.origin.work":   arbitrary,
	"fsm.origin.worked": lowerBound,
	"fsm.router.steps":  arbitrary,
	"fsm.router.paid":   {},

	// Memory that is reused.
	"fsm.State.objectsRoom": disposable,
	"fsm.State.commands":    disposable,
	"fsm.State.publishing":  disposable,
	"fsm.digest.buffer":     disposable,
	"fsm.router.queues":     disposable,
	"fsm.router.accept":     disposable,
	"fsm.router.refuse":     disposable,
	"fsm.router.unknown":    disposable,
	"fsm.router.exchanges":  disposable,
	"fsm.router.keys":       disposable,
	"fsm.router.delayed":    disposable,
	"fsm.router.dests":      disposable,
	"fsm.router.stripped":   disposable,
	"fsm.router.headers":    {}, // a closure over the router

	// Caches and hints, which save time or memory.
	"fsm.router.cache":           perturbedBy(func(_ *rand.Rand, r *router) { r.forgetRoutes() }),
	"fsm.router.cached":          arbitrary,
	"fsm.router.traversal":       perturbedBy(func(random *rand.Rand, r *router) { r.traversal += random.Uint64N(3) }),
	"fsm.queue.seen":             lowerBound,
	"fsm.exchange.seen":          lowerBound,
	"fsm.origin.recent":          disposable,
	"fsm.pattern.known":          disposable,
	"fsm.channel.shortestMillis": lowerBound,
	"fsm.part.idPeak":            arbitrary,
	"fsm.idWindow.peak":          arbitrary,
	"store.Queue.searched":       arbitrary,

	// These only detect misuse. A restore derives them from the entries that are left.
	"store.Store.lastDelivery": {},
	"store.Queue.last":         disposable,
	"store.Queue.pushed":       disposable,

	// Only the newest part of a queue is asked for deduplication IDs.
	"fsm.part.ids": disposableWhen(func(p *part) bool { return p.queue == nil || p.queue.newest() != p }),

	// A snapshot does not have the objects that are gone.
	"fsm.remainder.crowded": disposableWhen(func(r *remainder) bool { return r.crowded != nil && r.crowded.gone }),
	"fsm.remainder.channel": {when: func(_ *State, owner any) bool {
		ch := owner.(*remainder).channel
		return ch != nil && ch.ended // before level 4 this can matter, see copyLevel3Gaps
	}},

	// Before level 4 this can matter, see copyLevel3Gaps.
	"fsm.queue.search": {when: func(s *State, _ any) bool { return s.level < feature.Level4 }},

	// Heaps with a total order, whose arrangement depends on their history.
	"fsm.State.timers": perturbedBy(rearrangeTimers),
	"fsm.alarm.timer":  memoryShape,
	"fsm.queue.line": perturbedBy(func(random *rand.Rand, q *queue) {
		random.Shuffle(len(q.line), q.line.Swap)
		heap.Init(&q.line)
	}),

	// Package route tests that the results and the cost of a match depend on the bindings alone.
	"fsm.exchange.matcher": memoryShape,

	// Compiled from a source that is compared.
	"fsm.pattern.regexp": memoryShape,
	"fsm.policy.pattern": memoryShape,

	// Where the store keeps things. stateComparison compares the entries and contents themselves.
	"store.Store.messages":       memoryShape,
	"store.Store.entries":        memoryShape,
	"store.Store.holds":          memoryShape,
	"store.Store.delays":         memoryShape,
	"store.Store.contents":       memoryShape,
	"store.Store.timers":         memoryShape,
	"store.Store.sharing":        memoryShape,
	"store.Store.departed":       memoryShape,
	"store.Store.queueSlots":     memoryShape,
	"store.Store.queueSerials":   memoryShape,
	"store.Store.vacantQueues":   memoryShape,
	"store.Queue.slot":           memoryShape,
	"store.Queue.levels":         memoryShape,
	"store.Unacked.deliveries":   memoryShape,
	"store.Unacked.first":        memoryShape,
	"store.Unacked.gone":         memoryShape,
	"store.Unacked.firstLive":    lowerBound,
	"store.entryRecord.queue":    memoryShape,
	"store.entryRecord.next":     memoryShape,
	"store.entryRecord.prev":     memoryShape,
	"store.entryRecord.hold":     memoryShape,
	"store.entryRecord.place":    memoryShape, // a restore puts returned entries back into the FIFO
	"store.messageRecord.chunk":  memoryShape,
	"store.messageRecord.offset": memoryShape,
	"store.messageRecord.base":   memoryShape,
	"store.messageRecord.refs":   memoryShape,
}

// transientFields are empty between entries, once the invariants have been checked.
var transientFields = []string{
	"fsm.State.marking", "fsm.State.woken", "fsm.State.doing", "fsm.State.timingOut", "fsm.State.effect", "fsm.State.powerless",
	"fsm.router.properties", "fsm.digest.dirty", "fsm.cold.dirty", "fsm.cold.gone",
	"fsm.queue.woken", "fsm.channel.ended", "fsm.channel.holders",
	"fsm.ending.aloneMillis", "fsm.ending.overdue", "command.NoteAct.Ref",
	"store.Store.frozen", "store.Store.discarded", "store.messageRecord.put",
	"fsm.State.diverged", // Only an offline recovery sets it, and Refound clears it.
}

// TestEveryFieldIsClassified keeps the comparison of replicas from passing only because a field is
// always empty. Random histories have to fill every field that is in neither list.
func TestEveryFieldIsClassified(t *testing.T) {
	filled := map[string]bool{}
	var empty []string
	for seed := range uint64(300) {
		g := newEntryGenerator(t, rand.NewPCG(seed, 3))
		s := New(Options{})
		s.limits = g.limits()
		for g.state = s; s.applied < 60; {
			entry, _ := g.entry()
			s.Apply(s.applied+1, entry)
			if s.applied%3 != 0 {
				continue
			}
			s.Digest()
			walkState(s, func(name string, _ any, field reflect.Value) {
				filled[name] = filled[name] || !isEmpty(field)
			})
		}
		empty = slices.DeleteFunc(slices.Sorted(maps.Keys(filled)), func(name string) bool {
			_, local := localFields[name]
			return filled[name] || local || slices.Contains(transientFields, name) || isOfNextLevel(name)
		})
		if len(empty) == 0 {
			break
		}
	}
	for _, name := range empty {
		t.Errorf("no history fills %s: extend entryGenerator, or add the field to localFields or transientFields", name)
	}
	for _, name := range slices.Concat(transientFields, slices.Sorted(maps.Keys(localFields))) {
		if _, exists := filled[name]; !exists {
			t.Errorf("%s is listed, but the state has no such field", name)
		}
	}
}

// isOfNextLevel tells the fields that only next_on_test.go fills.
func isOfNextLevel(name string) bool {
	return name == "fsm.State.next" || strings.HasPrefix(name, "fsm.nextState.")
}

// perturb changes the local fields of a state.
func perturb(s *State, random *rand.Rand) {
	walkState(s, func(name string, owner any, field reflect.Value) {
		if local := localFields[name]; local.perturb != nil && isLocal(s, name, owner) && random.IntN(4) > 0 {
			local.perturb(random, owner, field)
		}
	})
}

func isLocal(s *State, name string, owner any) bool {
	local, listed := localFields[name]
	return listed && (local.when == nil || local.when(s, owner))
}

// scramble fills a value with small random numbers, which are likely to meet real ones.
func scramble(random *rand.Rand, v reflect.Value) {
	switch {
	case v.CanInt():
		v.SetInt(random.Int64N(1 << random.IntN(13)))
	case v.CanUint():
		v.SetUint(random.Uint64N(1 << random.IntN(13)))
	case v.Kind() == reflect.Bool:
		v.SetBool(random.IntN(2) == 0)
	case v.Kind() == reflect.String:
		v.SetString("perturbed")
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			scramble(random, exposed(v.Field(i)))
		}
	case v.Kind() == reflect.Array:
		for i := range v.Len() {
			scramble(random, v.Index(i))
		}
	default:
		v.SetZero()
	}
}

func rearrangeTimers(random *rand.Rand, s *State) {
	random.Shuffle(len(s.timers), s.timers.swap)
	for i := range s.timers {
		s.timers.up(i)
	}
}

// copyLevel3Gaps gives a restored state the two things that can decide a delivery at level 3 and
// that its snapshot does not have. Random histories would otherwise find these known faults.
func copyLevel3Gaps(restored, original *State) {
	if original.level != feature.Level3 {
		return
	}
	queues := restored.gather().queues
	for i, q := range original.gather().queues {
		queues[i].search = q.search
	}
	for i, r := range original.remainders {
		if ch := r.channel; ch != nil && ch.ended && !ch.session.gone {
			ses := restored.origins[ch.session.origin.node].sessions[ch.session.conn]
			restored.remainders[i].channel = &channel{session: ses, ended: true}
		}
	}
}
