package feed

import (
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/stream"
)

// A step enqueues jobs and moves the feed's offset in the same command, and applies only at the
// offset for which the leader built it. Each record therefore becomes a job once, however often a
// step is proposed and whichever leader proposes it.

// Step turns the records that the leader has read into jobs.
func (t *Table) Step(c *command.StepFeed) *kernel.Refusal {
	t.env.Work += workChange
	f := t.feeds.Named(c.VHost, c.Name)
	p, current := t.positionFor(f, c)
	if !current {
		return kernel.Refuse(kernel.PreconditionFailed, "this step of %s is not the next one", label(c.Name, c.VHost))
	}
	owner, hold := t.check(f)
	if hold.Cause != Running {
		return hold.refusal()
	}
	topic, _ := t.topicOf(f)
	_, log := topic.Partition(int(c.Partition))
	publisher := t.host.BeginFeedStep(owner, &f.definition)
	g := gaps{first: log.First(), areVacant: t.isVacant(c)}
	passed := t.enqueueJobs(f, publisher, c.Jobs, &p, g)
	if passed == len(c.Jobs) {
		t.pass(f, &p, c.To, g)
		p.hold = Hold{}
		if !g.areVacant {
			p.hold = Hold{Cause(c.Cause), c.Reason}
		}
	}
	f.setPosition(int(c.Partition), p)
	t.env.MarkDirty(f)
	publisher.End(passed)
	return nil
}

func (t *Table) isVacant(c *command.StepFeed) bool {
	return c.Cause == command.FeedVacant && t.env.Level >= feature.Level6
}

// positionFor returns the position from which a step starts, and reports whether the step is valid
// there. f may be nil.
func (t *Table) positionFor(f *feed, c *command.StepFeed) (p position, current bool) {
	if f == nil || f.paused || f.version != c.Version || Cause(c.Cause) >= causeCount && !t.isVacant(c) {
		return p, false
	}
	topic, count := t.topicOf(f)
	if int(c.Partition) >= count {
		return p, false
	}
	serial, view := topic.Partition(int(c.Partition))
	p = f.positionIn(int(c.Partition), serial)
	if p.stream != c.Stream || p.next.Offset != c.From {
		return p, false
	}
	b, work := t.barrierOf(f, topic)
	t.env.Work += work
	next, end := c.From, b.limit(int(c.Partition), view, p)
	for i := range c.Jobs {
		if c.Jobs[i].Offset < next || c.Jobs[i].Offset >= end {
			return p, false
		}
		next = c.Jobs[i].Offset + 1
	}
	return p, next <= c.To && c.To <= end
}

// enqueueJobs enqueues jobs until one is held or the work is used up, and returns how many it has
// passed.
func (t *Table) enqueueJobs(f *feed, publisher Publisher, jobs []command.FeedJob, p *position, g gaps) int {
	workEnd := t.env.Work + *t.workMax
	for i := range jobs {
		job := &jobs[i]
		t.pass(f, p, job.Offset, g)
		p.next = stream.Position{Offset: job.Offset}
		stored, hold := publisher.Enqueue(job)
		p.hold = hold
		switch {
		case hold.Cause != Running:
			return i
		case stored:
			f.counts.Jobs++
		default:
			f.counts.Skipped++
		}
		p.next.Offset++
		if t.env.Work >= workEnd {
			return i + 1
		}
	}
	return len(jobs)
}
