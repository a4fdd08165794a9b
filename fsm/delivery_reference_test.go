package fsm

import (
	"cmp"
	"slices"
)

// referenceScheduler is a naive twin of a queue with keys and limits, written from the rules in
// docs/design/scheduling.md. It keeps all messages in one list and scans it for every decision, so
// it shares no index, count or timer with the real scheduler.
type referenceScheduler struct {
	settings  referenceSettings
	messages  []*referenceMessage // in order of arrival
	keys      map[string]*referenceKey
	clock     int64
	bucket    referenceBucket // of the queue's rate
	nowMillis int64
	paused    bool
	fifo      bool // a receive takes several messages of an ordered key

	prefetch int // of the only consumer, or 0 if there is none
	lastTag  uint64
	retries  int // number of poison candidates so far

	delivered []string // bodies, since the last comparison
	dead      []*referenceMessage
}

type referenceSettings struct {
	keyHeader   string // "" if the queue has no keys
	ordered     bool
	key, queue  referenceLimits
	keyLength   int // 0 means no limit
	rejectsFull bool
	rules       map[string]referenceRule
}

// referenceLimits holds a concurrency limit and a rate. 0 means no limit.
type referenceLimits struct{ concurrency, perSecond, burst int64 }

type referenceRule struct {
	weight int64 // 0 if the rule has none
	paused bool
	limits referenceLimits
}

type referenceMessage struct {
	body     string
	headers  map[string]string
	weight   int64
	priority uint8
	number   int

	tag        uint64 // 0 unless the message is unacked
	byConsumer bool
	dueMillis  int64 // 0 unless the message waits for a retry
	retry      int   // orders the poison candidates
	leased     bool
	candidate  bool // the message is a poison candidate, whose quarantine outlasts the test
	failures   int
}

func (m *referenceMessage) unacked() bool  { return m.tag != 0 || m.leased }
func (m *referenceMessage) retrying() bool { return m.dueMillis != 0 || m.candidate }
func (m *referenceMessage) ready() bool    { return !m.unacked() && !m.retrying() }

type referenceKey struct {
	weight, turn int64
	bucket       referenceBucket
}

// referenceBucket is the theoretical arrival time of the generic cell rate algorithm.
type referenceBucket struct{ nanos int64 }

func (l referenceLimits) stepNanos() int64 {
	if l.perSecond == 0 {
		return 0
	}
	return (1e9 + l.perSecond - 1) / l.perSecond
}

func (b *referenceBucket) allows(l referenceLimits, nowMillis int64) bool {
	return l.perSecond == 0 || nowMillis*1e6 >= b.nanos-(l.burst-1)*l.stepNanos()-50e6
}

func (b *referenceBucket) charge(l referenceLimits, nowMillis int64) {
	if l.perSecond != 0 {
		b.nanos = max(b.nanos, nowMillis*1e6) + l.stepNanos()
	}
}

// shorten keeps a bucket that was filled under a lower rate from outlasting the new limits.
func (b *referenceBucket) shorten(l referenceLimits, nowMillis int64) {
	if b.nanos = min(b.nanos, nowMillis*1e6+l.burst*l.stepNanos()+50e6); l.perSecond == 0 {
		b.nanos = 0
	}
}

func (r *referenceScheduler) keyOf(m *referenceMessage) string {
	return m.headers[r.settings.keyHeader]
}

// filter returns the messages that match, in order of arrival.
func (r *referenceScheduler) filter(match func(*referenceMessage) bool) (found []*referenceMessage) {
	for _, m := range r.messages {
		if match(m) {
			found = append(found, m)
		}
	}
	return found
}

func (r *referenceScheduler) ofKey(key string, match func(*referenceMessage) bool) []*referenceMessage {
	return r.filter(func(m *referenceMessage) bool { return r.keyOf(m) == key && match(m) })
}

func (r *referenceScheduler) unackedOf(key string) int64 {
	return int64(len(r.ofKey(key, (*referenceMessage).unacked)))
}

func (r *referenceScheduler) weightOf(key string) int64 {
	return cmp.Or(r.settings.rules[key].weight, r.keys[key].weight)
}

func (r *referenceScheduler) limitsOf(key string) referenceLimits {
	limits, rule := r.settings.key, r.settings.rules[key].limits
	limits.concurrency = cmp.Or(rule.concurrency, limits.concurrency)
	if rule.perSecond != 0 {
		limits.perSecond, limits.burst = rule.perSecond, rule.burst
	}
	return limits
}

// head returns the first ready message of a key, or nil.
func (r *referenceScheduler) head(key string) (head *referenceMessage) {
	for _, m := range r.ofKey(key, (*referenceMessage).ready) {
		if head == nil || !r.settings.ordered && m.priority > head.priority {
			head = m
		}
	}
	return head
}

// withinKeyLimits reports whether the limits of a key allow another delivery.
func (r *referenceScheduler) withinKeyLimits(key string) bool {
	limits := r.limitsOf(key)
	switch {
	case r.settings.rules[key].paused:
		return false
	case limits.concurrency != 0 && r.unackedOf(key) >= limits.concurrency:
		return false
	}
	return r.keys[key].bucket.allows(limits, r.nowMillis)
}

// withinQueueLimits reports whether the queue's own limits allow another delivery.
func (r *referenceScheduler) withinQueueLimits() bool {
	limits, unacked := r.settings.queue, int64(len(r.filter((*referenceMessage).unacked)))
	if r.paused || limits.concurrency != 0 && unacked >= limits.concurrency {
		return false
	}
	return r.bucket.allows(limits, r.nowMillis)
}

// inOrder reports whether the order of its key allows a message to be delivered. batch holds the
// messages that the same receive has already taken.
func (r *referenceScheduler) inOrder(m *referenceMessage, batch []*referenceMessage) bool {
	if !r.settings.ordered {
		return true
	}
	others := r.ofKey(r.keyOf(m), func(other *referenceMessage) bool {
		return other != m && !slices.Contains(batch, other) && (other.number < m.number || !other.ready())
	})
	return len(others) == 0 || others[0].number > m.number && others[0].leased
}

func (r *referenceScheduler) admits(m *referenceMessage, batch []*referenceMessage) bool {
	return r.withinQueueLimits() && r.withinKeyLimits(r.keyOf(m)) && r.inOrder(m, batch)
}

// next returns the ready message to deliver, or nil.
func (r *referenceScheduler) next() *referenceMessage {
	var heads []*referenceMessage
	for key := range r.keys {
		if head := r.head(key); head != nil && r.admits(head, nil) {
			heads = append(heads, head)
		}
	}
	if len(heads) == 0 {
		return nil
	}
	return slices.MinFunc(heads, func(a, b *referenceMessage) int {
		keyA, keyB := r.keyOf(a), r.keyOf(b)
		return cmp.Or(
			cmp.Compare(b.priority, a.priority),
			cmp.Compare(r.unackedOf(keyA)*r.weightOf(keyB), r.unackedOf(keyB)*r.weightOf(keyA)),
			cmp.Compare(r.keys[keyA].turn, r.keys[keyB].turn),
			cmp.Compare(a.number, b.number))
	})
}

func (r *referenceScheduler) moveToBack(key string) {
	r.keys[key].turn = r.clock + 65536/r.weightOf(key)
}

// deliver delivers a message to a channel.
func (r *referenceScheduler) deliver(m *referenceMessage) {
	r.charge(m)
	r.lastTag++
	m.tag = r.lastTag
}

// receive leases up to n messages.
func (r *referenceScheduler) receive(n int) {
	var batch []*referenceMessage
	for len(batch) < n {
		m := r.nextLease(batch)
		if m == nil {
			return
		}
		alone := m.candidate
		r.charge(m)
		m.leased, m.candidate = true, false
		if alone {
			return
		}
		batch = append(batch, m)
	}
}

// nextLease returns the message that a receive takes after those in batch, or nil.
func (r *referenceScheduler) nextLease(batch []*referenceMessage) *referenceMessage {
	next := r.next()
	if len(batch) == 0 {
		candidates := r.filter(func(m *referenceMessage) bool { return m.candidate && r.admits(m, nil) })
		slices.SortFunc(candidates, func(a, b *referenceMessage) int { return cmp.Compare(a.retry, b.retry) })
		if len(candidates) > 0 && (next == nil || next.priority <= candidates[0].priority) {
			return candidates[0]
		}
	} else if r.fifo {
		if head := r.head(r.keyOf(batch[len(batch)-1])); head != nil && r.admits(head, batch) {
			return head
		}
	}
	return next
}

// crash loses the consumer of a queue whose delivery limit is 0.
func (r *referenceScheduler) crash() {
	held := r.filter(func(m *referenceMessage) bool { return m.byConsumer })
	slices.SortFunc(held, func(a, b *referenceMessage) int { return cmp.Compare(a.tag, b.tag) })
	for i, m := range held {
		if i == 0 {
			m.failures++
		}
		if len(held) == 1 || i == 0 && m.failures > extraFailuresAllowed {
			r.deadLetter(m)
			continue
		}
		r.retries++
		m.tag, m.byConsumer, m.candidate, m.retry = 0, false, true, r.retries
	}
	r.prefetch = 0
}

// charge counts a delivery toward the turns and the rates.
func (r *referenceScheduler) charge(m *referenceMessage) {
	key := r.keyOf(m)
	r.clock = max(r.clock, r.keys[key].turn)
	r.moveToBack(key)
	r.keys[key].bucket.charge(r.limitsOf(key), r.nowMillis)
	r.bucket.charge(r.settings.queue, r.nowMillis)
	r.delivered = append(r.delivered, m.body)
}

// dispatch delivers as much as the consumer can receive.
func (r *referenceScheduler) dispatch() {
	for len(r.filter(func(m *referenceMessage) bool { return m.byConsumer })) < r.prefetch {
		m := r.next()
		if m == nil {
			return
		}
		r.deliver(m)
		m.byConsumer = true
	}
}

// publish reports whether the queue accepts the message.
func (r *referenceScheduler) publish(m *referenceMessage) bool {
	key, limit := r.keyOf(m), r.settings.keyLength
	overflows := func(extra int) bool {
		return limit != 0 && len(r.ofKey(key, (*referenceMessage).ready))+extra > limit
	}
	if r.settings.rejectsFull && overflows(1) {
		return false
	}
	r.messages = append(r.messages, m)
	r.assignKey(m)
	r.dispatch()
	if overflows(0) {
		r.deadLetter(r.head(key))
		r.dispatch()
	}
	return true
}

func (r *referenceScheduler) assignKey(m *referenceMessage) {
	key := r.keyOf(m)
	if r.keys[key] != nil {
		r.keys[key].weight = m.weight
		return
	}
	r.keys[key] = &referenceKey{weight: m.weight}
	r.moveToBack(key)
	r.keys[key].turn-- // ahead of the key that was served last
}

func (r *referenceScheduler) remove(m *referenceMessage) {
	r.messages = slices.DeleteFunc(r.messages, func(other *referenceMessage) bool { return other == m })
	r.forgetKeys()
}

func (r *referenceScheduler) deadLetter(m *referenceMessage) {
	r.dead = append(r.dead, m)
	r.remove(m)
}

// deadBodies returns the contents of the dead-letter queue in delivery order.
func (r *referenceScheduler) deadBodies() (bodies []string) {
	slices.SortStableFunc(r.dead, func(a, b *referenceMessage) int { return cmp.Compare(b.priority, a.priority) })
	for _, m := range r.dead {
		bodies = append(bodies, m.body)
	}
	return bodies
}

// forgetKeys forgets the keys that have no messages and a full bucket.
func (r *referenceScheduler) forgetKeys() {
	for key, k := range r.keys {
		if k.bucket.nanos <= r.nowMillis*1e6 && len(r.ofKey(key, func(*referenceMessage) bool { return true })) == 0 {
			delete(r.keys, key)
		}
	}
}

func (r *referenceScheduler) requeue(m *referenceMessage, pauseMillis int64) {
	m.tag, m.byConsumer = 0, false
	if pauseMillis > 0 {
		m.dueMillis = r.nowMillis + pauseMillis
	}
}

// advance moves the clock, and ends the retry delays that are over, one at a time. Messages that
// are due at the same time return in order of arrival.
func (r *referenceScheduler) advance(millis int64) {
	r.nowMillis += millis
	r.forgetKeys()
	due := r.filter(func(m *referenceMessage) bool { return m.dueMillis != 0 && m.dueMillis <= r.nowMillis })
	slices.SortFunc(due, func(a, b *referenceMessage) int {
		return cmp.Or(cmp.Compare(a.dueMillis, b.dueMillis), cmp.Compare(a.number, b.number))
	})
	for _, m := range due {
		m.dueMillis = 0
		r.dispatch()
	}
	r.dispatch()
}

// configure applies new settings to the messages that are already in the queue.
func (r *referenceScheduler) configure(settings referenceSettings) {
	old := r.settings
	r.settings = settings
	if old.keyHeader != settings.keyHeader || old.ordered != settings.ordered {
		r.keys, r.clock = map[string]*referenceKey{}, 0
		for _, m := range r.messages {
			r.assignKey(m)
		}
	}
	for key, k := range r.keys {
		k.bucket.shorten(r.limitsOf(key), r.nowMillis)
	}
	r.bucket.shorten(settings.queue, r.nowMillis)
	r.forgetKeys()
	r.dispatch()
}
