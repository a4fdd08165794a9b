package fsm

import (
	"slices"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/jobkey"
	"github.com/triagemq/triagemq/fsm/store"
)

// txOverlay tracks the changes that the commands of a transaction would make, as far as they affect
// the validation of its later commands. It never changes the state. Deliveries, drops from full
// queues and expiry happen only after the whole transaction has been executed, so they do not
// affect its validation.
//
// The consequences of acks and nacks are resolved lazily, when a publish depends on them. A publish
// can depend on the length of a queue or a key, on the deduplication IDs in a queue, or on the
// existence of DeadQueue, which its first message creates.
type txOverlay struct {
	state        *State
	channel      *channel
	requireRoute bool // every mandatory message must be routable
	rules        txRules

	// The settled tags are those up to settledTo, and those in settled.
	settledTo uint64
	settled   map[uint64]struct{}

	copies  int                 // messages that the publishes enqueue, counted once per queue
	earlier admittedEarlier     // what the publishes add
	freed   Usage               // what the resolved settlements remove
	pending []pendingSettlement // settlements whose consequences are not resolved yet
	reports takenReports        // what the resolved settlements take
	budget  int                 // what will be left of the log entry's budget for bulk work

	publishes    int  // in the whole transaction; a refusal loses them all
	isBacklogged bool // Loss.IsBacklogged, for the refusal that ends the validation

	deadQueue bool // DeadQueue will exist
	// dependsOnDeadQueue is set if the outcome of a message with a sequence number depends on
	// whether DeadQueue will exist, and was validated as if it did not.
	dependsOnDeadQueue bool

	producers    map[string]*sequenceWindow // changed copies of the producers' sequence windows
	newProducers int
	newBatches   map[string]bool     // by name
	newIDs       int                 // in all windows
	deltas       map[uint64]*txDelta // by serial of the exchange or queue
	// replaceable maps each debounce series in the transaction to the usage of its waiting job.
	replaceable map[jobkey.Key]Usage

	requests     map[dedupID]bool    // the idempotency keys of the publishes
	takenKeys    map[jobkey.Key]bool // their unique keys
	endedHolders map[store.ID]bool   // the stored jobs that give up their unique keys
	doubtsKeys   bool                // see noteCancellation
}

// txRules selects how a transaction is validated. The rules depend on the feature level, because
// replicas that run earlier versions apply the same log.
type txRules uint8

const (
	// txRulesExact gives the same result as validating and executing the commands one by one.
	txRulesExact txRules = iota
	// txRulesLegacy applies before level 3. It ignores the consequences of settlements, including
	// the creation of DeadQueue. Versions without level 3 could then find an invalid producer
	// sequence while they executed the transaction, and crashed.
	txRulesLegacy
	// txRulesSequencesOnly is a second pass after txRulesLegacy. It refuses the transactions on
	// which those versions crashed.
	txRulesSequencesOnly
)

// pendingSettlement is an ack or nack of the transaction whose consequences are not resolved yet.
type pendingSettlement struct {
	settleRequest
	from uint64 // with multiple, the first tag that no earlier multiple settlement covers
}

// txDelta is the difference that the transaction makes to an exchange or a queue.
type txDelta struct {
	messages, bytes int64                 // ready messages and their bytes
	keys            map[store.KeyID]int64 // ready messages per key, if the queue refuses by key-max-length
	// ids is the change in the number of messages per deduplication ID. For an idWindow, it is 1
	// for each new ID.
	ids         map[dedupID]int
	canceledIDs map[dedupID]int // the part of ids that countOriginals ignores
	distinct    int64           // change in the number of distinct IDs
	expired     int             // expired IDs that would be removed
}

func (s *State) newTxOverlay(ch *channel, requireRoute bool, r txRules) *txOverlay {
	return &txOverlay{
		state: s, channel: ch, requireRoute: requireRoute, rules: r, budget: s.env.Budget, deadQueue: ch.session.vhost.queues[DeadQueue] != nil,
		settled: make(map[uint64]struct{}), producers: make(map[string]*sequenceWindow), deltas: make(map[uint64]*txDelta),
		newBatches: make(map[string]bool),
	}
}

// putLazily sets an element of a map that most transactions never need, and that may still be nil.
func putLazily[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[key] = value
}

func (o *txOverlay) delta(serial uint64) *txDelta {
	c := o.deltas[serial]
	if c == nil {
		c = &txDelta{ids: make(map[dedupID]int)}
		o.deltas[serial] = c
	}
	return c
}

// Has implements tagSet.
func (o *txOverlay) Has(tag uint64) bool {
	_, before := o.settled[tag]
	return !before && tag > o.settledTo && o.channel.unacked.Has(tag)
}

// settle records a validated ack or nack.
func (o *txOverlay) settle(req *settleRequest) {
	o.pending = append(o.pending, pendingSettlement{*req, o.settledTo + 1})
	switch {
	case !req.multiple:
		o.settled[req.tag] = struct{}{}
	case req.tag == 0:
		o.settledTo = o.channel.lastTag
	default:
		o.settledTo = max(o.settledTo, min(req.tag, o.channel.lastTag))
	}
}

// validatePublish finishes the validation of a publish that has passed the permission checks and
// has been routed. It records the changes that the publish would make.
func (o *txOverlay) validatePublish(v *vhost, c *command.Publish, plan *publishPlan) *refusal {
	plan.describe(causeTransaction, v, c)
	x := plan.dedup.exchange
	plan.duplicateID = o.state.checksIDsAt(x) && (x.ids.isDuplicate(o.state, plan.id) || o.delta(x.serial).ids[plan.id] > 0)
	isRepeated := plan.isRepeated || plan.hasRequest && o.requests[plan.requestID]
	taken := plan.duplicateID || isRepeated || plan.routed > 0 || !c.Mandatory || o.reachesDeadQueue(v, c, plan)
	if !taken && o.requireRoute {
		o.state.reportLoss(v, unroutableLoss(v, plan.exchange, &plan.content, o.publishes))
		return noRoute(plan.exchange, c.RoutingKey, v)
	}
	if taken && plan.sequence.Number != 0 {
		o.recordSequence(&plan.sequence)
	}
	if plan.duplicateID && !o.doubtsKeys || isRepeated || !taken {
		return nil
	}
	if o.state.env.Level >= feature.QuotaCoversNewDeadQueue && o.reachesDeadQueue(v, c, plan) {
		plan.addsRequest = plan.hasRequest
		o.earlier.usage.Add(plan.content.Usage())
	}
	if plan.addsRequest && !o.doubtsKeys {
		putLazily(&o.requests, plan.requestID, true)
	}
	plan.overlay, plan.earlier = o, &o.earlier
	o.state.admit(&plan.arrival)
	return plan.refusal
}

// admit is State.admit for a publish of the transaction. Unlike a single publish, it is refused as
// a whole if one of its queues is full. The quota is checked at the end, by checkQuota.
func (o *txOverlay) admit(a *arrival) *refusal {
	if r := o.checkLimits(a); r != nil {
		o.state.reportLimit(a.vhost, &a.content, o.publishes, r)
		return r
	}
	o.earlier.usage.Add(a.usageOf(len(a.delay.exchanges)))
	var finder keyFinder
	for _, q := range a.queues {
		if r := o.enqueue(q, a, &finder); r != nil {
			o.state.reportRefusalBy(q, &a.content, o.publishes, r.Text, o.isBacklogged)
			return r
		}
	}
	return nil
}

// checkLimits checks a publish against the limits that do not belong to one of its queues.
func (o *txOverlay) checkLimits(a *arrival) *refusal {
	if x := a.dedup.exchange; o.state.checksIDsAt(x) && !a.leavesNoID && !o.addID(x.serial, a.dedup.id, x.ids, 0, x.ids.Size) {
		return refuse(PreconditionFailed, "%s", tooManyIDs(exchangeLabel(x.name, x.vhost), &x.ids.Deduplication))
	}
	o.copies += len(a.queues)
	if r := o.state.checkTxCopies(o.copies); r != nil {
		return r
	}
	if reason := o.state.checkStreamCopies(a); reason != "" {
		return refuse(PreconditionFailed, "%s", reason)
	}
	if a.hasKeys() {
		if r := o.admitKeys(a); r != nil {
			return asChannelError(r)
		}
	}
	return nil
}

// checkQuota refuses a transaction that would take its virtual host above a quota. The messages
// that it acknowledges or drops are subtracted, so that a worker can replace a job with the next
// one even at the quota.
func (o *txOverlay) checkQuota() *refusal {
	v, change := o.channel.session.vhost, o.earlier.usage
	if r := v.checkRoomForIDs(o.newIDs); r != nil {
		return r
	}
	if r := o.state.batches.CheckRoom(v.name, len(o.newBatches)); r != nil {
		return asChannelError(r)
	}
	if v.checkQuota(change) == nil {
		return nil
	}
	o.resolvePending()
	change.Sub(o.freed)
	return o.state.checkClientQuota(v, change)
}

// asChannelError replaces a code that would close the whole connection in AMQP.
func asChannelError(r *refusal) *refusal {
	if r.Code == ResourceError {
		r.Code, r.Cause = PreconditionFailed, CauseNoRoom
	}
	return r
}

// reachesDeadQueue reports whether a message that is unroutable now will go to DeadQueue, because
// an earlier command of the transaction creates that queue.
func (o *txOverlay) reachesDeadQueue(v *vhost, c *command.Publish, plan *publishPlan) bool {
	if plan.exchange != nil || v.queues[DeadQueue] != nil || !namesDeadQueue(c.RoutingKey, plan.cc.keys) {
		return false
	}
	if o.rules == txRulesLegacy {
		o.dependsOnDeadQueue = o.dependsOnDeadQueue || plan.sequence.Number != 0 && len(o.pending) > 0
		return false
	}
	o.resolvePending()
	return o.deadQueue
}

// enqueue adds a message to a queue's delta, unless it is a duplicate. It refuses the message if
// the queue, its ID cache or the message's key would be full.
func (o *txOverlay) enqueue(q *queue, a *arrival, finder *keyFinder) *refusal {
	if o.duplicatesID(q, a) {
		return nil
	}
	id, c := a.dedup.id, &a.content
	if o.state.checksIDsOf(q) && id != (dedupID{}) {
		id = q.scopedID(id, c.Properties)
		if !o.addID(q.serial, id, q.ids, len(q.newest().ids), q.args.Deduplication.Size) {
			return refuse(PreconditionFailed, "%s", tooManyIDs(queueLabel(q.name, q.vhost), &q.args.Deduplication))
		}
	}
	o.earlier.usage.Add(c.Usage())
	if key, ok := debounceKey(o.state, q, a); ok {
		o.replacePredecessor(q, key, a)
	}
	if q.args.Overflow == arguments.DropHead || !q.args.Limited() && !q.rejectsByKey() || o.state.diverged {
		return nil
	}
	if o.rules == txRulesExact {
		o.resolvePending()
	}
	// A delayed message is refused by a full queue, but takes no room until it is ready.
	takesRoom := a.waitMillis(&o.state.env, q) == 0 && !a.waitsForOthers(o.state, q) || o.state.env.Level < feature.Level5
	return o.checkLength(q, c, takesRoom, finder)
}

// replacePredecessor mirrors debounceArrival for the quotas.
func (o *txOverlay) replacePredecessor(q *queue, key jobkey.Key, a *arrival) {
	s, usage := o.state, a.content.Usage()
	replaced, continued := o.replaceable[key]
	if p := findPredecessor(s, key); p.replaceable && !continued {
		replaced = s.store.UsageOf(s.store.Info(p.entry).Message)
		if longest := a.debounceIn(q).MaxMillis; longest != 0 && s.env.NowMillis-p.FirstMillis >= longest {
			usage = Usage{} // The new job does not wait, so nothing replaces it.
		}
	}
	if replaced == (Usage{}) && s.debounced.CountIn(q.vhost.name)+len(o.replaceable) >= jobkey.PerVHostMax {
		return
	}
	putLazily(&o.replaceable, key, usage)
	o.earlier.usage.Sub(replaced)
}

// checkLength mirrors State.splitByCapacity for one queue.
func (o *txOverlay) checkLength(q *queue, c *store.Content, takesRoom bool, finder *keyFinder) *refusal {
	d, bodyBytes := o.delta(q.serial), int64(len(c.Body))
	if o.rules != txRulesSequencesOnly && q.args.Exceeds(int64(q.ready())+d.messages+1, q.bytes()+d.bytes+bodyBytes) {
		o.isBacklogged = q.backlogExcludes(max(d.messages, 0)+1, max(d.bytes, 0)+bodyBytes)
		return refuse(PreconditionFailed, "%s", lengthLimitReason(q))
	}
	if takesRoom {
		d.messages++
		d.bytes += bodyBytes
	}
	if !q.rejectsByKey() {
		return nil
	}
	o.state.env.Work += workKeyLookup
	key := finder.find(o.state, q, c).ID
	if q.keyExceeds(key, d.keys[key]+1) {
		return refuse(PreconditionFailed, "%s", keyLengthReason(q))
	}
	if takesRoom {
		o.addToKey(q, key)
	}
	return nil
}

// addToKey counts one more ready message for a key.
func (o *txOverlay) addToKey(q *queue, key store.KeyID) {
	c := o.delta(q.serial)
	putLazily(&c.keys, key, c.keys[key]+1)
}

// duplicatesID reports whether an arrival's deduplication ID makes it a duplicate in the queue.
func (o *txOverlay) duplicatesID(q *queue, a *arrival) bool {
	if !o.state.checksIDsOf(q) || a.dedup.id == (dedupID{}) || o.doubtsKeys {
		return false
	}
	id := q.scopedID(a.dedup.id, a.content.Properties)
	if o.rules != txRulesExact || q.ids != nil {
		return q.hasID(o.state, id) || o.delta(q.serial).ids[id] > 0
	}
	o.resolvePending()
	d := o.delta(q.serial)
	return q.countOriginals(o.state, id)+d.ids[id]-d.canceledIDs[id] > 0
}

// addID adds a new deduplication ID to the delta of an exchange or a queue. w is the object's ID
// cache. If w is nil, known is the number of distinct IDs among the queue's messages. size is the
// maximum number of IDs, and ok is false if there is no room for this one.
func (o *txOverlay) addID(serial uint64, id dedupID, w *idWindow, known int, size int64) (ok bool) {
	c := o.delta(serial)
	if w != nil {
		if known = len(w.positions); o.rules == txRulesExact {
			known = w.used(&o.state.env)
		}
		o.expireIDs(w, c)
		o.newIDs++
	}
	c.ids[id]++
	c.distinct++
	return int64(known)+c.distinct <= size || o.rules == txRulesSequencesOnly
}

// expireIDs mirrors State.expireIDs, which consumes the entry's budget.
func (o *txOverlay) expireIDs(w *idWindow, c *txDelta) {
	if o.rules == txRulesLegacy {
		return
	}
	if left := w.countExpired(o.state.env.NowMillis) - c.expired; left > 0 {
		o.resolvePending() // earlier settlements consume the budget first
		gone := min(left, max(o.budget, 0))
		c.expired += gone
		o.budget -= gone
	}
}

// resolvePending resolves the consequences of the pending settlements.
func (o *txOverlay) resolvePending() {
	pending := o.pending
	o.pending = nil
	for i := range pending {
		o.resolveTags(&pending[i])
	}
}

// resolveTags mirrors State.settleTags.
func (o *txOverlay) resolveTags(req *pendingSettlement) {
	outOfBudget := false
	if req.multiple {
		o.channel.unacked.EachFrom(req.from, func(tag uint64, e store.Entry, stale bool) bool {
			if _, before := o.settled[tag]; before || stale || tag == req.tag {
				return true
			}
			if req.tag != 0 && tag > req.tag {
				return false
			}
			if outOfBudget = o.budget <= 0; !outOfBudget {
				o.budget--
				o.resolveDelivery(e, &req.settlement)
			}
			return !outOfBudget
		})
	}
	if e, stale, ok := o.channel.unacked.Get(req.tag); ok && !stale && !outOfBudget {
		o.resolveDelivery(e, &req.settlement)
	}
}

// resolveDelivery mirrors State.settle.
func (o *txOverlay) resolveDelivery(e store.Entry, end *settlement) {
	s := o.state
	info := s.store.Info(e)
	gen := s.generations[info.Queue]
	q := gen.queue
	end = o.takeReport(q, e, &info, end)
	o.budget -= s.jobEventCost(gen, &info)
	f, cause := gen.dispositionOf(&info, end, s.store.Note(e, store.Snoozes))
	if running := s.running.Get(info.Hold.Delivery); running.EndsAsCanceled(end.kind == acked) {
		f = dispositionRemove
	}
	switch f {
	case dispositionRequeue:
		if end.delayMillis(q, &info, end.kind.cause()) == 0 {
			o.addReady(q, nil, info.SizeBytes)
			if key, ok := s.store.EntryKey(e); ok && q.rejectsByKey() {
				o.addToKey(q, key)
			}
		}
		return
	case dispositionDefer:
		return
	case dispositionDeadLetter:
		o.deadLetter(gen, &info, cause)
	case dispositionRemove:
		o.freed.Add(s.store.UsageOf(info.Message))
	}
	o.forgetKey(info.ID)
	if q != nil && q.newest() == gen && gen.ids != nil && !s.running.Get(info.Hold.Delivery).FreedID {
		o.countID(q, s.content(info).Properties, -1)
	}
}

// takeReport mirrors State.takeReport, and returns the settlement with the report's text.
func (o *txOverlay) takeReport(q *queue, e store.Entry, info *store.Info, end *settlement) *settlement {
	if q == nil || q.reports == (reportCounts{}) {
		return end
	}
	r, cost := o.state.findReport(q, e, info, &o.reports)
	o.budget -= cost
	if r != nil {
		o.reports.add(r)
	}
	reported := end.withReport(r)
	return &reported
}

// deadLetter mirrors State.deadLetter. Whether the message is postponed is judged by the state
// before the transaction. If execution decides otherwise, a length limit is off by this message.
func (o *txOverlay) deadLetter(gen *generation, info *store.Info, cause deathCause) {
	q := gen.queue
	d := o.state.admitDeadLetter(q, info, cause, gen.messages.Postponed() > 0)
	o.budget -= d.cost
	if d.verdict == verdictWait {
		return
	}
	o.budget -= o.state.jobEventCost(gen, info)
	o.deadQueue = o.deadQueue || d.createsDeadQueue
	copied := d.copies()
	if d.toDeadQueue && o.deadQueue && (d.createsDeadQueue || q.vhost.queues[DeadQueue] == nil) {
		copied++
	}
	if copied > 0 {
		o.budget -= copied - 1
	} else if o.state.env.Level >= feature.DropsFreeQuota {
		o.freed.Add(o.state.store.UsageOf(info.Message))
	}
	var finder keyFinder
	for _, q := range d.queues {
		o.addReady(q, d.content.Properties, len(d.content.Body))
		if q.rejectsByKey() {
			o.addToKey(q, finder.find(o.state, q, &d.content).ID)
		}
	}
}

// addReady counts a message that enters a queue regardless of its limits. That is a dead letter, or
// a requeued message if properties is nil.
func (o *txOverlay) addReady(q *queue, properties []byte, bodyBytes int) {
	if properties != nil && q.newest().ids != nil {
		o.countID(q, properties, 1)
	}
	if q.args.Overflow != arguments.DropHead && q.args.Limited() {
		c := o.delta(q.serial)
		c.messages++
		c.bytes += int64(bodyBytes)
	}
}

// countID mirrors generation.countID.
func (o *txOverlay) countID(q *queue, properties []byte, n int) {
	found, _ := content.Scan(properties)
	id, ok := dedupIDIn(&found)
	if !ok {
		return
	}
	c, before := o.delta(q.serial), q.newest().ids[id]
	name, _ := batchNameIn(found.Headers, content.HeaderBatch)
	if isCanceledWhenSealed(o.state, q.vhost, name) {
		putLazily(&c.canceledIDs, id, c.canceledIDs[id]+n)
	}
	had := before+c.ids[id] > 0
	c.ids[id] += n
	switch has := before+c.ids[id] > 0; {
	case has && !had:
		c.distinct++
	case had && !has:
		c.distinct--
	}
}

// producer returns the overlay's copy of a producer's window, or nil for a new producer.
func (o *txOverlay) producer(v *vhost, id []byte) *sequenceWindow {
	known := o.producers[string(id)]
	if p := v.producers[string(id)]; known == nil && p != nil {
		known = &sequenceWindow{epoch: p.epoch, last: p.last, first: p.first, words: slices.Clone(p.words)}
		o.producers[p.id] = known
	}
	return known
}

func (o *txOverlay) recordSequence(seq *Sequence) {
	known := o.producers[string(seq.Producer)]
	if known == nil {
		known = &sequenceWindow{}
		o.producers[string(seq.Producer)] = known
		o.newProducers++
	}
	if !o.state.diverged || known.status(seq) == sequenceNew {
		known.record(seq)
	}
}
