package feed

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/triagemq/triagemq/broker/segment"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

const (
	// holdDelay is how long a record waits for room before a step records that. A queue that its
	// consumers keep at the limit would otherwise cost two steps for each job.
	holdDelay = 500 * time.Millisecond
	// After a step or a read that has achieved nothing, the wait doubles between these bounds.
	backoffMin = 50 * time.Millisecond
	backoffMax = 10 * time.Second

	// windowInitial is the number of jobs in the first step for a partition.
	windowInitial = 250
)

// stepper builds the steps of a feed for one partition.
type stepper struct {
	feed      *follower
	partition fsm.FeedPartitionView

	// window limits the jobs of a step. It follows what the last step could enqueue, so that the
	// log does not carry hundreds of records for each place that becomes free in a queue.
	window  int
	sent    int           // jobs of the last step, until its outcome is known
	backoff time.Duration // the last wait after a failure, or 0
	due     time.Time     // no step is built before this

	jobs         []command.FeedJob // built for the next records, and not enqueued yet
	readTo       uint64            // the offset after the last record that has been read
	isVacant     bool              // the offsets without a job that were read last are no loss
	awaitsTokens bool              // only the publish rate has kept the last step from taking more jobs

	// These fields describe the next record while it is held.
	probe     *fsm.FeedProbe // nil unless the state machine has no place for its job
	checked   uint64         // the value of wait.checks when the probe last failed
	invalid   fsm.FeedHold   // why it cannot become a job
	heldSince time.Time

	jobBytes, probeBytes int // what the tenant's totals include for this stepper
}

// update takes the partition's current state, and learns from it how the last step went.
func (c *stepper) update(p fsm.FeedPartitionView) {
	passed := int(min(p.Offset-c.partition.Offset, roundJobsMax))
	if passed > 0 {
		kept := len(c.jobs)
		c.jobs = slices.DeleteFunc(c.jobs, func(job command.FeedJob) bool { return job.Offset < p.Offset })
		if c.isVacant && kept > 0 { // Not every offset had a job.
			passed = max(kept-len(c.jobs), 1)
		}
		c.probe, c.invalid, c.heldSince = nil, fsm.FeedHold{}, time.Time{}
		c.backoff, c.due = 0, time.Time{}
		c.limitMemory()
	}
	switch {
	case c.sent == 0:
	case passed >= c.sent:
		c.window = min(max(c.window, 2*passed), roundJobsMax)
	case passed > 0:
		c.window = passed
	default:
		c.window = 1
		c.backOff()
	}
	c.partition, c.sent = p, 0
}

func (c *stepper) backOff() {
	c.backoff = min(max(2*c.backoff, backoffMin), backoffMax)
	c.due = time.Now().Add(c.backoff)
	c.feed.wait.wakeBy(c.due)
}

// limitMemory updates the tenant's memory totals, and drops the stepper's jobs or its probe if they
// exceed the tenant's limit.
func (c *stepper) limitMemory() {
	t := c.feed.tenant
	t.jobBytes -= c.jobBytes
	c.jobBytes = bytesOf(c.jobs) + jobOverheadBytes*len(c.jobs)
	if c.jobBytes == 0 || t.jobBytes+c.jobBytes > t.keptBytesMax {
		c.jobs, c.jobBytes, c.awaitsTokens = nil, 0, false
	}
	t.jobBytes += c.jobBytes

	t.probeBytes -= c.probeBytes
	c.probeBytes = 0
	switch {
	case c.probe == nil:
	case t.probeBytes+len(c.probe.Properties) > t.keptBytesMax:
		c.probe = nil
		c.backOff() // Each check must now read the record again.
	default:
		c.probeBytes = len(c.probe.Properties)
	}
	t.probeBytes += c.probeBytes
}

// forget frees what the stepper keeps.
func (c *stepper) forget() {
	c.jobs, c.probe = nil, nil
	c.limitMemory()
}

// nextStep returns the partition's next step, or nil if a step would change nothing.
func (c *stepper) nextStep(ctx context.Context, u *turn) *command.StepFeed {
	c.awaitsTokens = false
	switch {
	case time.Now().Before(c.due):
		c.feed.wait.wakeBy(c.due)
		return nil
	case c.partition.Offset == c.partition.Limit:
		return c.stepTo(c.partition.Limit) // This step only skips removed records.
	case c.invalid.Cause != fsm.FeedRunning:
		return c.holdStep(c.invalid)
	case c.probe != nil && c.checked == c.feed.wait.checks:
		return nil
	case c.probe != nil:
		if hold := c.checkProbe(u); hold.Cause != fsm.FeedRunning {
			return c.held(u, hold)
		}
		c.probe = nil
		c.feed.wait.noteRelease()
	}
	defer c.limitMemory()

	unread := int(min(c.partition.Limit-c.partition.Offset, roundJobsMax))
	wanted := min(unread, c.window, roundJobsMax-u.size.jobs)
	tokens := u.takeTokens(wanted)
	if tokens == 0 {
		return nil
	}
	step := c.buildStep(ctx, u, tokens)
	if c.sent < tokens {
		u.tenant.node.ReturnTokens(u.tenant.vhost, tokens-c.sent)
	}
	c.awaitsTokens = tokens < wanted && c.sent > 0 && len(c.jobs) > c.sent
	return step
}

// buildStep returns a step with at most jobsMax jobs, or nil.
func (c *stepper) buildStep(ctx context.Context, u *turn, jobsMax int) *command.StepFeed {
	var err error
	if len(c.jobs) == 0 {
		err = c.read(ctx, u, size{jobsMax, roundBytesMax - u.size.bytes})
	}
	switch {
	case len(c.jobs) > 0:
		return c.jobStep(u, jobsMax)
	case err != nil && c.readTo == c.partition.Offset: // A hold must name the unreadable record.
		return c.readFailed(ctx, err)
	case c.readTo > c.partition.Stored.Offset:
		return c.stepTo(c.readTo) // Skip offsets that have no record for the feed.
	}
	return c.holdStep(c.invalid)
}

// stepTo returns a step without jobs that moves the feed to an offset.
func (c *stepper) stepTo(offset uint64) *command.StepFeed {
	f, p := &c.feed.view, &c.partition
	step := &command.StepFeed{
		VHost: f.VHost, Name: f.Name, Version: f.Version, Partition: uint16(p.Partition), Stream: p.Stream,
		From: p.Stored.Offset, To: offset,
	}
	if c.isVacant {
		step.Cause = command.FeedVacant
	}
	return step
}

// jobStep returns a step with the next of the stepper's jobs, unless the first one is held.
func (c *stepper) jobStep(u *turn, jobsMax int) *command.StepFeed {
	first := &c.jobs[0]
	c.probe = &fsm.FeedProbe{RoutingKey: first.RoutingKey, Properties: first.Properties, BodyBytes: len(first.Body)}
	hold := c.checkProbe(u)
	if hold.Cause != fsm.FeedRunning && first.Offset == c.partition.Offset {
		return c.held(u, hold)
	}
	c.probe = nil
	if hold.Cause != fsm.FeedRunning {
		return c.stepTo(first.Offset) // The offset must name the record that is held.
	}
	for left := roundBytesMax - u.size.bytes; left > 0 && c.sent < min(jobsMax, len(c.jobs)); c.sent++ {
		left -= jobBytes(&c.jobs[c.sent])
	}
	step := c.stepTo(c.readTo)
	if c.sent < len(c.jobs) {
		step.To = c.jobs[c.sent].Offset
	}
	step.Jobs = slices.Clone(c.jobs[:c.sent])
	return step
}

func (c *stepper) readFailed(ctx context.Context, err error) *command.StepFeed {
	c.backOff()
	if ctx.Err() != nil || errors.Is(err, segment.ErrGone) {
		return nil
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return c.holdStep(fsm.FeedHold{Cause: fsm.FeedMemory, Reason: "the leader cannot read the record in time"})
	}
	const reasonBytesMax = 1 << 10
	reason := "the leader cannot read the record: " + err.Error()
	return c.holdStep(fsm.FeedHold{Cause: fsm.FeedUnreadable, Reason: reason[:min(len(reason), reasonBytesMax)]})
}

// checkProbe returns the reason why the job of the next record cannot be enqueued, if there is one.
func (c *stepper) checkProbe(u *turn) (hold fsm.FeedHold) {
	u.checks++
	node, f := u.tenant.node, &c.feed.view
	var backlogged bool
	node.View(func(s *fsm.State) { hold, backlogged = s.ProbeFeed(f.VHost, f.Name, c.probe) })
	if hold.Cause == fsm.FeedRunning && backlogged && node.MemoryLow(c.probe.BodyBytes) {
		c.feed.wait.wakeBy(time.Now().Add(recheckDelay))
		hold.Cause = fsm.FeedMemory
		hold.Reason = "memory is low, so further records stay in the topic until consumers have caught up"
	}
	return hold
}

// held notes that the probe has failed, and returns the step that records it, or nil.
func (c *stepper) held(u *turn, hold fsm.FeedHold) *command.StepFeed {
	f := c.feed
	f.wait.noteHold()
	if f.concernsAll(u, hold, c.probe) {
		f.isBlocked, f.blocker = true, c
	} else {
		c.checked = f.wait.checks
	}
	return c.holdStep(hold)
}

// holdStep returns the step that records a hold, or nil if the state has it or need not have it
// yet.
func (c *stepper) holdStep(hold fsm.FeedHold) *command.StepFeed {
	if hold == c.partition.Hold && c.partition.Offset == c.partition.Stored.Offset {
		return nil
	}
	if c.heldSince.IsZero() {
		c.heldSince = time.Now()
	}
	if !hold.Cause.NeedsOperator() && time.Since(c.heldSince) < holdDelay {
		c.feed.wait.wakeBy(c.heldSince.Add(holdDelay))
		return nil
	}
	c.heldSince = time.Time{}
	step := c.stepTo(c.partition.Offset)
	step.Cause, step.Reason = uint8(hold.Cause), hold.Reason
	return step
}
