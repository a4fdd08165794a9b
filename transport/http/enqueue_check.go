package http

import (
	"cmp"
	"fmt"
	nethttp "net/http"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// This file refuses a job that cannot reach its queue, or that has an option without an effect
// there. The checks read the job's headers, so they also cover those in the field "headers".

// enqueueSettings is what the checks of a request need from the state.
type enqueueSettings struct {
	who          broker.Principal
	level        uint32
	locked       bool
	plainHeaders bool
	queues       map[string]fsm.SendTarget
}

func (r *request) readEnqueueSettings(jobs []newJob) *enqueueSettings {
	vhost := r.vhost()
	settings := &enqueueSettings{who: r.principal(vhost), queues: map[string]fsm.SendTarget{}}
	r.view(func(s *fsm.State) {
		settings.level, settings.locked, settings.plainHeaders = s.FeatureLevel(), s.IsLocked(vhost), s.HasPlainHeaders(vhost)
		for i := range jobs {
			name := jobs[i].queue
			if _, known := settings.queues[name]; !known {
				settings.queues[name] = s.SendTarget(settings.who, name)
			}
		}
	})
	return settings
}

// check returns the reason why a job must not be sent, or nil.
func (s *enqueueSettings) check(j *newJob) error {
	q := s.queues[j.queue]
	if err := s.checkQueue(j.queue, &q); err != nil {
		return err
	}
	if fault := cmp.Or(j.unusedHeaderFault(), j.queueOptionFault(&q)); fault != "" {
		return badRequest(fault)
	}
	if s.plainHeaders {
		return j.checkNoJobOptions(s.who.VHost)
	}
	if reason := j.earlyReason(s.level); reason != "" {
		return &broker.Refusal{Code: fsm.NotYet, Text: reason}
	}
	if fault := cmp.Or(j.debounceFault(&q), j.batchFault(&q), j.expiryFault(&q)); fault != "" {
		return badRequest(fault)
	}
	return nil
}

func (s *enqueueSettings) checkQueue(name string, q *fsm.SendTarget) error {
	if q.Reachable && !s.locked {
		return nil
	}
	label := fmt.Sprintf("queue '%s' in vhost '%s'", name, s.who.VHost)
	switch {
	case !q.Permitted:
		const format = "user '%s' may not publish to %s; that needs the write permission on the queue or on amq.default"
		return forbidden(fmt.Sprintf(format, s.who.User, label))
	case s.locked:
		return lockedError(fsm.LockedText(s.who.VHost))
	case !q.Exists:
		return noSuchQueue("no " + label)
	case q.Stream:
		return badRequest(label + " is a stream, which holds events and not jobs")
	}
	reason := feature.NotYet("a job for "+label+", which is not durable,", feature.SendsToAnyQueue, s.level)
	return &broker.Refusal{Code: fsm.NotYet, Text: reason}
}

const codeQueueNotFound = "queue_not_found"

func noSuchQueue(reason string) *apiError {
	return &apiError{status: nethttp.StatusNotFound, code: codeQueueNotFound, reason: reason}
}

// unusedHeaderFault refuses the headers that act only in an AMQP publish, and those with which a
// job would pose as a message from SQS.
func (j *newJob) unusedHeaderFault() string {
	const unused = content.ClassRouting | content.ClassSequence | content.ClassExchangeDelay
	for _, h := range j.properties.Headers {
		if unused.Has(h.Name) || strings.HasPrefix(h.Name, "x-sqs-") {
			return fmt.Sprintf("the header %s cannot be used on this route", h.Name)
		}
	}
	return ""
}

// queueOptionFault checks the options that a queue's settings must allow.
func (j *newJob) queueOptionFault(q *fsm.SendTarget) string {
	usesKeys := j.key != "" || j.fields["key_weight"] != nil
	switch {
	case j.properties.Priority > q.PriorityMax:
		return fmt.Sprintf(`"priority" is %d, but the max-priority of queue '%s' is %d`, j.properties.Priority, j.queue, q.PriorityMax)
	case usesKeys && q.KeyFrom.Kind != arguments.KeyHeader:
		return fmt.Sprintf(`"key" and "key_weight" need a queue with the setting key-from=header:NAME, which queue '%s' lacks`, j.queue)
	case j.has(content.HeaderDeduplication) && !q.Deduplicates:
		return fmt.Sprintf(`"deduplication_id" has no effect, because queue '%s' does not deduplicate; `+
			`"unique_key" and "idempotency_key" work in every queue`, j.queue)
	}
	return ""
}

// checkNoJobOptions refuses the options that need the job headers.
func (j *newJob) checkNoJobOptions(vhost string) error {
	for _, o := range jobOptions {
		if o.isJobHeader && j.fields[o.field] != nil {
			return badRequest(fmt.Sprintf("%q has no effect, because vhost '%s' has turned the job headers off", o.field, vhost))
		}
	}
	return nil
}

// earlyReason returns the reason why the feature level does not allow one of the options, or "".
func (j *newJob) earlyReason(level uint32) (reason string) {
	for _, h := range j.properties.Headers {
		switch h.Name {
		case content.HeaderRunIn, content.HeaderRunAt:
			reason = cmp.Or(reason, fsm.DueTimeEarly(level))
		case content.HeaderBatch, content.HeaderAfterBatch:
			reason = cmp.Or(reason, fsm.BatchEarly(level))
		case content.HeaderIdempotencyKey, content.HeaderUniqueKey, content.HeaderDebounceFor:
			reason = cmp.Or(reason, fsm.JobKeysEarly(level))
		}
	}
	return reason
}

func (j *newJob) debounceFault(q *fsm.SendTarget) string {
	hasID, hasPeriod := j.has(content.HeaderDebounceID), j.has(content.HeaderDebounceFor)
	switch {
	case j.has(content.HeaderDebounceMax) && !hasPeriod:
		return `"debounce_max" needs "debounce_for"`
	case hasPeriod && !hasID:
		return `"debounce_for" needs "debounce_id"`
	case !hasID:
		return ""
	case !hasPeriod && q.DebounceMillis == 0:
		return fmt.Sprintf(`"debounce_id" needs "debounce_for", because queue '%s' has no policy debounce`, j.queue)
	case j.has(content.HeaderUniqueKey):
		return `"debounce_id" cannot be combined with "unique_key"`
	case j.has(content.HeaderAfterBatch):
		return `"debounce_id" cannot be combined with "after_batch"`
	}
	return ""
}

func (j *newJob) batchFault(q *fsm.SendTarget) string {
	completes := j.has(content.HeaderAfterBatch)
	switch {
	case !completes && (j.has(content.HeaderBatchTimeout) || j.header(content.HeaderBatchAwaitReplay) == true):
		return `"batch_timeout" and "batch_await_replay" need "after_batch"`
	case completes && q.Ordered:
		return fmt.Sprintf(`a job with "after_batch" would hold up the later jobs of queue '%s', which is ordered`, j.queue)
	}
	return ""
}

// expiryFault refuses a job that could never run. Its expiry counts from the enqueue.
func (j *newJob) expiryFault(q *fsm.SendTarget) string {
	if j.expiryMillis == 0 {
		return ""
	}
	runInMillis, _ := content.Truncate(j.header(content.HeaderRunIn))
	runAtMillis, _ := content.InstantMillis(j.header(content.HeaderRunAt))
	quietMillis, _ := content.Truncate(j.header(content.HeaderDebounceFor))
	if j.has(content.HeaderDebounceID) {
		quietMillis = cmp.Or(quietMillis, q.DebounceMillis)
	}
	if j.expiryMillis <= max(runInMillis, runAtMillis-time.Now().UnixMilli(), quietMillis) {
		return `the job would expire before it is due, because "expiry" counts from now`
	}
	return ""
}

// headerFault returns the reason why the state machine would refuse the values of the job headers.
// Without this check, one invalid job would leave an array stored in part.
func headerFault(properties []byte, level uint32) string {
	found, _ := content.Scan(properties) // They were validated.
	if found.Headers == nil {
		return ""
	}
	dueFault := fsm.DueTimeFault(found.Headers, time.Now().UnixMilli(), level)
	return cmp.Or(dueFault, fsm.BatchFault(found.Headers), fsm.JobKeysFault(&found))
}
