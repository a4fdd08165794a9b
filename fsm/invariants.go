package fsm

import (
	"errors"
	"maps"
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/route"
	"github.com/triagemq/triagemq/fsm/store"
)

// Check verifies the invariants that the package comment lists, and reports all violations at once.
// It takes time linear in the size of the state, and is meant for tests and for builds with the
// invariants tag.
func (s *State) Check() error {
	k := &checker{s: s, all: s.collectObjects()}
	k.checkObjects()
	k.checkBindings()
	for _, q := range k.all.queues {
		k.checkQueue(q)
		k.checkWaitList(q)
		k.checkActive(q)
		k.checkPoisonCandidates(q)
	}
	k.checkSchedulers()
	k.checkIsolation()
	k.checkConsumers()
	k.checkUnacked()
	k.checkGenerations()
	k.checkPostponed()
	k.checkJobRecords()
	k.checkPartitions()
	k.checkMetadata()
	for _, kind := range objectKinds {
		kind.check(k)
	}
	objects := s.everyObject(&k.all)
	k.checkDeadlines()
	s.env.Timers.Check(&k.Checker, objects)
	s.env.Digest.Check(&k.Checker, objects)
	if len(s.dispatchList) > 0 {
		k.Failf("%d queues are still to be dispatched", len(s.dispatchList))
	}
	if err := s.store.Check(); err != nil {
		k.Violations = append(k.Violations, err)
	}
	return errors.Join(k.Violations...)
}

type checker struct {
	kernel.Checker
	s   *State
	all allObjects
}

// checkObjects verifies names, serials and counts.
func (k *checker) checkObjects() {
	s := k.s
	if n := len(k.all.exchanges) + len(k.all.queues); n != len(s.targets) {
		k.Failf("%d exchanges and queues, %d targets", n, len(s.targets))
	}
	for _, x := range k.all.exchanges {
		if s.targets[route.Dest(x.serial)].exchange != x || x.vhost.exchanges[x.name] != x || s.vhosts[x.vhost.name] != x.vhost {
			k.Failf("exchange %d is not registered under its name or serial", x.serial)
		}
	}
	var counts vhost
	for _, v := range kernel.BySerial(s.vhosts) {
		counts.sessions += v.sessions
		counts.channels += v.channels
		counts.consumers += v.consumers
		counts.bindings += v.bindings
	}
	for _, ses := range k.all.sessions {
		counts.sessions -= ses.connections()
	}
	if counts.sessions != 0 || counts.channels != len(k.all.channels) ||
		counts.consumers != len(k.all.consumers) || counts.bindings != len(k.all.bindings) {
		k.Failf("the virtual hosts have wrong counts of sessions, channels, consumers or bindings")
	}
	for _, ses := range k.all.sessions {
		if !ses.origin.open || ses.origin.sessions[ses.conn] != ses || s.vhosts[ses.vhost.name] != ses.vhost {
			k.Failf("session %d is not linked to an open origin and a virtual host", ses.serial)
		}
		if ses.vhost.isLocked() {
			k.Failf("session %d is open in a locked virtual host", ses.serial)
		}
	}
	for _, ch := range k.all.channels {
		if ch.ended || ch.failed && (ch.unacked.Len() > 0 || len(ch.consumers) > 0 || ch.DeadlineMillis != 0) {
			k.Failf("channel %d has ended, or has failed and still has deliveries, consumers or a deadline", ch.serial)
		}
	}
}

// checkPolicies verifies that the policies are sorted by rank, and that each object has the best
// matching policies and the resulting arguments.
func (k *checker) checkPolicies() {
	for _, v := range kernel.BySerial(k.s.vhosts) {
		for f := range v.policies {
			if !slices.IsSortedFunc(v.policies[f], (*policy).compareRank) {
				k.Failf("the policies of virtual host %d are out of order", v.serial)
			}
		}
	}
	for _, q := range k.all.queues {
		var want policyState
		if !q.isSystem() {
			want.matchPolicies(q.vhost, q.policyTarget(), q.name)
		}
		if args := q.effectiveArguments(k.s.env.Level); want != q.policyState || !q.args.Equal(&args) {
			k.Failf("queue %d has the wrong policies, or arguments %+v instead of %+v", q.serial, q.args, q.effectiveArguments(k.s.env.Level))
		}
	}
	for _, x := range k.all.exchanges {
		var want policyState
		want.matchPolicies(x.vhost, targetExchange, x.name)
		before := x.alternate
		if x.reconfigure(); want != x.policyState || x.alternate != before {
			k.Failf("exchange %d has the wrong policies", x.serial)
		}
	}
}

func (k *checker) checkBindings() {
	inbound := 0
	for _, x := range k.all.exchanges {
		if len(x.outbound) != x.matcher.Len() {
			k.Failf("exchange %d has %d bindings and matches %d", x.serial, len(x.outbound), x.matcher.Len())
		}
		inbound += len(x.inbound.all())
	}
	for _, q := range k.all.queues {
		inbound += len(q.inbound.all())
	}
	if inbound != len(k.all.bindings) {
		k.Failf("there are %d outbound bindings but %d inbound ones", len(k.all.bindings), inbound)
	}
	for _, b := range k.all.bindings {
		if b.dest.inbound().find(b.source, b.key, b.table) != b {
			k.Failf("binding %d is missing from its destination", b.serial)
		}
	}
}

func (k *checker) checkQueue(q *queue) {
	k.checkStream(q)
	if k.s.targets[route.Dest(q.serial)].queue != q || q.vhost.queues[q.name] != q {
		k.Failf("queue %d is not registered under its name or serial", q.serial)
	}
	if q.owner != nil && (!slices.Contains(q.owner.exclusive, q) || q.owner.Removed()) {
		k.Failf("queue %d is exclusive to a session that does not list it", q.serial)
	}
	if len(q.generations) == 0 || q.newest().draining {
		k.Failf("queue %d has no generation for new messages", q.serial)
	}
	for _, gen := range q.generations {
		if gen.queue != q || k.s.generations[gen.serial] != gen {
			k.Failf("generation %d is not linked to its queue %d", gen.serial, q.serial)
		}
	}
	if q.overLimit() && !q.droppingOverflow {
		k.Failf("queue %d has %d ready messages of %d bytes, which exceeds its limit, and no continuation drops them", q.serial, q.ready(), q.bytes())
	}
	if n := k.countOverflowContinuations(q); n > 1 || q.droppingOverflow != (n == 1) {
		k.Failf("%d continuations enforce the length limit of queue %d", n, q.serial)
	}
	if q.exclusive != nil && len(q.consumers) != 1 {
		k.Failf("queue %d has an exclusive consumer and %d in all", q.serial, len(q.consumers))
	}
}

func (k *checker) countOverflowContinuations(q *queue) (continuations int) {
	for _, cont := range k.s.continuations {
		if cont.overflowQueue == q {
			continuations++
		}
	}
	return continuations
}

// checkActive verifies a queue with x-single-active-consumer. Exactly one consumer is active, that
// consumer is the preferred one or still has unacked deliveries, and no other consumer is served.
func (k *checker) checkActive(q *queue) {
	if !q.args.SingleActive {
		if q.active != nil {
			k.Failf("queue %d has an active consumer without x-single-active-consumer", q.serial)
		}
		return
	}
	var first *consumer
	for _, c := range q.consumers { // oldest first
		if first == nil || c.priority > first.priority {
			first = c
		}
	}
	if first != q.preferredConsumer() {
		k.Failf("queue %d has the wrong preferred consumer", q.serial)
	}
	if (q.active == nil) != (first == nil) || q.active != nil && (!slices.Contains(q.consumers, q.active) || q.active != first && q.active.unacked == 0) {
		k.Failf("queue %d has the wrong active consumer", q.serial)
	}
	for _, c := range q.consumers {
		if c.standby != (c != q.active || c != first) || c.standby && c.waiting {
			k.Failf("consumer %d has wrong flags: standby %v, waiting %v", c.serial, c.standby, c.waiting)
		}
	}
}

// checkPoisonCandidates verifies that a suspected poison message waits only if no consumer could
// receive it. Feature level 3 guarantees this only for sessions without unacked deliveries.
// Below level 7, queues with a rate limit for any key are not checked.
func (k *checker) checkPoisonCandidates(q *queue) {
	if q.candidateSearch != noSearch && (q.candidateSearch == replicatedSearch) != (k.s.env.Level >= feature.Level4) {
		k.Failf("queue %d has a pending search of kind %d at level %d", q.serial, q.candidateSearch, k.s.env.Level)
	}
	if k.s.env.Level < feature.RatesFindCandidates && q.args.Scheduling.HasKeyRates() {
		return
	}
	for _, c := range q.consumers {
		if k.s.selectNext(q, c).candidate == candidateSelected && k.s.triggersSearch(c.channel.session) {
			k.Failf("consumer %d of queue %d could receive a poison candidate", c.serial, q.serial)
		}
	}
}

// checkIsolation verifies that a session's isolated delivery is still unacked, and that a deadline
// will end the isolation.
func (k *checker) checkIsolation() {
	for _, ses := range k.all.sessions {
		unacked, armed := false, false
		for _, ch := range kernel.BySerial(ses.channels) {
			ch.unacked.Each(func(_ uint64, e store.Entry) bool {
				_, hold := k.s.store.Hold(e)
				unacked = unacked || hold.Delivery == ses.isolation.delivery
				return !unacked
			})
			armed = armed || ch.DeadlineMillis != 0 && ch.DeadlineMillis <= ses.isolation.untilMillis
		}
		if ses.isolation.delivery != 0 && !unacked || ses.isolation.active() && !armed {
			k.Failf("session %d has an invalid isolation: %+v, unacked %v, deadline set %v", ses.serial, ses.isolation, unacked, armed)
		}
	}
}

// hasDeliverable is false if the queue's deadline is about to cancel its next message (see
// State.selectUncanceled).
func (k *checker) hasDeliverable(q *queue) bool {
	e := k.s.selectNext(q, nil).entry
	isDue := q.DeadlineMillis != 0 && q.DeadlineMillis <= max(k.s.env.NowMillis, 1)
	return e != 0 && !(isDue && canceledInnerBatchOf(k.s, e) != nil)
}

// checkWaitList verifies the links of a queue's waitList. It also verifies that every consumer that
// can receive a message is in the list, and that the queue then has nothing to deliver.
func (k *checker) checkWaitList(q *queue) {
	waiting := 0
	var before *consumer
	for c := q.waiting.first; c != nil; before, c = c, c.next {
		waiting++
		if c.prev != before || c.queue != q || !c.waiting || before != nil && before.priority < c.priority {
			k.Failf("the wait list of queue %d is broken at consumer %d", q.serial, c.serial)
			return
		}
	}
	if q.waiting.last != before {
		k.Failf("the wait list of queue %d has the wrong last consumer", q.serial)
	}
	for _, c := range q.consumers {
		if c.waiting {
			waiting--
		}
		if c.canReceive() && (!c.waiting || k.hasDeliverable(q)) {
			k.Failf("consumer %d of queue %d could receive one of %d messages", c.serial, q.serial, q.ready())
		}
	}
	if waiting != 0 {
		k.Failf("the wait list of queue %d contains foreign consumers", q.serial)
	}
}

func (k *checker) checkConsumers() {
	for _, c := range k.all.consumers {
		ch := c.channel
		if ch.byTag[c.tag] != c || ch.consumer(c.serial) != c || ch.ended || ch.failed || ch.Removed() {
			k.Failf("consumer %d is not linked to an open channel", c.serial)
		}
	}
	n := 0
	for _, ch := range k.all.channels {
		n += len(ch.consumers)
	}
	if n != len(k.all.consumers) {
		k.Failf("channels have %d consumers, queues %d", n, len(k.all.consumers))
	}
}

// checkUnacked verifies that each unacked message has exactly one owner, and that the unacked
// counts are correct. The owner is a delivery tag, a continuation (bulk work left for later log
// entries), or a requeue that a running purge has deferred.
func (k *checker) checkUnacked() {
	s := k.s
	channels := make(map[uint64]*channel)
	for _, ch := range k.all.channels {
		channels[ch.serial] = ch
	}
	type tally struct{ live, counted int }
	tallies := make(map[*channel]*tally)
	for _, ch := range k.all.channels {
		tallies[ch] = &tally{}
	}
	byConsumer := make(map[uint64]int)
	deferred, settling := k.detachedDeliveries()
	s.store.EachHeld(func(e store.Entry, info store.Info) {
		if rc, _ := s.store.Receipt(e); rc.UntilMillis != 0 {
			k.checkLease(&info, &rc)
			return
		}
		if deferred[info.Hold.Delivery] {
			delete(deferred, info.Hold.Delivery)
			return
		}
		ch := channels[info.Hold.Channel]
		if ch == nil || ch.failed {
			settling--
			return
		}
		if info.Hold.Consumer != 0 {
			tallies[ch].counted++
			byConsumer[info.Hold.Consumer]++
		}
		if k.inContinuation(&info.Hold) {
			settling--
			return
		}
		tallies[ch].live++
	})
	if len(deferred) > 0 || settling != 0 {
		k.Failf("%d deferred requeues and %d deliveries of continuations are not unacked in the store", len(deferred), settling)
	}
	for _, ch := range k.all.channels {
		if t := tallies[ch]; t.live != ch.unacked.Live() || !ch.failed && t.counted != ch.prefetchUsed {
			k.Failf("channel %d has %d live tags and counts %d, the store has %d and %d", ch.serial, ch.unacked.Live(), ch.prefetchUsed, t.live, t.counted)
		}
	}
	for _, c := range k.all.consumers {
		if byConsumer[c.serial] != c.unacked {
			k.Failf("consumer %d counts %d unacked messages, the store has %d", c.serial, c.unacked, byConsumer[c.serial])
		}
	}
}

// checkLease verifies that a lease has no channel, is within its time limit, and goes with its
// queue.
func (k *checker) checkLease(info *store.Info, rc *store.Receipt) {
	gen := k.s.generations[info.Queue]
	if info.Hold.Channel != 0 || rc.UntilMillis > kernel.AddMillis(max(rc.ReceivedMillis, 1), command.LeaseMillisMax) || gen.queue == nil && !gen.draining {
		k.Failf("generation %d has an invalid lease: %+v", gen.serial, *rc)
	}
}

// detachedDeliveries returns the IDs of the deliveries whose requeue is deferred, and the number of
// deliveries that belong to continuations.
func (k *checker) detachedDeliveries() (deferred map[uint64]bool, settling int) {
	deferred = make(map[uint64]bool)
	for _, gen := range kernel.BySerial(k.s.generations) {
		for _, e := range gen.deferred {
			deferred[e.delivery] = true
			if k.s.store.Info(e.entry).Hold.Delivery != e.delivery {
				k.Failf("a deferred requeue of generation %d has the wrong delivery ID", gen.serial)
			}
		}
	}
	for _, cont := range k.s.continuations {
		settling += cont.unacked.Live()
	}
	return deferred, settling
}

func (k *checker) inContinuation(h *store.Hold) bool {
	for _, cont := range k.s.continuations {
		if cont.generation == nil && cont.evicted == 0 && cont.channelSerial == h.Channel && h.Tag <= cont.upTo {
			return true
		}
	}
	return false
}

// checkGenerations verifies that every message in the store belongs to a generation (one list of a
// queue's messages), and that each generation with pending work has exactly one continuation.
func (k *checker) checkGenerations() {
	s := k.s
	entries := 0
	continuations := make(map[*generation]int)
	for _, cont := range s.continuations {
		if cont.generation != nil {
			continuations[cont.generation]++
		}
	}
	for _, gen := range kernel.BySerial(s.generations) {
		entries += gen.queued() + gen.messages.Held()
		if n := continuations[gen]; n > 1 || gen.hasContinuation() != (n == 1) {
			k.Failf("generation %d has the wrong number of continuations: %d", gen.serial, n)
		}
		if x := gen.exchange; x != nil {
			if x.delayed != gen || gen.draining || gen.messages.Ready()+gen.messages.Held() > 0 || x.Removed() {
				k.Failf("generation %d is not a valid generation of exchange %d", gen.serial, x.serial)
			}
			continue
		}
		if q := gen.queue; q == nil && !gen.draining && (gen.messages.Held() == 0 || gen.queued() > 0) ||
			q != nil && !slices.Contains(q.generations, gen) {
			k.Failf("generation %d should have been removed", gen.serial)
		}
	}
	if n := s.store.Stats().Entries; n != entries {
		k.Failf("the store has %d entries, the generations have %d", n, entries)
	}
}

// checkProducers verifies the list of producers and their sequence windows.
func (k *checker) checkProducers() {
	count, known := 0, 0
	for p := k.s.producers.first; p != nil; p = p.next {
		count++
		if p.vhost.producers[p.id] != p || k.s.vhosts[p.vhost.name] != p.vhost || k.s.env.Level < feature.LevelExactlyOnce || !p.valid() {
			k.Failf("producer %d is not linked to its virtual host, or has the invalid window %+v", p.serial, p.sequenceWindow)
		}
		if p.next != nil && (p.next.prev != p || p.next.serial <= p.serial) || p.next == nil && k.s.producers.last != p {
			k.Failf("producer %d is out of order in the list of producers", p.serial)
		}
	}
	//fsm:unordered a sum does not depend on the order
	for _, v := range k.s.vhosts {
		known += len(v.producers)
	}
	if count != k.s.producers.count || count != known {
		k.Failf("%d producers in the list, %d are counted, the virtual hosts have %d", count, k.s.producers.count, known)
	}
}

// checkIDs verifies the derived fields of the deduplication caches.
func (k *checker) checkIDs() {
	for _, w := range k.all.idWindows() {
		var total store.Digest
		seen := map[dedupID]bool{}
		for i, r := range slices.Backward(w.order) {
			total.Add(w.sum(i))
			if i > 0 && r.untilMillis < w.order[i-1].untilMillis {
				k.Failf("id %d of window %d is out of order", i, w.serial)
			}
			position, isMapped := w.positions[r.id]
			matches := isMapped && w.order[position-w.removed] == r
			if r.owner == idFreed {
				matches = !isMapped
			}
			if !matches && !seen[r.id] { // Only the last element of an ID counts.
				k.Failf("id %d of window %d does not match the map", i, w.serial)
			}
			seen[r.id] = true
		}
		if total != w.total || len(w.positions) > len(seen) || len(w.order) > 0 && (w.DeadlineMillis == 0 || w.DeadlineMillis > max(w.order[0].untilMillis, k.s.env.Pause.UntilMillis)) || k.s.windowOf(w.owner) != w {
			k.Failf("window %d has %d IDs in its list and %d in its map, and its deadline is %d", w.serial, len(w.order), len(w.positions), w.DeadlineMillis)
		}
	}
	for _, q := range k.all.queues {
		gen := q.newest()
		counted := generation{messages: gen.messages}
		if counted.rebuildIDs(k.s, q); !maps.Equal(counted.ids, gen.ids) || !maps.EqualFunc(counted.memberIDs, gen.memberIDs, memberCounts.equal) {
			k.Failf("queue %d counts %d deduplication ids, its messages have %d", q.serial, len(gen.ids), len(counted.ids))
		}
	}
}

// checkMoves verifies that the long moves, which move messages over many log entries, are within
// their limits, and that only finished moves have a deadline.
func (k *checker) checkMoves() {
	if n := len(k.s.RunningMoves()); n != k.s.movesRunning {
		k.Failf("%d moves are running, %d are counted", n, k.s.movesRunning)
	}
	for _, v := range kernel.BySerial(k.s.vhosts) {
		if running := v.movesRunning(); running > k.s.limits.movesRunning || len(v.moves) > k.s.limits.movesKept || !slices.IsSortedFunc(v.moves, func(a, b *longMove) int { return kernel.CompareSerial(a, b.serial) }) {
			k.Failf("virtual host %d has %d moves, %d of them running, perhaps out of order", v.serial, len(v.moves), running)
		}
		for _, m := range v.moves {
			if m.vhost != v || v.moveNamed(m.name) != m || (m.state == MoveRunning) != (m.DeadlineMillis == 0) || k.s.env.Level < feature.Level3 {
				k.Failf("move %d is not linked to its virtual host, or has the deadline %d in state %d", m.serial, m.DeadlineMillis, m.state)
			}
		}
	}
}

// checkDeadlines verifies that nothing is overdue, and that objects have the deadlines that they
// need.
func (k *checker) checkDeadlines() {
	isPaused := k.s.timersArePaused() || k.s.areMessagesPaused()
	if millis, ok := k.s.store.NextDue(); ok && millis <= k.s.env.NowMillis && k.s.env.Budget > 0 && !isPaused {
		k.Failf("a message was due at %d and is unprocessed at %d, although the entry had budget left", millis, k.s.env.NowMillis)
	}
	for _, ses := range k.all.sessions {
		if ses.DeadlineMillis != ses.UntilMillis {
			k.Failf("session %d expires at %d, but its deadline is %d", ses.serial, ses.UntilMillis, ses.DeadlineMillis)
		}
	}
	for _, q := range append(k.s.unlistedStreams(), k.all.queues...) {
		if q.attributes.RetentionMillis > 0 && q.ready() > 0 && q.DeadlineMillis == 0 {
			k.Failf("queue %d has a retention period and ready messages, but no deadline", q.serial)
		}
		isUnused := len(q.consumers) == 0 && !q.vhost.isLocked()
		latestMillis := max(q.expiresMillis(), k.s.env.Pause.UntilMillis, 1)
		if q.args.Expires >= 0 && isUnused && (q.DeadlineMillis == 0 || q.DeadlineMillis > latestMillis) {
			k.Failf("queue %d expires at %d and has the deadline %d", q.serial, q.expiresMillis(), q.DeadlineMillis)
		}
	}
	for p := k.s.producers.first; p != nil; p = p.next {
		sinceMillis := p.vhost.idleSince(p.usedMillis, k.s.env.NowMillis)
		if p.DeadlineMillis == 0 || p.DeadlineMillis > max(kernel.AddMillis(sinceMillis, producerIdleMillis), k.s.env.Pause.UntilMillis) {
			k.Failf("producer %d was used at %d and has the deadline %d", p.serial, p.usedMillis, p.DeadlineMillis)
		}
	}
}
