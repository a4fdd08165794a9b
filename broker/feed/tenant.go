package feed

import (
	"context"
	"slices"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

const (
	// A turn ends when it has the jobs for a round, or has reached one of these limits.
	turnReadBytesMax = 4 << 20 // of uncompressed batches and of the jobs that it has built
	turnChecksMax    = 512     // probes, plus other work measured in probes
	// futileDelay is how long a tenant pauses after a whole turn's work has produced no step.
	futileDelay = 50 * time.Millisecond

	// These limit the size of the jobs that steppers keep between turns. The same limits apply
	// separately to the probes that they keep.
	keptBytesPerVHost = 8 << 20
	keptBytesTotal    = 16 << 20
)

// tenant serves the feeds of one virtual host.
type tenant struct {
	node   Node
	vhost  string
	inTurn bool // belongs to the Runner; while it is set, the other fields belong to the turn

	feeds   []*follower
	next    int // the index of the feed that is served next
	signals signals
	usage   fsm.Usage

	restUntil    time.Time
	futileChecks int // made since the last step or rest

	keptBytesMax         int
	jobBytes, probeBytes int // kept by the steppers
	loops                loopGuard
}

// observe takes the current stamps of the virtual host's feeds.
func (t *tenant) observe(s *fsm.State, stamps []fsm.FeedStamp) {
	quota, _ := s.QuotaUsage(t.vhost)
	if quota.Used.Messages < t.usage.Messages || quota.Used.Bytes < t.usage.Bytes {
		t.signals.freed++
	}
	t.usage, t.signals.applied = quota.Used, s.Applied()

	isSame := func(f *follower, stamp fsm.FeedStamp) bool { return f.stamp.Version == stamp.Version }
	if !slices.EqualFunc(t.feeds, stamps, isSame) {
		t.replaceFeeds(stamps)
	}
	for i, f := range t.feeds {
		f.stamp = stamps[i]
	}
}

// replaceFeeds keeps the followers whose feeds are unchanged. No two feeds have the same version.
func (t *tenant) replaceFeeds(stamps []fsm.FeedStamp) {
	old := map[uint64]*follower{}
	for _, f := range t.feeds {
		old[f.stamp.Version] = f
	}
	t.feeds = make([]*follower, len(stamps))
	for i, stamp := range stamps {
		t.feeds[i] = old[stamp.Version]
		if t.feeds[i] == nil {
			t.feeds[i] = &follower{tenant: t, isUnfinished: true}
		}
		delete(old, stamp.Version)
	}
	for _, f := range old {
		for _, c := range f.steppers {
			c.forget()
		}
	}
}

// dueAt returns when the tenant needs a turn, or zero if it needs none until something changes.
func (t *tenant) dueAt(now time.Time) (at time.Time) {
	if now.Before(t.restUntil) {
		return t.restUntil
	}
	for _, f := range t.feeds {
		at = earliest(at, f.dueAt(now))
	}
	return at
}

func (t *tenant) rest(d time.Duration) { t.restUntil = time.Now().Add(d) }

// takeTurn builds the next steps. It continues after the feed that the previous turn served last.
func (t *tenant) takeTurn(ctx context.Context) *turn {
	u := &turn{tenant: t}
	for _, f := range t.feeds {
		if f.hasSent {
			f.load(u) // This frees the jobs that have been enqueued.
		}
	}
	for range t.feeds {
		if u.isOver() || u.checks >= turnChecksMax {
			break
		}
		t.next %= len(t.feeds)
		f, earlierSteps := t.feeds[t.next], len(u.steps)
		if now := time.Now(); hasCome(f.dueAt(now), now) {
			f.serve(ctx, u)
		}
		if u.isThrottled && len(u.steps) == earlierSteps {
			break // This feed gets the next tokens.
		}
		t.next++
	}
	t.restIfFutile(u)
	return u
}

// restIfFutile pauses a tenant whose work has produced no steps, so that checking many held
// partitions does not take a whole CPU.
func (t *tenant) restIfFutile(u *turn) {
	if len(u.steps) > 0 || u.isThrottled {
		t.futileChecks = 0
		return
	}
	t.futileChecks += u.checks
	if t.futileChecks >= turnChecksMax || u.readBytes >= turnReadBytesMax {
		t.futileChecks = 0
		t.rest(futileDelay)
	}
}

// turn is the work that a tenant does before the others get a chance.
type turn struct {
	tenant *tenant
	steps  []*command.StepFeed
	size   size // of the steps, each of which counts as at least one job

	readBytes   int
	checks      int
	isThrottled bool // the publish rate allows no further job
}

// isOver reports whether the turn must not build another step.
func (u *turn) isOver() bool {
	return u.size.fillsRound() || u.readBytes >= turnReadBytesMax || u.isThrottled
}

func (u *turn) add(step *command.StepFeed) {
	u.steps = append(u.steps, step)
	u.size.jobs += max(len(step.Jobs), 1)
	u.size.bytes += bytesOf(step.Jobs)
}

// takeTokens takes the tokens for up to wanted jobs. If there are none, the whole tenant waits.
func (u *turn) takeTokens(wanted int) int {
	taken, retryAfter := u.tenant.node.TakeTokens(u.tenant.vhost, wanted)
	if taken == 0 {
		u.isThrottled = true
		u.tenant.rest(min(retryAfter, recheckDelay)) // An operator may raise the rate.
	}
	return taken
}
