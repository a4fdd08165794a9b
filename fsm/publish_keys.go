package fsm

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// This file reads the headers with which a publisher keeps its job from being enqueued twice, in a
// queue that has no settings for that: an idempotency key (publish_idempotency.go), a unique key
// (queue_unique.go) and a debounce period (queue_debounce.go). They are removed before the message
// is stored, because frameworks copy a job's headers to its retries and its follow-up jobs, which
// would then be dropped.

// JobKeyBytesMax limits the length of an idempotency key or a unique key.
const JobKeyBytesMax = 255

// workJobKeys is the cost of reading the keys of a publish and looking them up.
const workJobKeys = 40

// DuplicateKind says why a message of a Send was confirmed without being enqueued.
type DuplicateKind uint8

// These are the kinds of duplicates.
const (
	NoDuplicate  DuplicateKind = iota
	RepeatedKey                // an earlier request had its idempotency key
	DuplicateJob               // its queue knows its unique key or its deduplication ID
	CanceledJob                // its batch has been canceled
)

// jobKeys holds the values of the headers. The slices alias the log entry.
type jobKeys struct {
	idempotency, unique []byte
	debounce            arguments.Debounce
}

// JobKeysEarly returns the reason why a message with one of these headers is refused at a feature
// level, or "" if it is allowed. Front ends must check this, because the state machine would ignore
// the header.
func JobKeysEarly(level uint32) string {
	if level >= feature.JobKeys {
		return ""
	}
	return feature.NotYet("a message with an idempotency key, a unique key or a debounce period", feature.JobKeys, level)
}

// JobKeysFault returns the reason why a publish with these properties would be refused for one of
// these headers in any queue, or "".
func JobKeysFault(found *content.Summary) string {
	_, fault := parseJobKeys(found)
	return fault
}

// planJobKeys reads the keys of a routed publish, and finds out whether it repeats a request.
func planJobKeys(s *State, v *vhost, routingKey []byte, plan *publishPlan, found *content.Summary) *refusal {
	if s.env.Level < feature.JobKeys {
		return nil
	}
	s.env.Work += workJobKeys + len(found.Headers)/propertyBytesPerWork
	keys, fault := parseJobKeys(found)
	if fault == "" && !s.diverged {
		fault = keys.routeFault(plan)
	}
	if fault != "" {
		return refuseJobHeader(s.env.Level, fault)
	}
	plan.keys = &keys
	if keys.idempotency != nil {
		plan.requestID = requestIDOf(v, plan.exchange, routingKey, keys.idempotency)
		plan.isRepeated = hasRequest(s, v, plan.requestID)
	}
	return nil
}

func parseJobKeys(found *content.Summary) (keys jobKeys, fault string) {
	var faults [4]string
	keys.idempotency, faults[0] = keyHeader(found.Headers, content.HeaderIdempotencyKey)
	keys.unique, faults[1] = keyHeader(found.Headers, content.HeaderUniqueKey)
	keys.debounce.QuietMillis, faults[2] = periodHeader(found.Headers, content.HeaderDebounceFor)
	keys.debounce.MaxMillis, faults[3] = periodHeader(found.Headers, content.HeaderDebounceMax)
	return keys, cmp.Or(cmp.Or(faults[:]...), keys.combinationFault(found))
}

// keyHeader returns nil if the header is missing or void. An empty key is refused, because it is
// probably an unset variable, and the publisher relies on the key.
func keyHeader(headers []byte, name string) (key []byte, fault string) {
	if value, _ := content.Find(headers, name); value.Decode() == nil {
		return nil, ""
	}
	key, fault = nameHeader(headers, name)
	if fault == "" && (len(key) == 0 || len(key) > JobKeyBytesMax) {
		return nil, invalidHeader(name, fmt.Sprintf("expected 1 to %d bytes", JobKeyBytesMax))
	}
	return key, fault
}

func periodHeader(headers []byte, name string) (millis int64, fault string) {
	value, given := dueHeader(headers, name)
	if !given {
		return 0, ""
	}
	millis, ok := content.Truncate(value)
	if !ok || millis < 1 || millis > arguments.ExpiryMillisMax {
		return 0, invalidHeader(name, "expected a number of milliseconds from 1 to ten years")
	}
	return millis, ""
}

func (k *jobKeys) combinationFault(found *content.Summary) string {
	const needs, excludes = "the header '%s' needs '%s'", "the header '%s' cannot be combined with '%s'"
	debounceID, fault := nameHeader(found.Headers, content.HeaderDebounceID)
	switch {
	case k.debounce.MaxMillis != 0 && !k.debounce.On():
		return fmt.Sprintf(needs, content.HeaderDebounceMax, content.HeaderDebounceFor)
	case k.debounce.On() && len(debounceID) == 0:
		return cmp.Or(fault, fmt.Sprintf(needs, content.HeaderDebounceFor, content.HeaderDebounceID))
	case k.unique != nil && len(debounceID) > 0:
		return fmt.Sprintf(excludes, content.HeaderUniqueKey, content.HeaderDebounceID)
	case k.queueHeader() != "" && found.Completion:
		return fmt.Sprintf(excludes, k.queueHeader(), content.HeaderAfterBatch)
	}
	return ""
}

// queueHeader returns the name of the header that only a queue can act on, or "" if there is none.
func (k *jobKeys) queueHeader() string {
	switch {
	case k.unique != nil:
		return content.HeaderUniqueKey
	case k.debounce.On():
		return content.HeaderDebounceFor
	}
	return ""
}

// routeFault refuses a header that would have no effect at the destinations of a message.
func (k *jobKeys) routeFault(plan *publishPlan) string {
	header := k.queueHeader()
	isQueue := func(q *queue) bool { return q.stream == nil }
	switch {
	case header == "":
	case len(plan.delay.exchanges) > 0:
		return fmt.Sprintf("a message with %s cannot wait in a delayed exchange; use %s instead of %s",
			header, content.HeaderRunIn, headerDelay)
	case len(plan.queues) > 0 && !slices.ContainsFunc(plan.queues, isQueue):
		q := plan.queues[0]
		return fmt.Sprintf("%s has no effect in %s, which is a stream", header, queueLabel(q.name, q.vhost))
	}
	return ""
}

// describeKeys passes the keys of a publish to its arrival.
func (plan *publishPlan) describeKeys() {
	plan.ownDebounce, plan.hasRequest = plan.keys.debounce, plan.keys.idempotency != nil
	plan.addsRequest = plan.hasRequest && plan.routed > 0
	if plan.keys.unique != nil {
		plan.unique = newUniqueKey(plan.keys.unique, plan.content.Properties)
	}
}

// checkRoomForKeys refuses a publish whose keys cannot be remembered. It counts the keys that the
// earlier messages of a command will add, and adds its own to them.
func checkRoomForKeys(s *State, a *arrival) *refusal {
	var keys keyCounts
	if a.earlier != nil {
		keys = a.earlier.keys
	}
	if a.unique != nil {
		keys.unique += len(a.queues)
	}
	if a.addsRequest {
		keys.requests++
	}
	if a.earlier != nil {
		a.earlier.keys = keys
	}
	if s.diverged {
		return nil
	}
	return cmp.Or(checkRoomForRequests(s, a.vhost, keys.requests), checkRoomForUniqueKeys(s, a.vhost, keys.unique))
}

// keyCounts counts the keys of messages that have been admitted and are not enqueued yet.
type keyCounts struct{ requests, unique int }

// hasKeys reports whether an arrival has a key that the virtual host must remember.
func (a *arrival) hasKeys() bool { return a.unique != nil || a.addsRequest }
