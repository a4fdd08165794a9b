package feed

import (
	"context"
	"slices"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

// partitionsPerCheck is how many partitions can be loaded for the cost of one probe.
const partitionsPerCheck = 16

// follower serves one version of a feed.
type follower struct {
	tenant *tenant
	stamp  fsm.FeedStamp // the latest

	view     fsm.FeedView
	loaded   fsm.FeedStamp // the stamp when view was loaded
	loadedAt time.Time
	steppers []*stepper // sorted by partition
	next     int        // the partition that is served next

	plainHeaders bool // the virtual host's job headers were ordinary ones when view was loaded

	hasSent      bool // it has made steps since view was loaded
	isUnfinished bool // it may have more to do, even if nothing changes

	wait      wait
	isBlocked bool     // a hold concerns all partitions, so none of them is visited
	blocker   *stepper // the stepper that found that hold, or nil if no record was needed
}

// dueAt returns when the feed must be served, or zero if it need not be until something changes.
func (f *follower) dueAt(now time.Time) time.Time {
	if f.isUnfinished {
		return now
	}
	return earliest(f.loadAt(now), f.wait.endsAt(f.tenant.signals))
}

// loadAt returns when the view must be loaded again, or zero if it is current.
func (f *follower) loadAt(now time.Time) time.Time {
	switch {
	case f.stamp == f.loaded:
		return time.Time{}
	case f.isBlocked && f.stamp.Counts == f.loaded.Counts:
		return f.loadedAt.Add(recheckDelay) // A blocked feed cannot take new records anyway.
	}
	return now
}

// load gives each partition that has records to read a current stepper, and drops the others.
func (f *follower) load(u *turn) {
	f.tenant.node.View(func(s *fsm.State) {
		f.view, _ = s.Feed(f.stamp.VHost, f.stamp.Name)
		f.plainHeaders = s.HasPlainHeaders(f.stamp.VHost)
	})
	if f.view.Version != f.stamp.Version {
		f.view.Partitions = nil // The next poll replaces this follower.
	}
	f.loaded, f.loadedAt, f.hasSent = f.stamp, time.Now(), false
	u.checks += 1 + len(f.view.Partitions)/partitionsPerCheck

	old := make(map[uint64]*stepper, len(f.steppers))
	for _, c := range f.steppers {
		old[c.partition.Stream] = c
	}
	f.steppers = nil
	for _, p := range f.view.Partitions {
		if p.Stored.Offset >= p.Limit {
			continue
		}
		c := old[p.Stream]
		if c == nil {
			c = &stepper{feed: f, window: windowInitial}
		}
		delete(old, p.Stream)
		c.update(p)
		f.steppers = append(f.steppers, c)
	}
	for _, c := range old {
		c.forget()
	}
	f.view.Partitions = nil // The steppers have copies of the partitions with work.
}

// serve adds the feed's next steps to a turn.
func (f *follower) serve(ctx context.Context, u *turn) {
	now := time.Now()
	if hasCome(f.loadAt(now), now) {
		f.load(u)
	}
	if hasCome(f.wait.endsAt(f.tenant.signals), now) || !f.wait.isHeld && f.wait.wakeAt.IsZero() {
		f.wait.beginCheck(now, f.tenant.signals)
	}
	f.isUnfinished = false
	if len(f.steppers) == 0 {
		f.wait, f.isBlocked, f.blocker = wait{}, false, nil
		return
	}
	first, _ := slices.BinarySearchFunc(f.steppers, f.next, func(c *stepper, next int) int {
		return c.partition.Partition - next
	})
	if f.checkBlocked(u, first) {
		return
	}
	for i := range f.steppers {
		c := f.steppers[(first+i)%len(f.steppers)]
		f.next = c.partition.Partition
		if u.isOver() {
			f.isUnfinished = true
			return
		}
		f.send(u, c.nextStep(ctx, u))
		if f.isBlocked {
			return
		}
		if u.isThrottled || c.awaitsTokens {
			// Moving on would open a batch in each partition for only a few jobs.
			f.isUnfinished = true
			return
		}
		f.next++
	}
}

// send adds a step to a turn, unless it is nil.
func (f *follower) send(u *turn, step *command.StepFeed) {
	if step != nil {
		u.add(step)
		f.hasSent, f.isUnfinished = true, true
	}
}

// checkBlocked reports whether a hold concerns all partitions. It reads no record. It records the
// hold in only one partition. Starting at f.steppers[first], that is the first partition without a
// hold that needs an operator.
func (f *follower) checkBlocked(u *turn, first int) bool {
	hold := f.probeWhole(u, 0)
	if hold.Cause == fsm.FeedRunning && f.blocker != nil && f.blocker.probe != nil {
		if h := f.blocker.checkProbe(u); f.concernsAll(u, h, f.blocker.probe) {
			hold = h
		}
	}
	if hold.Cause == fsm.FeedRunning {
		if f.isBlocked {
			f.wait.noteRelease()
		}
		f.isBlocked, f.blocker = false, nil
		return false
	}
	f.isBlocked = true
	f.wait.noteHold()
	if hold.Cause.NeedsOperator() {
		return true // Views compute this hold, and a step that records it would be refused.
	}
	for i := range f.steppers {
		c := f.steppers[(first+i)%len(f.steppers)]
		if !c.partition.Hold.Cause.NeedsOperator() {
			f.send(u, c.holdStep(hold))
			break
		}
	}
	return true
}

func (f *follower) probeWhole(u *turn, bodyBytes int) (hold fsm.FeedHold) {
	u.checks++
	f.tenant.node.View(func(s *fsm.State) { hold = s.ProbeWholeFeed(f.stamp.VHost, f.stamp.Name, bodyBytes) })
	return hold
}

// concernsAll reports whether a job is held by a limit that all partitions share, such as a quota.
// Smaller jobs then wait too, so they cannot keep taking the room that the held job needs.
func (f *follower) concernsAll(u *turn, hold fsm.FeedHold, job *fsm.FeedProbe) bool {
	switch hold.Cause {
	case fsm.FeedQuota, fsm.FeedMemory, fsm.FeedAlarm:
		// These depend on the backlog of the destination, and an exchange can have several.
		return f.view.Exchange == "" || hold == f.probeWhole(u, job.BodyBytes)
	case fsm.FeedQueueFull:
		return hold == f.probeWhole(u, job.BodyBytes)
	}
	return false
}
