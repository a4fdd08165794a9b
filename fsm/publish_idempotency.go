package fsm

import (
	"encoding/binary"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/job"
	"github.com/triagemq/triagemq/fsm/store"
)

// A publish that repeats the idempotency key of an earlier one is confirmed and dropped. A virtual
// host keeps the keys in one idWindow, which it opens for its first key. A key belongs to the
// address of its publish, so a user cannot suppress the jobs of a queue that they may not write to.
//
// Unlike the window of a deduplicating queue, this one forgets its oldest keys when it is crowded.
// An application that sends a key with every job would otherwise be refused for most of a day.
//
// A canceled job gives up its key, so that it can be enqueued again. The key is not stored in the
// message, so the entry stores the key's hash in two notes. Moves and dead letters copy them.

const (
	// idempotencyMillis is how long a key is kept if the window has room.
	idempotencyMillis = 24 * 3600_000
	// idempotencyMillisMin is how long a key is kept in any case. It covers the retries of a
	// request during a failover.
	idempotencyMillisMin = 60_000
)

func requestWindowSettings() arguments.Deduplication {
	return arguments.Deduplication{On: true, SpanMillis: idempotencyMillis, KeepsReceipts: true}
}

// requestIDOf combines a key with its address. x is nil for the default exchange. The address has a
// serial instead of a name, so that a queue that is deleted and declared again starts without keys.
func requestIDOf(v *vhost, x *exchange, routingKey, key []byte) dedupID {
	var serial uint64
	if x != nil {
		serial = x.serial
	} else if q := v.queues[string(routingKey)]; q != nil {
		serial = q.serial
	}
	address := binary.BigEndian.AppendUint64(make([]byte, 0, 64), serial)
	return hashID(key).inGroup(append(address, routingKey...))
}

// hasRequest reports whether a publish repeats an earlier one. In an offline recovery, none does,
// because the cluster may have refused the earlier one.
func hasRequest(s *State, v *vhost, id dedupID) bool {
	return v.requests != nil && !s.diverged && v.requests.has(id, s.env.NowMillis)
}

// checkRoomForRequests checks that n more keys fit, if necessary in place of the oldest ones.
func checkRoomForRequests(s *State, v *vhost, n int) *refusal {
	missing := n - roomForRequests(s, v, n)
	if missing == 0 || canForgetRequests(s, v, missing) {
		return nil
	}
	if r := v.checkRoomForIDs(n); r != nil {
		return r
	}
	return refuse(ResourceError, "too many idempotency keys: vhost '%s' has accepted %d within a minute",
		v.name, s.limits.requests)
}

// roomForRequests returns how many more keys fit, but at most n.
func roomForRequests(s *State, v *vhost, n int) int {
	room := min(n, s.limits.requests)
	if v.requests != nil {
		room = min(n, max(s.limits.requests-len(v.requests.order), 0))
	}
	return v.meter.Room(kernel.DeduplicationIDs, room*dedupIDBytes) / dedupIDBytes
}

// canForgetRequests reports whether the oldest n keys are old enough to be forgotten.
func canForgetRequests(s *State, v *vhost, n int) bool {
	if v.requests == nil || n > len(v.requests.order) {
		return false
	}
	addedMillis := v.requests.order[n-1].untilMillis - idempotencyMillis
	return kernel.AddMillis(addedMillis, idempotencyMillisMin) <= s.env.ExpiryMillis()
}

// rememberRequest adds the key of a publish that has been enqueued. The copies of an SNS message
// share one key.
func rememberRequest(s *State, v *vhost, id dedupID, receipt Receipt) {
	if v.requests == nil {
		v.requests = s.openWindow(v, v.serial, requestWindowSettings())
	}
	if !v.requests.has(id, s.env.NowMillis) {
		appendRequest(s, v, id, 0, receipt)
	}
}

// appendRequest adds an element to the window, in place of the oldest one if there is no room.
//
// A cancellation cannot be refused, so it may push the window over its limit. Each later call then
// removes two old elements, until the window is within the limit.
func appendRequest(s *State, v *vhost, id dedupID, owner idOwner, receipt Receipt) {
	w := v.requests
	for range 2 {
		if roomForRequests(s, v, 1) == 0 && canForgetRequests(s, v, 1) {
			w.removeOldest()
		}
	}
	w.add(expiringID{id: id, untilMillis: w.nextExpiry(&s.env, owner), owner: owner}, receipt)
	s.env.ArmExpiry(w, w.order[0].untilMillis)
	s.env.MarkDirty(w)
}

// noteRequest stores the hash of an arrival's idempotency key in its new entry. A copy inherits the
// hash from its source entry.
func noteRequest(s *State, gen *generation, e store.Entry, a *arrival) {
	if a.request != (dedupID{}) {
		setNotedRequest(gen, e, a.request)
	} else if a.sourceEntry != 0 {
		setNotedRequest(gen, e, notedRequest(s, a.sourceEntry))
	}
}

// freeRequest frees the idempotency key of a job that is being canceled, unless a later publish has
// used that key again.
func freeRequest(s *State, v *vhost, e store.Entry) {
	id := notedRequest(s, e)
	if v == nil || !hasRequest(s, v, id) {
		return
	}
	published := s.receiptOf(v.requests, id, Receipt{}).Sequence
	if s.store.Info(e).ID.Less(published) {
		return
	}
	appendRequest(s, v, id, idFreed, Receipt{})
}

// notedRequest returns the ID of a job's idempotency key, or the zero value if it has none.
func notedRequest(s *State, e store.Entry) (id dedupID) {
	binary.BigEndian.PutUint64(id[:8], uint64(s.store.Note(e, store.RequestHigh)))
	binary.BigEndian.PutUint64(id[8:], uint64(s.store.Note(e, store.RequestLow)))
	return id
}

func setNotedRequest(gen *generation, e store.Entry, id dedupID) {
	gen.messages.SetNote(e, store.RequestHigh, int64(binary.BigEndian.Uint64(id[:8])))
	gen.messages.SetNote(e, store.RequestLow, int64(binary.BigEndian.Uint64(id[8:])))
}

// dropRepeated counts and records a publish that repeats a request.
func dropRepeated(s *State, plan *publishPlan) {
	s.removals[dropDuplicate]++
	recordDuplicate(s, plan.queues, duplicate{content: &plan.content, reason: job.ReasonIdempotencyKey, key: plan.keys.idempotency})
}

// placeholderForRequests gives a virtual host an empty window during a restore. It returns nil if
// no virtual host has the serial.
func placeholderForRequests(s *State, serial uint64) *idWindow {
	v := vhostWithSerial(s, serial)
	if v == nil {
		return nil
	}
	v.requests = placeholderWindow(v, serial, requestWindowSettings())
	return v.requests
}

// vhostWithSerial returns a virtual host, or nil. It is slow, and only for restores and checks.
func vhostWithSerial(s *State, serial uint64) *vhost {
	//fsm:unordered serials are unique
	for _, v := range s.vhosts {
		if v.serial == serial {
			return v
		}
	}
	return nil
}
