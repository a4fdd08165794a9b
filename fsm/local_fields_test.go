package fsm

import (
	"container/heap"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/testing/seeds"
)

// Every field that is reachable from State belongs to one of three classes:
//
//   - It is replicated, or derived from replicated fields. This is the default. A replicaSet
//     requires it to be the same on every replica after every entry, also after a restore.
//   - It is in localFields and may differ between replicas. The perturbed replica changes it before
//     every entry, to show that it cannot influence a result.
//   - It is in transientFields and is empty between entries.
//
// A new field fails a test until it is in the snapshot or in one of the two lists.

// localField describes a field that may differ between replicas.
type localField struct {
	when    func(s *State, owner any) bool // restricts when it may differ; nil means always
	perturb perturbation                   // nil if only the different kinds of restore can vary it
}

// perturbation gives a field another value that it could have on some replica. owner points to the
// struct that has the field.
type perturbation func(random *rand.Rand, owner any, field reflect.Value)

var (
	// arbitrary is for a field that may have any value.
	arbitrary = localField{perturb: func(random *rand.Rand, _ any, field reflect.Value) { scramble(random, field) }}
	// disposable is for a field that may be reset to its zero value.
	disposable = localField{perturb: func(_ *rand.Rand, _ any, field reflect.Value) { field.SetZero() }}
	// layoutDependent is for a field that may differ between replicas but cannot be changed safely.
	layoutDependent = localField{}

	// lowerBound is for a number that may be too low, but never too high.
	lowerBound = localField{perturb: func(random *rand.Rand, _ any, field reflect.Value) {
		if field.CanInt() {
			field.SetInt(field.Int() >> random.IntN(3))
		} else {
			field.SetUint(field.Uint() >> random.IntN(3))
		}
	}}
)

// perturbedBy describes a field that needs its own function to change it.
func perturbedBy[T any](change func(random *rand.Rand, owner *T)) localField {
	return localField{perturb: func(random *rand.Rand, owner any, _ reflect.Value) { change(random, owner.(*T)) }}
}

// disposableWhen describes a field that is disposable while the condition holds, and must be equal
// on all replicas otherwise.
func disposableWhen[T any](condition func(owner *T) bool) localField {
	return localField{perturb: disposable.perturb, when: func(_ *State, owner any) bool { return condition(owner.(*T)) }}
}

func isOldGeneration(gen *generation) bool { return gen.queue == nil || gen.queue.newest() != gen }

// localFields lists the fields that may differ between replicas, as package.type.field.
var localFields = map[string]localField{
	// The node sets these. A replicaSet has replicas of different origins.
	"fsm.State.options":     {},
	"fsm.State.localName":   {},
	"fsm.State.localOrigin": {},
	"fsm.State.checkpoint":  {}, // decides only whether this node reports a divergence

	// These lead from a package below internal to the rest of the state, which is compared itself.
	"batch.Table.env":                  {},
	"batch.Table.host":                 {},
	"jobkey.Table.env":                 {},
	"jobkey.Table.host":                {},
	"running.Table.env":                {},
	"running.Table.host":               {},
	"parameter.Table.env":              {},
	"parameter.Table.host":             {},
	"auth.Directory.env":               {},
	"auth.Directory.host":              {},
	"auth.Directory.signOutsPerUser":   {},
	"feed.Table.env":                   {},
	"feed.Table.host":                  {},
	"feed.Table.users":                 {},
	"feed.Table.workMax":               {},
	"schedule.Table.env":               {},
	"schedule.Table.host":              {},
	"schedule.Table.users":             {},
	"consumergroup.Table.workMax":      {},
	"consumergroup.Table.env":          {},
	"consumergroup.Table.host":         {},
	"consumergroup.Table.users":        {},
	"kafkaproducer.Table.env":          {},
	"kafkaproducer.Table.host":         {},
	"kafkaproducer.Table.crowdedCount": {},
	"transaction.Table.env":            {},
	"transaction.Table.host":           {},
	"transaction.Table.users":          {},
	"transaction.Table.groups":         {},
	"audit.Log.env":                    {},
	"audit.Log.budgetBytes":            {},

	// These are statistics, which views read and Apply only writes.
	"fsm.State.changedCounters":     disposable,
	"fsm.partition.changedAt":       arbitrary,
	"fsm.State.occupied":            disposable,
	"fsm.State.deadLettered":        perturbedBy(func(_ *rand.Rand, s *State) { clear(s.deadLettered) }),
	"transaction.Table.counts":      arbitrary,
	"fsm.State.removals":            arbitrary,
	"fsm.generation.deletedAs":      disposable,
	"fsm.generation.historyIndex":   arbitrary,
	"fsm.generation.insertIndex":    arbitrary,
	"fsm.origin.unroutableDelayed":  arbitrary,
	"fsm.State.failures":            disposable,
	"fsm.State.deliveriesScanned":   arbitrary,
	"fsm.origin.churn":              arbitrary,
	"fsm.origin.counts":             arbitrary,
	"fsm.origin.sizes":              arbitrary,
	"fsm.vhost.counters":            arbitrary,
	"fsm.vhost.quotaRefusals":       arbitrary,
	"fsm.exchange.counters":         arbitrary,
	"fsm.queue.counters":            arbitrary,
	"fsm.queue.waitTimes":           arbitrary,
	"fsm.State.jobTypeRows":         arbitrary,
	"fsm.State.jobTypeLabels":       arbitrary,
	"store.messageRecord.label":     arbitrary,
	"fsm.vhost.jobTypes":            disposable,
	"fsm.queue.jobTypes":            disposable,
	"fsm.queue.drops":               arbitrary,
	"fsm.queue.ackedMillis":         arbitrary,
	"fsm.queue.renewingUntilMillis": arbitrary,
	"fsm.queue.lastFailure":         arbitrary,
	"fsm.queue.lastLoss":            arbitrary,
	"fsm.channel.usesConfirms":      arbitrary,
	"fsm.channel.hasPublished":      arbitrary,

	// Each entry sets these before it reads them.
	"fsm.State.index":          arbitrary,
	"fsm.State.ordinal":        arbitrary,
	"kernel.Env.Budget":        arbitrary,
	"kernel.Env.Work":          arbitrary,
	"fsm.origin.work":          arbitrary,
	"fsm.origin.workIndex":     lowerBound,
	"fsm.traversal.steps":      arbitrary,
	"fsm.traversal.extraSteps": arbitrary,
	"fsm.router.charged":       {},

	// These are reused buffers.
	"fsm.State.objectsBuffer": disposable,
	"fsm.State.commands":      disposable,
	"fsm.State.jobTexts":      disposable,
	"fsm.State.jobBuffer":     disposable,
	"fsm.State.publishPlan":   disposable,
	"fsm.streamSet.writer":    {},
	"kernel.Digest.buffer":    disposable,
	"fsm.traversal.queues":    disposable,
	"fsm.router.accept":       disposable,
	"fsm.router.refuse":       disposable,
	"fsm.router.fresh":        disposable,
	"fsm.traversal.exchanges": disposable,
	"fsm.traversal.keys":      disposable,
	"fsm.traversal.delayed":   disposable,
	"fsm.traversal.dests":     disposable,
	"fsm.router.stripped":     disposable,
	"fsm.traversal.headers":   {}, // a closure over the traversal

	// These are caches and hints, which save time or memory.
	"fsm.router.cache":             perturbedBy(func(_ *rand.Rand, r *router) { r.clearCache() }),
	"fsm.router.cached":            arbitrary,
	"fsm.traversal.number":         perturbedBy(func(random *rand.Rand, t *traversal) { t.number += random.Uint64N(3) }),
	"fsm.queue.lastTraversal":      lowerBound,
	"fsm.exchange.lastTraversal":   lowerBound,
	"fsm.origin.lastChannel":       disposable,
	"auth.Pattern.cache":           disposable,
	"fsm.channel.minTimeoutMillis": lowerBound,
	"fsm.generation.idPeak":        arbitrary,
	"fsm.idWindow.peak":            arbitrary,

	// A restore numbers the elements from 0 again. checkIDs compares the positions with the list.
	"fsm.idWindow.positions": layoutDependent,
	"fsm.idWindow.removed":   layoutDependent,

	// These only detect misuse. A restore derives them from the entries that are left.
	"store.Store.lastDelivery": {},
	"store.Queue.last":         disposable,
	"store.Queue.pushed":       disposable,

	// Only an offline tool sets it.
	"store.Store.observer": {},

	// Only the newest generation of a queue is asked for deduplication IDs.
	"fsm.generation.ids": disposableWhen(isOldGeneration),
	// It must stay allocated while ids is.
	"fsm.generation.memberIDs": {when: disposableWhen(isOldGeneration).when},

	// A snapshot does not contain removed objects.
	"fsm.continuation.overflowQueue": disposableWhen(func(r *continuation) bool { return r.overflowQueue != nil && r.overflowQueue.Removed() }),
	"fsm.continuation.channel": {when: func(_ *State, owner any) bool {
		ch := owner.(*continuation).channel
		return ch != nil && ch.ended // before level 4 this can matter; see copyLevel3Gaps
	}},

	// Before level 4 this can matter, see copyLevel3Gaps.
	"fsm.queue.candidateSearch": {when: func(s *State, _ any) bool { return s.env.Level < feature.Level4 }},

	// These heaps have a total order, but their layout depends on their history.
	"kernel.Env.Timers":         perturbedBy(rearrangeTimers),
	"kernel.Timer.heapPosition": layoutDependent,
	"fsm.queue.standbyHeap": perturbedBy(func(random *rand.Rand, q *queue) {
		random.Shuffle(len(q.standbyHeap), q.standbyHeap.Swap)
		heap.Init(&q.standbyHeap)
	}),

	// An empty list may be uninitialized. The order of the others is compared through the elements.
	"list.List.root": layoutDependent,

	// Package route tests that the results and the cost of a match depend on the bindings alone.
	"fsm.exchange.matcher": layoutDependent,

	// These are compiled from a source text, which is compared.
	"auth.Pattern.regexp": layoutDependent,
	"fsm.policy.pattern":  layoutDependent,

	// These fields are the store's memory layout. stateComparison compares the entries and contents
	// themselves.
	"store.Store.messages":     layoutDependent,
	"store.Store.entries":      layoutDependent,
	"store.Store.holds":        layoutDependent,
	"store.Store.delays":       layoutDependent,
	"store.Store.contents":     layoutDependent,
	"store.Store.timers":       layoutDependent,
	"store.Store.requeued":     layoutDependent,
	"store.Store.marks":        layoutDependent,
	"store.Queue.delayedByID":  layoutDependent,
	"store.Store.sharing":      layoutDependent,
	"store.Store.pages":        layoutDependent,
	"store.Store.departed":     layoutDependent,
	"store.Store.queueSlots":   layoutDependent,
	"store.Store.queueSerials": layoutDependent,
	"store.Store.vacantQueues": layoutDependent,
	"store.Store.receipts":     layoutDependent,
	"store.Store.notes":        layoutDependent,
	"store.Store.links":        layoutDependent,
	"store.Queue.receipts":     layoutDependent,
	"store.Store.keys":         layoutDependent,
	"store.KeyIndex.layout":    layoutDependent,
	"store.Queue.keying":       layoutDependent,
	"store.Queue.slot":         layoutDependent,
	"store.Queue.levels":       layoutDependent,
	"store.Unacked.deliveries": layoutDependent,
	"store.Unacked.first":      layoutDependent,
	"store.Unacked.gone":       layoutDependent,
	"store.Unacked.firstLive":  lowerBound,
	"store.entryRecord.queue":  layoutDependent,
	"store.entryRecord.next":   layoutDependent,
	"store.entryRecord.prev":   layoutDependent,
	"store.entryRecord.hold":   layoutDependent,
	// A restore puts requeued entries back into the FIFO.
	"store.entryRecord.state":    layoutDependent,
	"store.messageRecord.chunk":  layoutDependent,
	"store.messageRecord.offset": layoutDependent,
	"store.messageRecord.base":   layoutDependent,
	"store.messageRecord.refs":   layoutDependent,
}

// transientFields are empty between entries, once the invariants have been checked.
var transientFields = []string{
	"fsm.State.checkpointPending", "fsm.State.dispatchList", "fsm.State.current", "fsm.State.indexedChannels", "fsm.State.effect", "auth.Directory.denyAll",
	"fsm.traversal.properties", "fsm.traversal.previewed", "fsm.traversal.keepsDelayed", "fsm.traversal.keepsExtraSteps",
	"kernel.Digest.dirty", "kernel.DigestState.dirty", "kernel.DigestState.removed",
	"fsm.queue.inDispatchList", "fsm.State.watch", "fsm.queue.watched", "fsm.streamSet.changed", "fsm.partition.changed",
	"batch.Table.changed", "batch.Batch.listed",
	"fsm.channel.ended", "fsm.channel.unackedIndex",
	"fsm.settlement.isolationMillis", "fsm.settlement.timedOut", "fsm.settlement.isExactPause", "fsm.settlement.loss",
	"command.NoteAct.Ref",
	"store.Store.frozen", "store.Store.discarded", "store.KeyIndex.dropped", "store.messageRecord.put",
	"fsm.State.diverged", // Only an offline recovery sets it, and Refound clears it.
	"fsm.State.progress",
	"fsm.State.exact", // It is set only while Refound runs.
}

// TestEveryFieldIsClassifiedOverSeeds keeps the comparison of replicas from passing only because a
// field is always empty. Random histories have to fill every field that is in neither list.
func TestEveryFieldIsClassifiedOverSeeds(t *testing.T) {
	filled := map[string]bool{}
	noteFilled := func(s *State) {
		s.Digest()
		isUnfilled := func(f *structField) bool { return !filled[f.name] }
		walkState(s, isUnfilled, func(f *structField, _, field reflect.Value) {
			filled[f.name] = !isEmpty(field)
		})
	}
	noteFilled(stateInSecondPass(t))
	// A random history is too short to delete a topic that has had a producer, and create it again.
	for _, level := range []uint32{feature.Level5, feature.Level6} {
		d := newReplicatedDriver(t, level)
		d.writeAndDelete("t")
		d.expectTopic(topicCreation("t", 1), 0)
		noteFilled(d.state)
	}
	// It is also too short to lock a virtual host and unlock it again.
	unlocked := newLockDriver(t)
	unlocked.lock()
	unlocked.unlock()
	noteFilled(unlocked.state)
	// It is too short for a job to time out behind one that reports its progress.
	busy := newBusyWorker(t, command.SetQos{Count: 2})
	busy.reportForAWhile(1)
	busy.apply(&command.PutParameter{VHost: "/", Component: JobHeadersComponent, Name: JobHeadersParameter, Value: []byte("false")})
	noteFilled(busy.state)
	// Only the tests of the clock have histories in which it steps.
	stepped := newClockDriver(t)
	stepped.fill()
	stepped.step(command.StepAndPause, dayMillis, 0)
	noteFilled(stepped.state)
	// Only the job libraries ask for records and for exact delays.
	noteFilled(newUnrecordedDriver(t, feature.QueueJobRecords).state)
	exact := newExactDelayDriver(t, true)
	noteFilled(exact.state)
	exact.nackDuringPurge()
	noteFilled(exact.state)
	// A random history rarely seals an inner batch after its outer batch was canceled.
	nested := newNewestBatchDriver(t)
	nested.apply(batchMember("done", "first"), innerMember("1"))
	nested.markCanceled("b")
	nested.apply(batchMember("done", "inner end", "x-after-batch", "inner"))
	noteFilled(nested.state)

	var empty []string
	for _, seed := range fieldSeeds(t) {
		g := newEntryGenerator(t, rand.NewPCG(seed, 3))
		s := New(Options{})
		s.limits = g.limits()
		for g.state = s; s.applied < 60; {
			entry, _ := g.entry()
			s.Apply(s.applied+1, entry)
			if s.applied%3 == 0 {
				noteFilled(s)
			}
		}
		// Some fields are set only in a successor. TestRefoundOverSeeds compares those after a
		// restore.
		s.Refound(s.RenewIdentifiers(s.applied+1, testSeed(1)))
		noteFilled(s)
		before := empty
		empty = slices.DeleteFunc(slices.Sorted(maps.Keys(filled)), func(name string) bool {
			_, local := localFields[name]
			return filled[name] || local || slices.Contains(transientFields, name) || isOfNextLevel(name)
		})
		if !slices.Equal(empty, before) {
			t.Logf("after seed %d, %d fields are still empty", seed, len(empty))
		}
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

// fieldSeeds returns the seeds among which some history must fill each field. They are fixed,
// because they test the generator, and another thousand may lack a rare field.
func fieldSeeds(t *testing.T) (list []uint64) {
	if !seeds.All(t) {
		// These fill the rarest fields, so the search ends much sooner. If a change to the
		// generator makes it slow again, list the last seeds that the test logs with -v.
		list = []uint64{19, 48, 64, 94, 112, 115, 121, 128, 130, 144, 208, 228, 274, 806, 555, 258, 222, 209, 198, 196, 141, 93, 86, 76, 71, 68}
	}
	for seed := range uint64(1000) {
		list = append(list, seed)
	}
	return list
}

// isOfNextLevel reports whether a field is filled only by next_on_test.go.
func isOfNextLevel(name string) bool {
	return name == "fsm.State.next" || strings.HasPrefix(name, "fsm.nextState.")
}

// perturb changes the local fields of a state.
func perturb(s *State, random *rand.Rand) {
	isPerturbable := func(f *structField) bool { return f.local != nil && f.local.perturb != nil }
	walkState(s, isPerturbable, func(f *structField, owner, field reflect.Value) {
		if f.isLocal(s, owner) && random.IntN(4) > 0 {
			f.local.perturb(random, addressOfValue(owner), exposed(field))
		}
	})
}

// scramble fills a value with small random numbers, which are likely to collide with real ones.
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

// rearrangeTimers shuffles the timer heap and then restores the heap order.
func rearrangeTimers(random *rand.Rand, env *kernel.Env) {
	random.Shuffle(len(env.Timers), env.Timers.Swap)
	for i := range env.Timers {
		env.PushTimer(env.Timers[i])
	}
}

// copyLevel3Gaps gives a restored state the two fields that can decide a delivery at level 3 but
// are missing from its snapshot. Random histories would otherwise find these known bugs.
func copyLevel3Gaps(restored, original *State) {
	if original.env.Level != feature.Level3 {
		return
	}
	queues := restored.collectObjects().queues
	for i, q := range original.collectObjects().queues {
		queues[i].candidateSearch = q.candidateSearch
	}
	for i, r := range original.continuations {
		if ch := r.channel; ch != nil && ch.ended && !ch.session.Removed() {
			ses := restored.origins[ch.session.origin.node].sessions[ch.session.conn]
			restored.continuations[i].channel = &channel{session: ses, ended: true}
		}
	}
}
