package feed

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/broker/segment"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/stream"
)

const (
	// A round takes no more turns once it has this many jobs or bytes.
	roundJobsMax  = command.FeedJobsMax
	roundBytesMax = 1 << 20

	// turnPatience is how long a round waits for a turn. A slower turn continues meanwhile, and
	// joins a later round.
	turnPatience = 2 * time.Millisecond
	// turnsMax limits the turns that run at once, each of which may hold a very large job.
	turnsMax = 3

	// idleFactor limits the search for work to a twentieth of the time while there is none. The
	// search runs after every entry, and delays the next one.
	idleFactor   = 20
	idleDelayMax = 10 * time.Millisecond
	// retryDelay is the wait of a virtual host whose step was refused or could not be proposed.
	retryDelay = 200 * time.Millisecond
)

// Node is what a Runner needs from the leader. Its methods must be safe for concurrent use.
type Node interface {
	View(f func(*fsm.State))
	ReadStream(serial uint64, from stream.Position) (*segment.Reader, error)
	// TakeTokens takes the publish rate's tokens for up to wanted jobs. If there are none, it
	// returns when there should be.
	TakeTokens(vhost string, wanted int) (taken int, retryAfter time.Duration)
	// ReturnTokens gives back tokens that were not used.
	ReturnTokens(vhost string, unused int)
	// MemoryLow reports whether more jobs of a size would soon raise the memory alarm.
	MemoryLow(jobBytes int) bool
	// Propose submits steps and waits until the node has applied or refused them. It reports a
	// refusal only if the last step was refused.
	Propose(ctx context.Context, steps []*command.StepFeed) error
}

// Runner proposes the steps of all feeds for one term of a leader.
type Runner struct {
	node   Node
	logger hclog.Logger

	tenants []*tenant // of the virtual hosts with feeds that may run, sorted by name
	byName  map[string]*tenant
	next    int             // the index of the tenant that is asked next
	stamps  []fsm.FeedStamp // a reused buffer

	turns   sync.WaitGroup
	running int        // turns that have started and are not in a round yet
	done    chan *turn // has capacity for all running turns
	round   round
}

// round is a set of finished turns whose steps are proposed together.
type round struct {
	turns []*turn
	size  size
}

// size is an amount of jobs.
type size struct{ jobs, bytes int }

func (s size) fillsRound() bool { return s.jobs >= roundJobsMax || s.bytes >= roundBytesMax }

// NewRunner returns a Runner. It starts nothing.
func NewRunner(node Node, logger hclog.Logger) *Runner {
	return &Runner{node: node, logger: logger, byName: map[string]*tenant{}, done: make(chan *turn, turnsMax)}
}

// Run serves the feeds until ctx ends. applied must be signaled after each entry while there are
// feeds.
func (r *Runner) Run(ctx context.Context, applied <-chan struct{}) {
	defer r.turns.Wait()
	for ctx.Err() == nil {
		began := time.Now()
		r.node.View(r.poll)
		idleDelay := min(idleFactor*time.Since(began), idleDelayMax)
		r.buildRound(ctx)
		finished := r.round
		r.round = round{}
		r.propose(ctx, finished.turns)
		if finished.size.jobs == 0 {
			sleep(ctx, idleDelay)
		}
		// A virtual host is not polled during its turn, so it may have missed an entry.
		if len(finished.turns) == 0 {
			r.awaitWork(ctx, applied)
		}
	}
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

// poll tells the tenants what has changed. It takes constant time for each feed.
func (r *Runner) poll(s *fsm.State) {
	r.stamps = s.AppendFeedStamps(r.stamps[:0])
	clear(r.tenants)
	r.tenants = r.tenants[:0]
	keptBytesMax := min(keptBytesPerVHost, keptBytesTotal/max(len(r.byName), 1))
	for rest := r.stamps; len(rest) > 0; {
		vhost, count := rest[0].VHost, 1
		for count < len(rest) && rest[count].VHost == vhost {
			count++
		}
		t := r.byName[vhost]
		if t == nil {
			t = &tenant{node: r.node, vhost: vhost}
			r.byName[vhost] = t
		}
		if !t.inTurn {
			t.keptBytesMax = keptBytesMax
			t.observe(s, rest[:count])
		}
		r.tenants = append(r.tenants, t)
		rest = rest[count:]
	}
	if len(r.byName) > len(r.tenants) {
		clear(r.byName)
		for _, t := range r.tenants {
			r.byName[t.vhost] = t
		}
	}
}

// buildRound gives turns to the tenants that are due, until the round is full. It continues after
// the tenant that the previous round asked last, so that a backlog does not delay the others.
func (r *Runner) buildRound(ctx context.Context) {
	for len(r.done) > 0 && !r.round.size.fillsRound() {
		r.join(<-r.done)
	}
	for range r.tenants {
		if r.round.size.fillsRound() || r.running == turnsMax {
			return
		}
		r.next = (r.next + 1) % len(r.tenants)
		t := r.tenants[r.next]
		if now := time.Now(); !t.inTurn && hasCome(t.dueAt(now), now) {
			r.runTurn(ctx, t)
		}
	}
}

// runTurn starts a turn, and waits a moment for it.
func (r *Runner) runTurn(ctx context.Context, t *tenant) {
	t.inTurn = true
	r.running++
	r.turns.Go(func() { r.done <- t.takeTurn(ctx) })
	patience := time.After(turnPatience)
	for !r.round.size.fillsRound() {
		select {
		case finished := <-r.done:
			r.join(finished)
			if finished.tenant == t {
				return
			}
		case <-patience:
			return
		}
	}
}

// join adds a finished turn to the round.
func (r *Runner) join(t *turn) {
	r.running--
	r.round.turns = append(r.round.turns, t)
	r.round.size.jobs += t.size.jobs
	r.round.size.bytes += t.size.bytes
}

// propose proposes the steps of turns, and ends those turns.
func (r *Runner) propose(ctx context.Context, turns []*turn) {
	var steps []*command.StepFeed
	var last *tenant
	for _, t := range turns {
		t.tenant.inTurn = false
		if len(t.steps) > 0 {
			steps, last = append(steps, t.steps...), t.tenant
		}
	}
	if last == nil {
		return
	}
	err := r.node.Propose(ctx, steps)
	if err != nil {
		r.logger.Debug("feed steps failed", "error", err)
		// A refusal concerns only the last tenant. If the jobs of another one were not enqueued
		// either, its steppers notice that and back off.
		last.rest(retryDelay)
	}
}

// awaitWork waits until a turn has finished, or a tenant may be due.
func (r *Runner) awaitWork(ctx context.Context, applied <-chan struct{}) {
	now := time.Now()
	var dueAt time.Time
	for _, t := range r.tenants {
		if !t.inTurn {
			dueAt = earliest(dueAt, t.dueAt(now))
		}
	}
	var due <-chan time.Time
	if !dueAt.IsZero() && r.running < turnsMax {
		due = time.After(dueAt.Sub(now))
	}
	select {
	case finished := <-r.done:
		r.join(finished)
	case <-applied:
	case <-due:
	case <-ctx.Done():
	}
}
