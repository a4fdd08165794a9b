package fsm

import (
	"cmp"
	"math"
	"slices"

	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/internal/record"
	"github.com/triagemq/triagemq/fsm/store"
)

// This file connects deduplication to batches and to cancellation.
//
// A duplicate of a member of the same batch is a resend, and is not counted. A member that
// duplicates any other job counts as failed, because its batch cannot know whether that job
// succeeds. A cache therefore remembers the batch of each ID.
//
// A canceled job gives up its ID, so that it can be submitted again. Snapshots share the list of an
// idWindow, which must therefore only grow at its end. Freeing an ID appends an element instead of
// removing one.

// isDeduplicated reports whether a client's message has a deduplication ID that applies. A batch
// drops a repeated completion job itself, and would never end if deduplication dropped its only
// completion job.
func isDeduplicated(level uint32, found *content.Summary) bool {
	if !found.Deduplication || found.Completion && level >= feature.ExactBatchCounts {
		return false
	}
	return !isDeclaredRetry(level, found.Headers)
}

// idOwner is the serial of the batch whose member has an ID, or 0, or idFreed.
type idOwner uint64

// idFreed marks an element of idWindow.order that removes its ID.
const idFreed idOwner = math.MaxInt64

// nextExpiry returns the expiry time of the next element. An ID that is added after it was freed
// gets a later time than before, so that the time identifies the element.
func (w *idWindow) nextExpiry(env *kernel.Env, owner idOwner) int64 {
	untilMillis := max(kernel.AddMillis(env.NowMillis, w.SpanMillis), 1)
	if len(w.order) == 0 || env.Level < feature.LastingCancellation {
		return untilMillis
	}
	last := w.order[len(w.order)-1]
	if last.owner == idFreed && owner != idFreed {
		return max(untilMillis, kernel.AddMillis(last.untilMillis, 1))
	}
	return max(untilMillis, last.untilMillis)
}

// elementsPerIDMax bounds the elements of a window relative to its size. An ID that was freed takes
// two of them until it would have expired.
const elementsPerIDMax = 4

// used returns the number of IDs that count toward the window's size.
func (w *idWindow) used(env *kernel.Env) int {
	elements := len(w.order) - w.countExpired(env.NowMillis)
	if env.Level < feature.LastingCancellation {
		return elements
	}
	return max(min(elements, len(w.positions)), elements/elementsPerIDMax)
}

// indexOf returns the position in order of an ID that the window has.
func (w *idWindow) indexOf(env *kernel.Env, id dedupID) int {
	i := w.positions[id] - w.removed
	if env.Level < feature.IndexedIDs {
		// Earlier versions search the IDs of one millisecond. All replicas must charge for that.
		env.Work += i - w.countExpired(w.order[i].untilMillis-1)
	}
	return i
}

func (w *idWindow) encodeOwners() (value []byte) {
	if !slices.ContainsFunc(w.order, func(r expiringID) bool { return r.owner != 0 }) {
		return nil
	}
	for _, r := range w.order {
		value = record.PutUint(value, uint64(r.owner))
	}
	return value
}

// idOwners reads the owners of a window whose IDs have been read.
func (r *restorer) idOwners(w *idWindow) {
	for i := range w.order {
		one := &w.order[i]
		w.total.Sub(w.sum(i))
		one.owner = idOwner(r.Uint(uint64(idFreed)))
		w.total.Add(w.sum(i))
		w.updatePosition(i)
	}
}

// ownerOfID returns the owner for the ID of a message that has just been enqueued.
func ownerOfID(s *State, v *vhost, found *content.Summary) idOwner {
	if s.env.Level < feature.ExactBatchCounts || !found.Batch {
		return 0
	}
	name, _ := batchNameIn(found.Headers, content.HeaderBatch)
	if b := s.batches.Named(v.name, name); b != nil {
		return idOwner(b.Serial)
	}
	return 0
}

// isOwnedBy reports whether an ID that the window has belongs to a member of the named batch.
func (w *idWindow) isOwnedBy(s *State, id dedupID, name []byte) bool {
	b := s.batches.Named(w.vhost.name, name)
	return b != nil && w.ownerOf(s, id) == idOwner(b.Serial)
}

// ownerOf returns the owner of an ID that the window has.
func (w *idWindow) ownerOf(s *State, id dedupID) idOwner { return w.order[w.indexOf(&s.env, id)].owner }

// memberCounts counts the members of batches that have one deduplication ID.
type memberCounts struct {
	total   int
	byBatch []memberCount // sorted by batch
}

func (m memberCounts) equal(other memberCounts) bool {
	return m.total == other.total && slices.Equal(m.byBatch, other.byBatch)
}

// memberCount is the number of a batch's members that have one deduplication ID.
type memberCount struct {
	batch string
	count int
}

// findMembers returns the position of a batch in gen.memberIDs[id].
func (gen *generation) findMembers(id dedupID, name []byte) (i int, found bool) {
	byBatch := func(m memberCount, batch string) int { return cmp.Compare(m.batch, batch) }
	return slices.BinarySearchFunc(gen.memberIDs[id].byBatch, string(name), byBatch)
}

// countMemberID is like countID, for the combination of an ID and the name of a batch.
func (gen *generation) countMemberID(id dedupID, headers []byte, change int) {
	name, _ := batchNameIn(headers, content.HeaderBatch)
	counts := gen.memberIDs[id].byBatch
	i, found := gen.findMembers(id, name)
	if !found {
		counts = slices.Insert(counts, i, memberCount{batch: string(name)})
	}
	counts[i].count += change
	if counts[i].count == 0 {
		counts = slices.Delete(counts, i, i+1)
	}
	gen.memberIDs[id] = memberCounts{total: gen.memberIDs[id].total + change, byBatch: counts}
	if len(counts) == 0 {
		delete(gen.memberIDs, id)
	}
}

// countForeignDuplicates returns the number of queues that drop a member of the named batch because
// of a job outside that batch.
func countForeignDuplicates(s *State, plan *publishPlan, name []byte) (count int) {
	if s.env.Level < feature.ExactBatchCounts {
		return 0
	}
	for _, q := range plan.duplicateIn {
		id := q.scopedID(plan.id, plan.content.Properties)
		_, hasMember := q.newest().findMembers(id, name)
		isResend := hasMember || q.ids != nil && q.ids.isOwnedBy(s, id, name)
		if !isResend && q.stream == nil {
			count++
		}
	}
	return count
}

// countExchangeDuplicate counts a member that an exchange drops because of a job outside its batch.
func countExchangeDuplicate(s *State, ses *session, x *exchange, id dedupID, headers []byte) {
	name, _ := batchNameIn(headers, content.HeaderBatch)
	if s.env.Level < feature.ExactBatchCounts || len(name) == 0 || x.ids.isOwnedBy(s, id, name) {
		return
	}
	if s.batches.NeedsRoom(x.vhost.name, name) && s.batches.CheckRoom(x.vhost.name, 1) != nil {
		return // A topic finds a duplicate before it checks the room for batches.
	}
	if b := ensureBatch(s, ses, name); !b.HasEnded() {
		s.batches.Fail(b, 1, dropDuplicate.dropLabel())
	}
}

// freeWindowIDs removes the ID of a job that is being canceled from the windows of its queue and
// its exchange. It reports whether it has read the message.
func freeWindowIDs(s *State, gen *generation, info *store.Info) (hasRead bool) {
	v, q := gen.vhost, gen.queue
	if s.env.Level < feature.LastingCancellation || v == nil || v.meter.Usage[kernel.DeduplicationIDs] == 0 {
		return false
	}
	c := s.content(*info)
	s.chargeContent(&c)
	id, ok := dedupIDFromProperties(c.Properties)
	if !ok {
		return true
	}
	if q != nil {
		s.freeID(q.ids, q.scopedID(id, c.Properties), c.Properties)
	}
	p, _ := content.DecodeProperties(c.Properties) // It has no notes after an error.
	for _, value := range moveNotes(&p) {          // The queue that it was published to still has the ID.
		note, _ := value.(content.Table)
		if earlier := v.queues[textField(note, "queue")]; earlier != nil {
			s.freeID(earlier.ids, earlier.scopedID(id, c.Properties), c.Properties)
		}
	}
	if x := v.exchanges[string(c.Exchange)]; x != nil {
		s.freeID(x.ids, id, c.Properties)
	}
	return true
}

// freeID removes the ID of the message with these properties from a window, which may be nil.
func (s *State) freeID(w *idWindow, id dedupID, properties []byte) {
	if w != nil && w.has(id, s.env.NowMillis) && !w.hasLostID(s, id, properties) {
		s.addID(w, id, idFreed, Receipt{})
	}
}

// freeRunningID frees the ID of a running job that has just been canceled.
func freeRunningID(s *State, gen *generation, info *store.Info) {
	if s.env.Level < feature.LastingCancellation || s.running.Get(info.Hold.Delivery).FreedID {
		return
	}
	s.running.MarkFreedID(gen.vhost.name, info.Hold.Delivery)
	freeWindowIDs(s, gen, info)
	countRunningID(s, gen, info, -1)
}

// countRunningID changes the count of a running job's ID in a queue without a window.
func countRunningID(s *State, gen *generation, info *store.Info, change int) {
	if gen.ids != nil {
		gen.countID(s.content(*info).Properties, change)
	}
}
