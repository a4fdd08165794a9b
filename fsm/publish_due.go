package fsm

import (
	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
)

// From feature level 6 on, a message can wait in its queue until it is due. The due time comes from
// x-run-in, x-run-at, the header named by the queue's due-from policy, or an SQS delay. If there
// are several, the latest applies. All of them use the same mechanism as an SQS delay.
//
// A publish replaces x-run-in with x-run-at. A stored message therefore has only absolute times,
// and a copy of its headers never starts the wait again.

// dueTime is what a message's own headers say about when it may run.
type dueTime struct {
	millis   int64 // Unix time; 0 if the headers name none
	relative bool  // the message has x-run-in
}

// DueTimeEarly returns the reason why a message with x-run-in or x-run-at is refused at a feature
// level, or "" if it is allowed. Front ends must check this, because below level 6 the state
// machine would deliver the message at once.
func DueTimeEarly(level uint32) string {
	if level >= feature.Level6 {
		return ""
	}
	return feature.NotYet("a message with "+content.HeaderRunIn+" or "+content.HeaderRunAt, feature.Level6, level)
}

// DueTimeFault returns the reason why a publish with these encoded headers would be refused for
// its x-run-in or x-run-at, or "".
func DueTimeFault(headers []byte, nowMillis int64, level uint32) string {
	_, fault := parseDueTime(headers, nowMillis, level)
	return fault
}

// readDueTime reads x-run-in and x-run-at, if the message has them.
func (p *validatedPublish) readDueTime(env *kernel.Env, found *content.Summary) string {
	if !found.Due {
		return ""
	}
	return p.readDueHeaders(env, found) // a separate function, so that the check is inlined
}

func (p *validatedPublish) readDueHeaders(env *kernel.Env, found *content.Summary) (fault string) {
	if env.Level >= feature.Level6 {
		env.Work += len(found.Headers) / propertyBytesPerWork
		p.due, fault = parseDueTime(found.Headers, env.NowMillis, env.Level)
	}
	return fault
}

func parseDueTime(headers []byte, nowMillis int64, level uint32) (due dueTime, fault string) {
	const tooLate = "a message can wait for at most ten years"
	invalid := func(name, reason string) (dueTime, string) { return dueTime{}, invalidHeader(name, reason) }
	if v, given := dueHeader(headers, content.HeaderRunAt); given {
		due.millis, fault = instantMillis(v, level)
		switch {
		case fault != "":
			return invalid(content.HeaderRunAt, fault)
		case due.millis > kernel.AddMillis(nowMillis, arguments.ExpiryMillisMax):
			return invalid(content.HeaderRunAt, tooLate)
		}
	}
	if v, given := dueHeader(headers, content.HeaderRunIn); given {
		millis, ok := content.Truncate(v)
		switch {
		case !ok:
			return invalid(content.HeaderRunIn, "expected a number of milliseconds")
		case millis > arguments.ExpiryMillisMax:
			return invalid(content.HeaderRunIn, tooLate)
		}
		due.millis = max(due.millis, kernel.AddMillis(nowMillis, max(millis, 0)))
		due.relative = true
	}
	return due, ""
}

// dueHeader returns the value of a header. Clients send an unset variable as void or as an empty
// string, so those count as missing.
func dueHeader(headers []byte, name string) (v any, given bool) {
	found, _ := content.Find(headers, name)
	v = found.Decode()
	return v, v != nil && v != ""
}

// dueMillisIn returns the time in a header, or 0 if the header is missing or invalid. It is used
// where an invalid value cannot be reported to the publisher.
func dueMillisIn(headers []byte, name string, level uint32) int64 {
	v, _ := dueHeader(headers, name)
	millis, _ := instantMillis(v, level)
	return millis
}

func instantMillis(v any, level uint32) (millis int64, fault string) {
	millis, fault = content.InstantMillis(v)
	if fault != "" && level >= feature.LenientTimes {
		return content.InstantMillis(content.InRFC3339(v))
	}
	return millis, fault
}

// makeAbsolute returns a message's properties with x-run-at in place of x-run-in.
func (due dueTime) makeAbsolute(properties []byte) []byte {
	if !due.relative {
		return properties
	}
	return withRunAt(properties, due.millis) // a separate function, so that the check is inlined
}

func withRunAt(properties []byte, millis int64) []byte {
	p, _ := content.DecodeProperties(properties) // They were validated.
	p.Headers = p.Headers.Without(content.HeaderRunIn).Without(content.HeaderRunAt)
	p.Headers = append(p.Headers, content.Field{Name: content.HeaderRunAt, Value: millis})
	return p.Append(nil)
}

// arrivalDue is the due time of an arrival. The zero value ignores the message's headers.
type arrivalDue struct {
	applies    bool
	ownMillis  int64 // from x-run-in and x-run-at
	isRelative bool  // the publisher sent x-run-in

	// These fields cache the name and the time of the last due-from header that was read, because
	// a message's queues usually share one policy.
	header       string
	headerMillis int64
}

// keepDueTime makes a stored message wait until the time in its headers. A dead letter does not
// wait, because it has already left the queue in which it was to run.
func (a *arrival) keepDueTime(env *kernel.Env, found *content.Summary) {
	a.dueTimes.applies = env.Level >= feature.Level6 && a.flags&fromDeadLetter == 0
	if a.dueTimes.applies && found.Due && !a.vhost.hasPlainHeaders(env.Level) {
		a.dueTimes.ownMillis = dueMillisIn(found.Headers, content.HeaderRunAt, env.Level)
	}
}

// waitMillis returns how long the message is invisible after it enters a queue.
func (a *arrival) waitMillis(env *kernel.Env, q *queue) int64 {
	due := &a.dueTimes
	dueMillis := due.ownMillis
	if header := q.args.DueHeader; header != "" && due.applies {
		if header != due.header {
			env.Work += len(a.content.Properties) / propertyBytesPerWork
			due.header, due.headerMillis = header, dueMillisIn(headersOf(a.content.Properties), header, env.Level)
		}
		dueMillis = max(dueMillis, due.headerMillis)
	}
	if dueMillis <= env.NowMillis {
		return a.delayMillis(q)
	}
	untilDueMillis := min(dueMillis-env.NowMillis, arguments.ExpiryMillisMax)
	return max(untilDueMillis, a.delayMillis(q))
}
