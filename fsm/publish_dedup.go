package fsm

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/internal/record"
	"github.com/triagemq/triagemq/fsm/route"
	"github.com/triagemq/triagemq/fsm/store"
)

// An exchange or queue that is declared with x-message-deduplication accepts only one of the
// messages that have the same ID in x-deduplication-header. It remembers an ID for x-cache-ttl. A
// queue without that argument remembers an ID for as long as it contains the message. The names are
// those of RabbitMQ's community plugin.
//
// A duplicate is confirmed and dropped. When the cache is full, a message with a new ID is refused,
// because evicting another ID early would let a duplicate through.
//
// As with length limits, only publishes from clients are checked. Dead letters and delayed messages
// that come due are always accepted.

// checkDeduplicationLevel refuses deduplication below the feature level that introduced it.
func (s *State) checkDeduplicationLevel(t content.Table, label string) *refusal {
	if _, has := t.Get(arguments.ArgDeduplication); !has || s.env.Level >= feature.LevelExactlyOnce {
		return nil
	}
	what := fmt.Sprintf("arg '%s' for %s", arguments.ArgDeduplication, label)
	return refuse(NotYet, "%s", feature.NotYet(what, feature.LevelExactlyOnce, s.env.Level))
}

// dedupID is the first half of the SHA-256 hash of a deduplication header. The hash is the same on
// every replica and in every version, and finding a collision is infeasible.
type dedupID [16]byte

// dedupIDOf hashes the deduplication header in an encoded table, which must contain it. ok is false
// if the value is not a string.
func dedupIDOf(headers []byte) (id dedupID, ok bool) {
	v, _ := content.Find(headers, content.HeaderDeduplication)
	text, ok := v.Text()
	return hashID(text), ok
}

func hashID(text []byte) (id dedupID) {
	sum := sha256.Sum256(text)
	return dedupID(sum[:len(id)])
}

// dedupIDFromProperties is like dedupIDOf for encoded properties, which need not have the header.
func dedupIDFromProperties(properties []byte) (id dedupID, ok bool) {
	found, _ := content.Scan(properties) // It is empty after an error.
	return dedupIDIn(&found)
}

func dedupIDIn(found *content.Summary) (id dedupID, ok bool) {
	if !found.Deduplication {
		return id, false
	}
	return dedupIDOf(found.Headers)
}

// expiringID is an ID with its expiry time.
type expiringID struct {
	id          dedupID
	untilMillis int64
	owner       idOwner
}

// idWindow is the cache of IDs of an exchange or queue that has x-cache-ttl. It keeps a running sum
// of the hashes of its IDs, so that computing a digest does not hash a million of them.
type idWindow struct {
	kernel.DigestState
	kernel.Timer // when the oldest ID expires
	arguments.Deduplication

	serial    uint64
	vhost     *vhost
	owner     uint64          // serial of the exchange, queue or virtual host
	positions map[dedupID]int // order[positions[id]-removed] is the element for id
	removed   int             // how many elements have left the front of order
	peak      idPeak
	order     []expiringID // sorted by expiry time
	receipts  []Receipt    // one for each element of order, if KeepsReceipts is set
	total     store.Digest
}

// encodeID appends element i of the window's order.
func (w *idWindow) encodeID(dst []byte, i int) []byte {
	dst = record.PutInt(append(dst, w.order[i].id[:]...), w.order[i].untilMillis)
	if w.KeepsReceipts {
		dst = w.receipts[i].encode(dst)
	}
	return dst
}

func (w *idWindow) sum(i int) store.Digest {
	encoded := w.encodeID(make([]byte, 0, 80), i)
	return store.Sum(record.PutUintField(encoded, fieldWindowOwners, uint64(w.order[i].owner)))
}

func newIDWindow(v *vhost, serial, owner uint64, d arguments.Deduplication) *idWindow {
	return &idWindow{vhost: v, serial: serial, owner: owner, Deduplication: d, positions: make(map[dedupID]int)}
}

// openWindow creates the idWindow of an exchange or queue. It returns nil if the settings need
// none.
func (s *State) openWindow(v *vhost, owner uint64, d arguments.Deduplication) *idWindow {
	if d.SpanMillis == 0 {
		return nil
	}
	w := newIDWindow(v, s.env.NextSerial(), owner, d)
	s.env.MarkDirty(w)
	return w
}

// placeholderWindow returns an empty idWindow during a restore, or nil if the settings need none.
// The window's own record comes later in the snapshot and fills it in.
func placeholderWindow(v *vhost, owner uint64, d arguments.Deduplication) *idWindow {
	if d.SpanMillis == 0 {
		return nil
	}
	return newIDWindow(v, 0, owner, d)
}

func (s *State) closeWindow(w *idWindow) {
	if w != nil {
		w.vhost.meter.Add(kernel.DeduplicationIDs, -dedupIDBytes*len(w.order))
		s.env.Disarm(w)
		s.env.MarkRemoved(w)
	}
}

func (w *idWindow) has(id dedupID, nowMillis int64) bool { return w.expiryOf(id) > nowMillis }

// expiryOf returns when an ID expires, in virtual Unix milliseconds, or 0 if the ID is unknown.
func (w *idWindow) expiryOf(id dedupID) int64 {
	position, ok := w.positions[id]
	if !ok {
		return 0
	}
	return w.order[position-w.removed].untilMillis
}

// addID adds an ID to a window. The caller must have checked that the ID is new and that the window
// has room. A diverged state skips those checks, so addID then ignores an ID that fails them.
func (s *State) addID(w *idWindow, id dedupID, owner idOwner, receipt Receipt) {
	if s.diverged && (w.has(id, s.env.NowMillis) || w.full(s)) {
		return
	}
	s.expireIDs(w)
	untilMillis := w.nextExpiry(&s.env, owner)
	if owner != idFreed && untilMillis == w.expiryOf(id) && !w.isDuplicate(s, id) {
		// A canceled batch's member has an element for this ID, and the times must differ.
		untilMillis = kernel.AddMillis(untilMillis, 1)
	}
	w.add(expiringID{id: id, untilMillis: untilMillis, owner: owner}, receipt)
	s.env.ArmExpiry(w, w.order[0].untilMillis)
	s.env.MarkDirty(w)
}

func (w *idWindow) add(r expiringID, receipt Receipt) {
	w.order = append(w.order, r)
	w.updatePosition(len(w.order) - 1)
	w.peak.update(len(w.positions))
	w.vhost.meter.Add(kernel.DeduplicationIDs, dedupIDBytes)
	if w.KeepsReceipts {
		w.receipts = append(w.receipts, receipt)
	}
	w.total.Add(w.sum(len(w.order) - 1))
}

// updatePosition records the position of w.order[i], or forgets its ID if that element frees it.
// If an ID has several elements with the same time, the first one counts.
func (w *idWindow) updatePosition(i int) {
	switch r := w.order[i]; {
	case r.owner == idFreed:
		delete(w.positions, r.id)
	case r.untilMillis != w.expiryOf(r.id):
		w.positions[r.id] = w.removed + i
	}
}

// expireIDs removes expired IDs until the log entry's budget for bulk work is spent.
func (s *State) expireIDs(w *idWindow) {
	for ; s.env.Budget > 0 && len(w.order) > 0 && w.order[0].untilMillis <= s.env.ExpiryMillis(); s.env.Budget-- {
		w.removeOldest()
	}
	if len(w.order) == 0 {
		w.order, w.receipts = nil, nil
	}
	if w.peak.shouldCompact(len(w.positions)) {
		w.positions, w.order, w.receipts = compactMap(w.positions), slices.Clone(w.order), slices.Clone(w.receipts)
	}
	s.env.MarkDirty(w)
}

func (w *idWindow) removeOldest() {
	first := w.order[0]
	w.total.Sub(w.sum(0))
	w.vhost.meter.Add(kernel.DeduplicationIDs, -dedupIDBytes)
	if w.expiryOf(first.id) == first.untilMillis { // otherwise it was freed or added again
		delete(w.positions, first.id)
	}
	w.order = w.order[1:]
	w.removed++
	if w.KeepsReceipts {
		w.receipts = w.receipts[1:]
	}
}

// idPeak is the largest size that a map of IDs has had since it was allocated. Go maps never
// shrink, so a map that has become much smaller is replaced.
type idPeak int

func (p *idPeak) update(n int) { *p = max(*p, idPeak(n)) }

// shouldCompact reports whether a map that now has n IDs should be replaced, and resets the peak if
// so. The cost of the copy is small compared with the deletions since the last one.
func (p *idPeak) shouldCompact(n int) bool {
	const small, fraction = 1024, 8
	if *p < small || n >= int(*p)/fraction {
		return false
	}
	*p = idPeak(n)
	return true
}

// compactMap returns a copy of a map that is sized for its current contents, unlike maps.Clone.
func compactMap[V any](ids map[dedupID]V) map[dedupID]V {
	compacted := make(map[dedupID]V, len(ids))
	maps.Copy(compacted, ids)
	return compacted
}

// onDeadline implements timed.
func (w *idWindow) onDeadline(s *State) {
	s.expireIDs(w)
	if len(w.order) > 0 {
		s.env.ArmExpiry(w, w.order[0].untilMillis)
	}
}

// Encode appends the encoding for the digest, which has the sum of the IDs in place of the IDs.
func (w *idWindow) Encode(dst []byte) []byte {
	return record.PutUint(record.PutUint(w.encodeHead(dst), w.total.Hi), w.total.Lo)
}

func (w *idWindow) encodeHead(dst []byte) []byte {
	dst = record.PutUint(record.PutUint(append(dst, record.KindIDWindow), w.serial), w.owner)
	return record.PutUint(record.PutInt(dst, w.DeadlineMillis), uint64(len(w.order)))
}

// frozen returns a copy of the window for a snapshot. The copy can share the slices, because
// elements are only appended to them or sliced off their front, and never modified.
func (w *idWindow) frozen() idWindow {
	return idWindow{
		serial: w.serial, owner: w.owner, Timer: kernel.Timer{DeadlineMillis: w.DeadlineMillis}, Deduplication: w.Deduplication,
		order: w.order, receipts: w.receipts,
	}
}

// encodeWithIDs appends the encoding for snapshots.
func (w *idWindow) encodeWithIDs(dst []byte) []byte {
	dst = w.encodeHead(slices.Grow(dst, 64+len(w.order)*(len(dedupID{})+binary.MaxVarintLen64)))
	for i := range w.order {
		dst = w.encodeID(dst, i)
	}
	return record.PutField(dst, fieldWindowOwners, w.encodeOwners())
}

func (r *restorer) idWindow() {
	r.Kind(record.KindIDWindow)
	serial, owner, deadline := r.Serial(), r.Serial(), r.Int()
	w := r.s.windowOf(owner)
	if w == nil && r.Level >= feature.JobKeys {
		w = placeholderForRequests(r.s, owner)
	}
	if r.Err != nil || w == nil || w.serial != 0 {
		r.Fail(record.ErrReference)
		return
	}
	w.serial, w.DeadlineMillis = serial, deadline
	for n := r.Count(); n > 0 && r.Err == nil; n-- {
		var one expiringID
		var receipt Receipt
		r.Fixed(one.id[:])
		if one.untilMillis = r.Int(); w.KeepsReceipts {
			receipt = r.receipt()
		}
		w.add(one, receipt)
	}
	r.Field(fieldWindowOwners, func() { r.idOwners(w) })
	if w.DeadlineMillis != 0 {
		r.s.env.PushTimer(w)
	}
	r.s.env.MarkDirty(w)
}

// windowOf returns the window of the exchange, queue or virtual host with a serial, or nil.
func (s *State) windowOf(owner uint64) *idWindow {
	t := s.targets[route.Dest(owner)]
	switch {
	case t.exchange != nil:
		return t.exchange.ids
	case t.queue != nil:
		return t.queue.ids
	}
	if v := vhostWithSerial(s, owner); v != nil {
		return v.requests
	}
	return nil
}

// idWindows returns all windows, sorted by serial.
func (all *allObjects) idWindows() (windows []*idWindow) {
	for _, x := range all.exchanges {
		if x.ids != nil {
			windows = append(windows, x.ids)
		}
	}
	for _, q := range all.queues {
		if q.ids != nil {
			windows = append(windows, q.ids)
		}
	}
	for _, v := range all.vhosts {
		if v.requests != nil {
			windows = append(windows, v.requests)
		}
	}
	return kernel.SortBySerial(windows)
}

// A queue without x-cache-ttl has no window. Its newest generation, the list that receives new
// messages, counts the IDs of the messages that it contains, except for postponed ones. A restore
// rebuilds those counts from the messages.

// initIDs allocates the ID counts of a new generation, if its queue needs them.
func (gen *generation) initIDs(q *queue) {
	if d := &q.args.Deduplication; d.On && d.SpanMillis == 0 {
		gen.ids, gen.memberIDs = make(map[dedupID]int), make(map[dedupID]memberCounts)
	}
}

func (gen *generation) rebuildIDs(s *State, q *queue) {
	if gen.initIDs(q); gen.ids == nil {
		return
	}
	count := func(_ store.Entry, i store.Info) bool {
		if i.Delay.Postponed == 0 && !s.running.Get(i.Hold.Delivery).FreedID {
			gen.countID(s.content(i).Properties, 1)
		}
		return true
	}
	gen.messages.Each(count)
	gen.messages.EachHeld(count)
	gen.messages.EachDelayed(count)
}

// uncountID removes the ID of a message that is leaving from its generation's counts.
func (s *State) uncountID(gen *generation, e store.Entry) {
	if info := s.store.Info(e); info.Delay.Postponed == 0 {
		gen.countID(s.content(info).Properties, -1)
	}
}

// countID adjusts the count of a message's ID when the message enters or leaves the generation.
func (gen *generation) countID(properties []byte, change int) {
	found, _ := content.Scan(properties)
	id, ok := dedupIDIn(&found)
	if !ok {
		return
	}
	if found.Batch {
		gen.countMemberID(id, found.Headers, change)
	}
	if gen.ids[id] += change; gen.ids[id] != 0 {
		gen.idPeak.update(len(gen.ids))
		return
	}
	delete(gen.ids, id)
	if gen.idPeak.shouldCompact(len(gen.ids)) {
		gen.ids, gen.memberIDs = compactMap(gen.ids), compactMap(gen.memberIDs)
	}
}

// hasID reports whether a message with the given ID would be a duplicate in the queue.
func (q *queue) hasID(s *State, id dedupID) bool {
	if q.ids != nil {
		return q.ids.isDuplicate(s, id)
	}
	return q.countOriginals(s, id) > 0
}

// full reports whether the window has no room for another ID. Before level 3, an expired ID takes
// up room until it is removed, so full removes expired IDs first.
func (w *idWindow) full(s *State) bool {
	if s.env.Level < feature.Level3 {
		s.expireIDs(w)
		return int64(len(w.positions)) >= w.Size
	}
	return int64(w.used(&s.env)) >= w.Size
}

// countExpired counts the expired IDs that have not been removed yet, which are at the front of
// order. An ID that has been added again appears both there and further back.
func (w *idWindow) countExpired(nowMillis int64) int {
	i, _ := slices.BinarySearchFunc(w.order, nowMillis, func(r expiringID, now int64) int {
		if r.untilMillis <= now {
			return -1
		}
		return 1
	})
	return i
}

// idCacheFull reports whether the queue has no room for another ID.
func (q *queue) idCacheFull(s *State) bool {
	if q.ids != nil {
		return q.ids.full(s)
	}
	return int64(len(q.newest().ids)) >= q.args.Deduplication.Size
}

// dedupIDFor returns the ID of a message that has a deduplication header. deduplicated is false if
// neither its exchange nor any of its queues deduplicates.
func dedupIDFor(x *exchange, queues []*queue, found *content.Summary) (id dedupID, deduplicated bool, r *refusal) {
	if (x == nil || x.ids == nil) && !slices.ContainsFunc(queues, func(q *queue) bool { return q.args.Deduplication.On }) {
		return id, false, nil
	}
	id, ok := dedupIDOf(found.Headers)
	if !ok {
		return id, false, refuse(PreconditionFailed, "%s must be a string", content.HeaderDeduplication)
	}
	return id, true, nil
}

// checkDuplicates removes the queues for which a publish is a duplicate, and those whose ID cache
// is full, which it returns. It refuses the message if the cache of its exchange is full, or if the
// quota for metadata has no room for its ID.
func (s *State) checkDuplicates(a *arrival) (cacheFull []*queue, r *refusal) {
	if !a.dedup.on {
		return nil, nil
	}
	if x := a.dedup.exchange; s.checksIDsAt(x) {
		a.duplicateID = x.ids.isDuplicate(s, a.dedup.id)
		if a.duplicateID || a.leavesNoID {
			return nil, nil
		}
		if x.ids.full(s) {
			return nil, refuse(ResourceError, "%s", tooManyIDs(exchangeLabel(x.name, x.vhost), &x.ids.Deduplication))
		}
	}
	a.queues, cacheFull, a.duplicateIn = s.filterDuplicates(a.queues, a.dedup.id, a.content.Properties, false)
	a.duplicateQueues = len(a.duplicateIn)
	return cacheFull, a.vhost.checkRoomForIDs(a.windowCount())
}

// windowCount returns the number of windows that will remember the ID of an arrival.
func (a *arrival) windowCount() (n int) {
	if a.dedup.exchange != nil {
		n++
	}
	for _, q := range a.queues {
		if q.ids != nil {
			n++
		}
	}
	return n
}

// checkRoomForIDs checks that n more IDs fit into the quota for metadata.
func (v *vhost) checkRoomForIDs(n int) *refusal {
	return v.meter.Check(kernel.DeduplicationIDs, n*dedupIDBytes)
}

// dropDuplicates removes the queues for which the publish of a validated transaction is a
// duplicate. No cache counts as full.
func (s *State) dropDuplicates(a *arrival) {
	if a.dedup.on {
		a.queues, _, a.duplicateIn = s.filterDuplicates(a.queues, a.dedup.id, a.content.Properties, true)
		a.duplicateQueues = len(a.duplicateIn)
	}
}

// filterDuplicates splits the queues that a message is routed to. It returns the queues that accept
// the ID, those whose ID cache is full, and those for which the message is a duplicate. With
// ignoreCacheSize, no cache counts as full.
func (s *State) filterDuplicates(queues []*queue, id dedupID, properties []byte, ignoreCacheSize bool) (fresh, cacheFull, duplicates []*queue) {
	fresh = s.router.fresh[:0] // do not modify queues, which may be a cached route
	for _, q := range queues {
		switch {
		case s.checksIDsOf(q) && q.hasID(s, q.scopedID(id, properties)):
			duplicates = append(duplicates, q)
		case s.checksIDsOf(q) && !ignoreCacheSize && q.idCacheFull(s):
			cacheFull = append(cacheFull, q)
		default:
			fresh = append(fresh, q)
		}
	}
	s.router.fresh = fresh
	return fresh, cacheFull, duplicates
}

// checksIDsOf reports whether a queue drops duplicates and enforces x-cache-size now. An offline
// recovery (State.diverged) does neither. It keeps messages that the cluster consumed or refused,
// and their IDs must not cause a confirmed message to be dropped.
func (s *State) checksIDsOf(q *queue) bool { return q.args.Deduplication.On && !s.diverged }

// checksIDsAt is like checksIDsOf for the exchange of a dedupRequest, which may be nil.
func (s *State) checksIDsAt(x *exchange) bool { return x != nil && !s.diverged }

// recordID adds the ID of an enqueued message to the windows of its exchange and its queues. Queues
// without a window count the ID when they enqueue the message.
func (s *State) recordID(plan *publishPlan, properties []byte) {
	owner := idOwner(plan.links.link.batch())
	if s.env.Level < feature.ExactBatchCounts {
		owner = 0
	}
	if x := plan.dedup.exchange; x != nil {
		s.addID(x.ids, plan.id, owner, plan.receipt)
	}
	for _, q := range plan.queues {
		if q.ids != nil {
			s.addID(q.ids, q.scopedID(plan.id, properties), owner, plan.receipt)
		}
	}
}

// fullQueueReason returns the error text for a queue that refuses a message.
func fullQueueReason(q *queue, c *store.Content) string {
	if q.rejectsPublish(len(c.Body)) {
		return lengthLimitReason(q)
	}
	if q.rejectsKey(c) {
		return keyLengthReason(q)
	}
	return tooManyIDs(queueLabel(q.name, q.vhost), &q.args.Deduplication)
}

func tooManyIDs(label string, d *arguments.Deduplication) string {
	if d.KeepsReceipts {
		return fmt.Sprintf("too many deduplication ids: %s has accepted %d messages within five minutes", label, d.Size)
	}
	return fmt.Sprintf("too many deduplication ids: %s has reached its x-cache-size of %d", label, d.Size)
}
