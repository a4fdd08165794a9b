package http

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/phrase"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/stream"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// previewOverrides answers the dry run of a change of overrides. It says which messages the change
// puts at risk. A new TTL or key-max-length leaves the waiting messages as they are.
func (r *request) previewOverrides(q *fsm.QueueDetail) (response, error) {
	changes, err := r.overrideChanges(r.fields)
	if err != nil {
		return response{}, err
	}
	var current, next arguments.Queue
	var fault string
	var hasDeadExchange bool
	r.view(func(s *fsm.State) {
		current, _ = s.PreviewOverrides(queueNameOf(q), nil)
		next, fault = s.PreviewOverrides(queueNameOf(q), changes)
		_, hasDeadExchange = s.Exchange(q.VHost, next.DeadExchange)
	})
	if fault != "" {
		return response{}, badRequest(fmt.Sprintf("cannot change queue '%s': %s", q.Name, fault))
	}
	return ok(objectOf(schema.OverridesPreview{DryRun: true, Warning: lossWarning(q, &current, &next, hasDeadExchange)}))
}

// lossWarning describes the messages that could be lost if a queue's effective arguments change
// from current to next, or returns "". hasDeadExchange is true if the dead-letter exchange of next
// exists.
func lossWarning(q *fsm.QueueDetail, current, next *arguments.Queue, hasDeadExchange bool) string {
	if q.Stream != nil {
		return retentionWarning(q.Name, q.Stream, next.Stream.Retention, time.Now().UnixMilli())
	}
	warnings := []string{lengthWarning(q, next), expiryWarning(q, current.Expires, next.Expires)}
	if next.DeadExchange != current.DeadExchange && next.DeadExchange != "" && !hasDeadExchange {
		warnings = append(warnings, "The exchange "+next.DeadExchange+" does not exist, so dead letters can be lost until it is declared.")
	}
	return strings.Join(slices.DeleteFunc(warnings, func(w string) bool { return w == "" }), " ")
}

// lengthWarning says how many messages a queue would lose with new arguments, or returns "".
func lengthWarning(q *fsm.QueueDetail, next *arguments.Queue) string {
	ready := int64(q.Ready)
	if next.Overflow != arguments.DropHead || !next.Exceeds(ready, q.Bytes) {
		return ""
	}
	var excess int64
	if next.MaxLength >= 0 {
		excess = ready - next.MaxLength
	}
	verb, count, reason := "drop", fmt.Sprint(excess), ""
	if next.MaxLengthBytes >= 0 && q.Bytes > next.MaxLengthBytes {
		count = fmt.Sprint("at least ", max(excess, 1))
		reason = fmt.Sprintf(", until they take %s instead of %s", phrase.Size(next.MaxLengthBytes), phrase.Size(q.Bytes))
	}
	if next.DeadLetter {
		verb = "dead-letter"
	}
	return fmt.Sprintf("This will %s %s of the %s of queue %s%s.",
		verb, count, phrase.Count(q.Ready, "ready message"), q.Name, reason)
}

// expiryWarning says that a queue with messages would be deleted sooner than before, or returns "".
func expiryWarning(q *fsm.QueueDetail, currentMillis, nextMillis int64) string {
	isSooner := nextMillis >= 0 && (currentMillis < 0 || nextMillis < currentMillis)
	if !isSooner || q.Consumers > 0 || q.Ready+q.Delayed == 0 {
		return ""
	}
	return fmt.Sprintf("Queue %s has no consumers. If it stays unused for %s, it will be deleted with its %s.",
		q.Name, phrase.Duration(time.Duration(nextMillis)*time.Millisecond), phrase.Count(q.Ready+q.Delayed, "message"))
}

// retentionWarning says what a lower retention would remove from a stream, or returns "".
func retentionWarning(name string, v *fsm.StreamView, next stream.Retention, nowMillis int64) string {
	isLower := func(limit, current int64) bool { return limit > 0 && (current == 0 || limit < current) }
	var tooOld, tooLarge bool
	for _, p := range broker.Partitions(v) {
		dueMillis, expires := next.Due(&p)
		tooOld = tooOld || expires && dueMillis <= nowMillis
		tooLarge = tooLarge || p.Bytes > next.Bytes
	}
	var limits string
	if tooOld && isLower(next.AgeMillis, v.Retention.AgeMillis) {
		limits = "older than " + spellSeconds(int(next.AgeMillis/1000))
	}
	if tooLarge && isLower(next.Bytes, v.Retention.Bytes) {
		if limits != "" {
			limits += " or "
		}
		limits += "beyond " + phrase.Size(next.Bytes) + " in a partition"
	}
	if limits == "" {
		return ""
	}
	return fmt.Sprintf("This will remove the oldest messages of stream %s, which holds %s: those that are %s.",
		name, phrase.Size(v.Bytes), limits)
}
