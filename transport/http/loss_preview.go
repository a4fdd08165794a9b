package http

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/phrase"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/stream"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// This file says which messages a change of settings puts at risk. It serves the dry runs of
// overrides, policies, defaults and imports alike.

// queuesWarnedMax limits the queues that the warning about a policy or the defaults names.
const queuesWarnedMax = 5

// queueChange is a change of the effective arguments of one queue.
type queueChange struct {
	fsm.Backlog
	vhost         string
	current, next arguments.Queue
}

func newQueueChange(vhost string, current, next *fsm.SettingsTrial, i int) queueChange {
	return queueChange{Backlog: current.Backlog(i), vhost: vhost, current: current.Arguments(i), next: next.Arguments(i)}
}

// previewOverrides answers the dry run of a change of overrides.
func (r *request) previewOverrides(q *fsm.QueueDetail) (response, error) {
	changes, err := r.overrideChanges(r.fields)
	if err != nil {
		return response{}, err
	}
	change := queueChange{vhost: q.VHost}
	var fault string
	r.view(func(s *fsm.State) {
		change.Backlog = s.Backlog(queueNameOf(q))
		change.current, _ = s.PreviewOverrides(queueNameOf(q), nil)
		change.next, fault = s.PreviewOverrides(queueNameOf(q), changes)
	})
	if fault != "" {
		return response{}, badRequest(fmt.Sprintf("cannot change queue '%s': %s", q.Name, fault))
	}
	warning := r.lossWarning(&change, func(name string) bool { return r.hasExchange(q.VHost, name) })
	return ok(objectOf(schema.OverridesPreview{DryRun: true, Warning: warning}))
}

// previewSettings answers the dry run of a change of a policy or of the defaults.
func (r *request) previewSettings(c command.Command) (response, error) {
	vhost := r.vhost()
	records, err := r.jobRecordLoss(vhost, []command.Command{c})
	if err != nil {
		return response{}, err
	}
	leave, err := r.enterPool(reportPool)
	if err != nil {
		return response{}, err
	}
	defer leave()
	current := r.settingsTrial(vhost)
	next := current.Clone()
	if fault := next.Apply(c); fault != "" {
		return response{}, badRequest(fault)
	}
	losses := r.lossesBetween(vhost, current, next, func(name string) bool { return r.hasExchange(vhost, name) })
	return ok(objectOf(schema.SettingsPreview{DryRun: true, Warning: summaryOf(losses), JobRecords: jobRecordLossOf(records)}))
}

func (r *request) settingsTrial(vhost string) (t *fsm.SettingsTrial) {
	r.view(func(s *fsm.State) { t = s.SettingsTrial(vhost) })
	return t
}

func (r *request) hasExchange(vhost, name string) (exists bool) {
	r.view(func(s *fsm.State) { _, exists = s.Exchange(vhost, name) })
	return exists
}

// queueLoss is the warning for one queue.
type queueLoss struct {
	queue, warning string
	ready          int
}

// lossesBetween returns the warnings for all queues of a trial, those of the longest queues first.
// A warning that names no queue is listed only once.
func (r *request) lossesBetween(vhost string, current, next *fsm.SettingsTrial, hasExchange func(name string) bool) []queueLoss {
	var losses []queueLoss
	for i := range next.Changed(current) {
		change := newQueueChange(vhost, current, next, i)
		if warning := r.lossWarning(&change, hasExchange); warning != "" {
			losses = append(losses, queueLoss{queue: change.Queue, warning: warning, ready: change.Ready})
		}
	}
	slices.SortFunc(losses, func(a, b queueLoss) int {
		return cmp.Or(cmp.Compare(b.ready, a.ready), strings.Compare(a.queue, b.queue))
	})
	listed := map[string]bool{}
	return slices.DeleteFunc(losses, func(loss queueLoss) bool {
		isRepeated := listed[loss.warning]
		listed[loss.warning] = true
		return isRepeated
	})
}

func summaryOf(losses []queueLoss) string {
	var sentences []string
	for _, loss := range losses[:min(len(losses), queuesWarnedMax)] {
		sentences = append(sentences, loss.warning)
	}
	if unlisted := len(losses) - len(sentences); unlisted > 0 {
		sentences = append(sentences, fmt.Sprintf("Messages are also at risk in %s.", phrase.Count(unlisted, "other queue")))
	}
	return strings.Join(sentences, " ")
}

// lossWarning describes the messages that a change puts at risk, or returns "". A new TTL or
// key-max-length leaves the waiting messages as they are.
func (r *request) lossWarning(c *queueChange, hasExchange func(name string) bool) string {
	exchange := c.next.DeadExchange
	lacksExchange := exchange != "" && !hasExchange(exchange)
	warnings := []string{r.immediateLoss(c, !lacksExchange)}
	if !c.next.Stream.On {
		warnings = append(warnings, scheduledWarning(c), deadLetterRemovalWarning(c),
			expiryWarning(&c.Backlog, c.current.Expires, c.next.Expires), backOffWarning(c), debounceWarning(c, r.levelNow()))
	}
	if lacksExchange && exchange != c.current.DeadExchange {
		warnings = append(warnings, "The exchange "+exchange+" does not exist, so dead letters can be lost until it is declared.")
	}
	return strings.Join(slices.DeleteFunc(warnings, func(w string) bool { return w == "" }), " ")
}

// immediateLoss describes the messages that a queue or a stream would remove at once, or returns
// "". canDeadLetter is false if the queue's dead-letter exchange does not exist.
func (r *request) immediateLoss(c *queueChange, canDeadLetter bool) string {
	if !c.next.Stream.On {
		return lengthWarning(&c.Backlog, &c.next, canDeadLetter)
	}
	var q fsm.QueueView
	r.view(func(s *fsm.State) { q, _ = s.Queue(c.vhost, c.Queue) })
	if q.Stream == nil { // It has just been deleted.
		return ""
	}
	return retentionWarning(c.Queue, q.Stream, c.next.Stream.Retention, time.Now().UnixMilli())
}

// lengthWarning says how many messages a queue would lose with new arguments, or returns "".
func lengthWarning(q *fsm.Backlog, next *arguments.Queue, canDeadLetter bool) string {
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
	caution := ""
	if next.DeadLetter && canDeadLetter {
		verb, caution = "dead-letter", " "+deadLetterCaution
	}
	return fmt.Sprintf("This will %s %s of the %s of queue %s%s.%s",
		verb, count, phrase.Count(q.Ready, "ready message"), q.Queue, reason, caution)
}

const deadLetterCaution = "They can be lost unless they are routed to a queue that has room for them."

// scheduledWarning says that jobs that are not yet due can exceed a new limit, or returns "".
func scheduledWarning(c *queueChange) string {
	limitOf := func(a *arguments.Queue) int64 {
		return limitIf(a.Overflow == arguments.DropHead && a.MaxLength >= 0, a.MaxLength)
	}
	limit := limitOf(&c.next)
	if c.Delayed == 0 || limit >= limitOf(&c.current) || int64(c.Ready+c.Delayed) <= limit {
		return ""
	}
	return fmt.Sprintf("Queue %s has %s waiting for a due time or a retry. When they become ready, it will remove what exceeds the limit of %d.",
		c.Queue, phrase.Count(c.Delayed, "message"), limit)
}

// deadLetterRemovalWarning says that waiting messages would be dropped instead of dead-lettered
// when they expire, as in a delay queue, or returns "".
func deadLetterRemovalWarning(c *queueChange) string {
	waiting := c.Ready + c.Delayed
	if !c.current.DeadLetter || c.next.DeadLetter || c.current.MessageTTL < 0 || waiting == 0 {
		return ""
	}
	return fmt.Sprintf("Queue %s will have no dead-letter exchange, so its %s will be dropped on expiry.",
		c.Queue, phrase.Count(waiting, "message"))
}

// expiryWarning says that a queue with messages would be deleted sooner than before, or returns "".
func expiryWarning(q *fsm.Backlog, currentMillis, nextMillis int64) string {
	isSooner := nextMillis >= 0 && (currentMillis < 0 || nextMillis < currentMillis)
	if !isSooner || q.Consumers > 0 || q.Ready+q.Delayed == 0 {
		return ""
	}
	return fmt.Sprintf("Queue %s has no consumers. If it stays unused for %s, it will be deleted with its %s.",
		q.Queue, phrase.Duration(time.Duration(nextMillis)*time.Millisecond), phrase.Count(q.Ready+q.Delayed, "message"))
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
