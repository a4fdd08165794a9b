package fsm

import (
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/job"
	"github.com/triagemq/triagemq/fsm/store"
)

// From feature level 6 on, a publish that is dropped as a duplicate gets an event in each of its
// queues that keeps records. The event has no log index or ordinal, so a search never joins it with
// the events of the original. It never includes the message, because the original is the job to run
// again.

// duplicate describes a dropped publish.
type duplicate struct {
	content *store.Content
	reason  string
	key     []byte // the idempotency key or unique key that is the reason, or nil
	// originalID is the MessageId that an SQS or SNS client has received instead of the message's
	// own, or zero.
	originalID job.UUID
}

// recordExchangeDuplicate records a publish that its exchange has dropped as a duplicate.
func recordExchangeDuplicate(s *State, c *command.Publish, plan *publishPlan) {
	if s.env.Level < feature.Level6 || plan.duplicateSequence {
		return
	}
	if plan.cause == causeCommit { // A commit does not route a duplicate.
		s.routePublish(plan.vhost, c, plan)
	}
	recordDuplicate(s, plan.queues, duplicate{content: &plan.content, reason: job.ReasonDeduplication})
}

// recordQueueDuplicates records a publish in the queues that have seen its deduplication ID.
func recordQueueDuplicates(s *State, plan *publishPlan) {
	if s.env.Level < feature.Level6 || len(plan.duplicateIn) == 0 {
		return
	}
	d := duplicate{content: &plan.content, reason: job.ReasonDeduplication}
	if q := plan.duplicateIn[0]; plan.cause == causeSend && plan.exchange == nil {
		d.originalID = s.receiptOf(q.ids, q.scopedID(plan.id, plan.content.Properties), Receipt{}).MessageID
	}
	if d.originalID.IsFingerprint() && s.env.Level >= feature.JobKeys {
		d.originalID = job.UUID{}
	}
	recordDuplicate(s, plan.duplicateIn, d)
}

// recordTopicDuplicate records a message that a FIFO topic drops. queues has the destinations of
// each copy.
func recordTopicDuplicate(s *State, entry *command.SendEntry, queues [][]*queue, original Receipt) {
	for i := range queues {
		c := store.Content{Properties: entry.Copies[i].Properties, Body: entry.Copies[i].Body}
		recordDuplicate(s, queues[i], duplicate{content: &c, reason: job.ReasonDeduplication, originalID: original.MessageID})
	}
}

// recordRepeatedCompletion records a completion job for a batch that has already had one.
func recordRepeatedCompletion(s *State, plan *publishPlan) {
	recordDuplicate(s, plan.queues, duplicate{content: &plan.content, reason: job.ReasonCompletionJob})
}

func recordDuplicate(s *State, queues []*queue, d duplicate) {
	if s.env.Level < feature.Level6 || s.diverged {
		return
	}
	var event job.Event
	for _, q := range queues {
		forMillis := q.keeping().forMillis
		if forMillis == 0 || q.stream != nil {
			continue
		}
		if event.Kind == 0 {
			s.env.Work += len(d.content.Properties) / propertyBytesPerWork
			event = d.event()
		}
		event.Queue = s.eventText(q.name)
		s.appendJobEvent(q.vhost, &event, forMillis)
	}
}

// event returns the event of a duplicate, without its queue.
func (d *duplicate) event() job.Event {
	event := job.Event{Kind: job.KindEnd, Outcome: job.Duplicate, Reason: []byte(d.reason), Count: uint64(len(d.content.Body))}
	event.Identity.Scan(d.content.Properties)
	if d.originalID != (job.UUID{}) {
		event.MessageID = d.originalID.AppendTo(nil)
	}
	if d.key != nil {
		event.Text = job.CutName(d.key)
		return event
	}
	header := content.HeaderDeduplication
	switch d.reason {
	case job.ReasonCompletionJob:
		header = content.HeaderAfterBatch
	case job.ReasonCanceled:
		header = content.HeaderBatch
	}
	text, _ := nameHeader(headersOf(d.content.Properties), header)
	event.Text = job.CutName(text)
	return event
}
