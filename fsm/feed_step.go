package fsm

import (
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/internal/auth"
	"github.com/triagemq/triagemq/fsm/internal/feed"
)

// This file routes and admits the jobs of feeds. Jobs are not traced, because a feed that reads a
// stream of traces would feed itself.

// workFeedJob is the work to route and admit a job, without its headers.
const workFeedJob = 100

// feedStep checks and enqueues the jobs of one step. Views use it too.
type feedStep struct {
	state      *State
	definition *command.FeedDefinition
	owner      principal
	exchange   *exchange // nil for a feed to a queue

	searched bool // loop and loopWork are set
	loop     FeedHold
	loopWork int
}

// newFeedStep does not change the state.
func (s *State) newFeedStep(owner *auth.Rights, d *command.FeedDefinition) feedStep {
	v := s.vhosts[owner.VHost]
	return feedStep{state: s, definition: d, owner: principal{*owner, v}, exchange: v.exchanges[d.Exchange]}
}

// Enqueue implements feed.Publisher. Unlike a publish, it does not act on CC, BCC and producer
// sequences.
func (step *feedStep) Enqueue(job *command.FeedJob) (stored bool, hold FeedHold) {
	s := step.state
	s.env.Work += workFeedJob + len(job.Properties)/propertyBytesPerWork
	publish := command.Publish{RoutingKey: job.RoutingKey, Properties: job.Properties, Body: job.Body}
	if step.exchange != nil {
		publish.Exchange = []byte(step.exchange.name)
	}
	s.publishPlan = publishPlan{}
	plan := &s.publishPlan
	plan.exchange = step.exchange
	s.routePublish(step.owner.vhost, &publish, plan)
	found, _ := content.Scan(job.Properties) // Decode has validated them.
	step.owner.vhost.maskJobHeaders(s.env.Level, &found)
	hold = step.planJob(plan, &publish, &found)
	if hold.Cause != FeedRunning {
		return false, hold
	}
	if !s.admit(&plan.arrival) {
		return false, plan.hold
	}
	if plan.routed == 0 && step.exchange != nil {
		s.reportUnroutableLater(step.exchange, &plan.content)
	}
	if plan.duplicateID || plan.copies() == 0 {
		return false, FeedHold{}
	}
	if x := step.exchange; x != nil {
		s.count(&x.counters, x.serial, PublishInCount, 1)
		s.count(&x.counters, x.serial, PublishOutCount, plan.routed)
	}
	plan.priority, plan.ttlMillis = found.Priority, ttlOf(&found)
	plan.content.Properties = plan.due.makeAbsolute(job.Properties)
	s.enqueue(&plan.arrival)
	if plan.deduplicated {
		s.recordID(plan, job.Properties)
	}
	return true, FeedHold{}
}

// planJob checks the route of a job, and describes its arrival. It does not change the state.
func (step *feedStep) planJob(plan *publishPlan, c *command.Publish, found *content.Summary) FeedHold {
	d, v, x := step.definition, step.owner.vhost, step.exchange
	switch {
	case step.owner.checkRoutingKeys(x, c.RoutingKey, nil) != nil:
		r := step.owner.AccessRefused(write, "the record's routing key in "+exchangeLabel(x.name, v))
		return FeedHold{Cause: FeedPermissionLost, Reason: r.Text}
	case plan.delay.invalid != "":
		return FeedHold{Cause: FeedInvalid, Reason: plan.delay.invalid}
	case plan.copies() == 0 && !d.SkipUnroutable:
		return feed.Holdf(FeedUnroutable, "%s has no binding for the record",
			exchangeLabel(d.Exchange, v))
	}
	mayLoop := len(plan.delay.exchanges) > 0 || step.state.countStreams(plan.queues) > 0
	if mayLoop && !step.searched {
		step.searched = true
		step.loop, step.loopWork = step.state.findFeedLoop(v, d)
	}
	if step.loop.Cause != FeedRunning {
		return step.loop
	}
	if fault := plan.readDueTime(&step.state.env, found); fault != "" {
		return FeedHold{Cause: FeedInvalid, Reason: refuseJobHeader(step.state.env.Level, fault).Text}
	}
	if found.Deduplication {
		var r *refusal
		plan.id, plan.deduplicated, r = dedupIDFor(x, plan.queues, found)
		if r != nil {
			return FeedHold{Cause: FeedInvalid, Reason: r.Text}
		}
	}
	plan.describe(causeFeed, v, c)
	return FeedHold{}
}

// End implements feed.Publisher. It counts the jobs toward the publish rate on the nodes that have
// not taken their tokens.
func (step *feedStep) End(passed int) {
	s, v := step.state, step.owner.vhost
	s.env.Work += step.loopWork
	proposedHere := s.current.batch.Origin == s.localName
	if v.hasRate() && !proposedHere && s.options.RateMeter != nil {
		s.options.RateMeter.PublishedElsewhere(v.name, passed)
	}
}
