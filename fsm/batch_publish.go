package fsm

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/batch"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
)

// This file reads the batch headers of a client's publish. Schedules, feeds and traces create
// neither members nor completion jobs.

// BatchNameBytesMax limits the name of a batch.
const BatchNameBytesMax = 255

// These are the default and the highest value of x-batch-timeout.
const (
	BatchTimeoutMillisDefault = 7 * 24 * 3600_000
	BatchTimeoutMillisMax     = 30 * 24 * 3600_000
)

// completionHeadersMax leaves room for the headers that the broker adds to a completion job.
const completionHeadersMax = content.EntriesMax - 16

// workBatch is the cost of reading the batch headers of a publish and finding its batches.
const workBatch = 20

// batchHeaders holds the batch headers of a publish. A name is empty if its header is missing.
type batchHeaders struct {
	member, after []byte
	timeoutMillis int64 // 0 if it is not given
	awaitReplay   bool
}

// BatchEarly returns the reason why a message with batch headers is refused at a feature level, or
// "" if it is allowed. Front ends must check this, because below level 6 the state machine would
// deliver a completion job at once.
func BatchEarly(level uint32) string {
	if level >= feature.Level6 {
		return ""
	}
	return feature.NotYet("a message with "+content.HeaderBatch+" or "+content.HeaderAfterBatch, feature.Level6, level)
}

// BatchFault returns the reason why a publish with these encoded headers would be refused for its
// batch headers, or "".
func BatchFault(headers []byte) string {
	_, fault := parseBatchHeaders(headers)
	return fault
}

// batchHeadersOf is like parseBatchHeaders, but searches the headers of a plain member only once.
func batchHeadersOf(found *content.Summary) (h batchHeaders, fault string) {
	if found.Completion {
		return parseBatchHeaders(found.Headers)
	}
	h.member, fault = batchNameIn(found.Headers, content.HeaderBatch)
	return h, fault
}

func parseBatchHeaders(headers []byte) (h batchHeaders, fault string) {
	var faults [4]string
	h.member, faults[0] = batchNameIn(headers, content.HeaderBatch)
	h.after, faults[1] = batchNameIn(headers, content.HeaderAfterBatch)
	h.timeoutMillis, faults[2] = batchTimeout(headers)
	h.awaitReplay, faults[3] = awaitsReplay(headers)
	_, hasAfter := content.Find(headers, content.HeaderAfterBatch)
	switch fault = cmp.Or(faults[:]...); {
	case fault != "":
	case hasAfter && len(h.after) == 0: // An unset variable must not make the job run at once.
		fault = invalidHeader(content.HeaderAfterBatch, "the name of the batch is empty")
	case len(h.after) == 0 && (h.timeoutMillis != 0 || h.awaitReplay):
		fault = fmt.Sprintf("the headers '%s' and '%s' belong to the completion job, which has '%s'",
			content.HeaderBatchTimeout, content.HeaderBatchAwaitReplay, content.HeaderAfterBatch)
	case len(h.after) > 0 && bytes.Equal(h.after, h.member):
		fault = invalidHeader(content.HeaderBatch, "a completion job cannot be a member of the batch for which it waits")
	case hasAfter:
		fault = completionHeadersFault(kernel.TableOf(headers))
	}
	return h, fault
}

// completionHeadersFault refuses too many headers, and an option that is misspelled. It allows the
// headers of an outcome, because a job may have copied them from an earlier completion job.
func completionHeadersFault(headers content.Table) string {
	if len(headers) > completionHeadersMax {
		return fmt.Sprintf("a message with %s can have at most %d headers", content.HeaderAfterBatch, completionHeadersMax)
	}
	for _, f := range headers {
		isOption := f.Name == content.HeaderBatchTimeout || f.Name == content.HeaderBatchAwaitReplay
		if isOption || !strings.HasPrefix(f.Name, content.HeaderBatch+"-") {
			continue
		}
		if _, isOutcome := outcomeHeaderFields(&batch.Info{}).Get(f.Name); !isOutcome {
			return fmt.Sprintf("unknown header '%s'; the options of a completion job are '%s' and '%s'",
				f.Name, content.HeaderBatchTimeout, content.HeaderBatchAwaitReplay)
		}
	}
	return ""
}

func invalidHeader(name, reason string) string {
	return fmt.Sprintf("invalid header '%s': %s", name, reason)
}

// nameHeader returns the value of a header that names something. An integer stands for its digits.
// The result is empty if the header is missing, void or invalid.
func nameHeader(headers []byte, name string) (value []byte, fault string) {
	found, _ := content.Find(headers, name)
	if text, ok := found.Text(); ok {
		return text, ""
	}
	if n, ok := found.Integer(); ok {
		return strconv.AppendInt(nil, n, 10), ""
	}
	if found.Decode() == nil {
		return nil, ""
	}
	return nil, invalidHeader(name, "expected a string or an integer")
}

func batchNameIn(headers []byte, header string) (name []byte, fault string) {
	name, fault = nameHeader(headers, header)
	isControl := func(c byte) bool { return c < ' ' || c == 0x7f }
	if len(name) > BatchNameBytesMax || !utf8.Valid(name) || slices.ContainsFunc(name, isControl) {
		return nil, invalidHeader(header, fmt.Sprintf("expected at most %d bytes of UTF-8 without control characters", BatchNameBytesMax))
	}
	return name, fault
}

func batchTimeout(headers []byte) (millis int64, fault string) {
	v, given := dueHeader(headers, content.HeaderBatchTimeout)
	if !given {
		return 0, ""
	}
	millis, ok := content.Truncate(v)
	if !ok || millis < 1 || millis > BatchTimeoutMillisMax {
		return 0, invalidHeader(content.HeaderBatchTimeout, fmt.Sprintf("expected milliseconds from 1 to %d (30 days)", BatchTimeoutMillisMax))
	}
	return millis, ""
}

// awaitsReplay accepts a string too, because SQS attributes have no type for a boolean.
func awaitsReplay(headers []byte) (awaits bool, fault string) {
	v, given := dueHeader(headers, content.HeaderBatchAwaitReplay)
	if text, isText := v.(string); isText {
		v = strings.ToLower(text)
	}
	switch {
	case v == true || v == "true":
		return true, ""
	case v == false || v == "false" || !given:
		return false, ""
	}
	return false, invalidHeader(content.HeaderBatchAwaitReplay, "expected true or false")
}

// planBatches validates the batch headers of a routed publish. invalid is set if the message itself
// is invalid, and full is set if there is no room for its batches. In a transaction, the overlay o
// collects the new batches instead, and checks at the end whether they fit. Otherwise o is nil.
func planBatches(s *State, v *vhost, plan *publishPlan, found *content.Summary, o *txOverlay) (invalid, full *refusal) {
	if s.env.Level < feature.Level6 {
		return nil, nil
	}
	s.env.Work += workBatch + len(found.Headers)/propertyBytesPerWork
	h, fault := batchHeadersOf(found)
	if fault == "" && len(h.after) > 0 && !s.diverged {
		fault = completionFault(plan, found)
		plan.links.link = linkCompletes
	}
	if fault != "" {
		return refuseJobHeader(s.env.Level, fault), nil
	}
	count := 0
	for _, name := range [...][]byte{h.member, h.after} {
		switch {
		case len(name) == 0 || s.diverged || !s.batches.NeedsRoom(v.name, name):
		case o != nil:
			o.newBatches[string(name)] = true
		default:
			count++
		}
	}
	return nil, s.batches.CheckRoom(v.name, count)
}

// completionFault returns the reason why a routed message cannot be a completion job, or "".
func completionFault(plan *publishPlan, found *content.Summary) string {
	const subject = "a message with " + content.HeaderAfterBatch
	switch {
	case found.Copies:
		return subject + " cannot have CC or BCC"
	case len(plan.delay.exchanges) > 0:
		return subject + " cannot wait in a delayed exchange; use " + content.HeaderRunIn + " instead of " + headerDelay
	case len(plan.queues) != 1:
		return fmt.Sprintf("%s must be routed to exactly one queue, but this one is routed to %d", subject, len(plan.queues))
	}
	switch q := plan.queues[0]; {
	case q.stream != nil:
		return fmt.Sprintf("%s cannot wait in %s, which is a stream", subject, queueLabel(q.name, q.vhost))
	case q.isOrdered():
		return fmt.Sprintf("%s cannot wait in %s, because it would hold up the later messages of an ordered queue", subject, queueLabel(q.name, q.vhost))
	}
	return ""
}

// joinBatches links a publish that is about to be enqueued to its batches, and creates those that
// are new. Copies that are dropped instead of enqueued count as failed members.
func joinBatches(s *State, ses *session, plan *publishPlan, found *content.Summary) {
	plan.links = arrivalLinks{}
	if s.env.Level < feature.Level6 || plan.nackReason != "" {
		return
	}
	h, _ := batchHeadersOf(found) // They were validated.
	if len(h.after) > 0 && plan.copies() > 0 && !sealBatch(s, ses, plan, &h) {
		if s.doubtsDrops() {
			s.setPublishAside(ses.vhost, plan.content, plan.cc.flags, dropDuplicate)
		}
		recordRepeatedCompletion(s, plan)
		plan.queues, plan.delay.exchanges, plan.duplicateQueues = nil, nil, 1
		return
	}
	if len(h.member) > 0 {
		addMember(s, ses, plan, h.member)
	}
}

func ensureBatch(s *State, ses *session, name []byte) *batch.Batch {
	if b := s.batches.Named(ses.vhost.name, name); b != nil {
		return b
	}
	return s.batches.Create(ses.vhost.name, name, ses.Actor())
}

// sealBatch makes a publish the completion job of its batch. It returns false if the batch already
// has one.
func sealBatch(s *State, ses *session, plan *publishPlan, h *batchHeaders) bool {
	if len(plan.queues) != 1 || plan.copies() != 1 || plan.queues[0].stream != nil {
		return false // A diverged state has not checked the route.
	}
	now := s.env.NowMillis
	waitMillis := plan.waitMillis(&s.env, plan.queues[0])
	timeoutMillis := max(cmp.Or(h.timeoutMillis, BatchTimeoutMillisDefault), waitMillis)
	b := ensureBatch(s, ses, h.after)
	wasOpen := s.batches.Seal(b, batch.Seal{
		SealedMillis: now, TimeoutMillis: kernel.AddMillis(now, timeoutMillis),
		NotBeforeMillis: kernel.AddMillis(now, waitMillis), AwaitReplay: h.awaitReplay,
	})
	if wasOpen {
		plan.links = arrivalLinks{link: linkCompletes, completes: b}
	}
	return wasOpen
}

func addMember(s *State, ses *session, plan *publishPlan, name []byte) {
	failed, reason := len(plan.full), dropMaxLen
	if plan.routed == 0 {
		failed, reason = 1, dropUnroutable // A missing binding must not look like success.
	}
	if duplicates := countForeignDuplicates(s, plan, name) + countForeignHolders(s, plan, name); duplicates > 0 {
		failed, reason = failed+duplicates, dropDuplicate
	}
	if failed == 0 && !plan.isQueued() {
		return
	}
	b := ensureBatch(s, ses, name)
	if b.IsCanceled() && plan.isQueued() && !s.diverged {
		if failed > 0 && !b.HasEnded() && s.env.Level >= feature.ExactBatchCounts {
			s.batches.CountFailed(b, failed, reason.dropLabel())
		}
		cancelLaterMember(s, ses, plan, b)
		return
	}
	if b.HasEnded() {
		s.batches.CountLate(b)
		return
	}
	if failed > 0 {
		s.batches.Fail(b, failed, reason.dropLabel())
	}
	state := batch.Pending
	if isGivenUp(s, ses, plan) {
		state = batch.Dead
	}
	plan.links.link |= memberLink(b.Serial, state)
}

// isGivenUp reports whether a worker publishes a member to an error queue that nobody reads. That
// is a failure even if the message is not recognized as a copy, for example because it has no ID.
func isGivenUp(s *State, ses *session, plan *publishPlan) bool {
	if s.env.Level < feature.RetryCopies || len(plan.queues) != 1 || plan.copies() != 1 || plan.links.completes != nil {
		return false
	}
	q := plan.queues[0]
	return !q.hadGet && q.keepsDeadLetters() && ses.hasUnacked()
}
