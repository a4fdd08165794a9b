package fsm

import (
	"fmt"
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/internal/batch"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/job"
	"github.com/triagemq/triagemq/fsm/store"
)

// JobSearch finds the queued and running jobs that have a given ID or belong to a given batch, for
// a command that acts on them. It works in short steps, between which the state changes. Unlike a
// walk for a list, it must not miss a job that is delivered, retried or moved meanwhile:
//
//   - Each list of messages has two cursors. One passes the queued messages by ID, and the other
//     the unacked ones by delivery. A step advances the first only after it has brought the second
//     to its end, so a job that is unacked when the first one passes its ID has been seen.
//   - A job that moves to another queue gets a new ID there, which is ahead of every cursor. The
//     search therefore makes several rounds, of which the later ones see only new messages.
type JobSearch struct {
	Who Principal
	ID  string // one of the job's IDs, or the ID of its message
	// Batch is the serial of a batch. If it is set, the search ignores ID, and finds the pending
	// members that have not been canceled yet.
	Batch uint64
	// MoreBatches has the serials of other batches whose members the search finds, in addition to
	// those of Batch.
	MoreBatches map[uint64]bool
	// Queue limits the search to the jobs that are in a queue, or are waiting elsewhere to enter
	// it. If it is empty, the search covers all queues that the user may read.
	Queue       string
	OnlyRunning bool
	// Skipped is set by the search. It says why a job with the ID is missing from the result.
	Skipped string

	cursors    map[uint64]*searchCursor // by serial of the generation
	pending    []uint64                 // the serials of the targets that this round has yet to pass
	roundIndex uint64                   // later messages are left to the next round
	rounds     int                      // those that have begun
}

type searchCursor struct {
	queued  store.ID
	unacked store.Position
}

// FoundJob is a message that a JobSearch has found.
type FoundJob struct {
	Queue    string
	BoundFor string // see command.CancelJobs
	Place    command.Place
	Awaits   ObjectName // the batch for which it waits as its completion job, or the zero value
}

const (
	// searchRounds is the number of rounds of a search that needs more than one step.
	searchRounds = 3
	// These constants limit a step, and with it the size of the command that follows.
	searchStepMessages   = 500
	searchStepFoundBytes = 4 << 20
	// searchUnackedMax limits the unacked messages that a step passes to find its cursor again.
	searchUnackedMax = 4000
)

// Continue gives a finished search more rounds, to follow a job that has moved since it was found.
func (c *JobSearch) Continue() { c.rounds = 0 }

// searchStep is the state of one call of SearchJobs.
type searchStep struct {
	*JobSearch
	state      *State
	who        *principal
	place      store.ID // the zero ID unless JobSearch.ID has the form of one
	forecaster forecaster

	left       int // the messages and queues that the step may still look at
	found      []FoundJob
	foundBytes int
}

// SearchJobs takes one step of a search. It returns the jobs that this step has found, which may
// repeat earlier ones. If code is not OK, the search has failed for the reason in text.
func (s *State) SearchJobs(c *JobSearch) (found []FoundJob, done bool, code Code, text string) {
	step := searchStep{JobSearch: c, state: s, who: s.resolve(c.Who), place: store.ParseID(c.ID), left: searchStepMessages}
	if r := step.checkAccess(); r != nil {
		return nil, true, r.Code, r.Text
	}
	done = step.run()
	return step.found, done, OK, ""
}

func (p *searchStep) checkAccess() *refusal {
	switch {
	case p.who == nil:
		return kernel.NoVHost(p.Who.VHost)
	case p.Queue == "":
		return nil
	}
	q, r := p.who.accessMoveSource(p.Queue)
	if r == nil {
		p.Queue = q.name // The lookup ignores line breaks.
	}
	return r
}

func (p *searchStep) run() (done bool) {
	if p.cursors == nil {
		p.cursors = map[uint64]*searchCursor{}
	}
	isWholeRound := len(p.pending) == 0
	if isWholeRound {
		p.beginRound()
	}
	for len(p.pending) > 0 {
		if p.isSpent() || !p.searchTarget(p.pending[0]) {
			return false
		}
		p.pending = p.pending[1:]
	}
	return isWholeRound || p.rounds >= searchRounds
}

func (p *searchStep) beginRound() {
	p.rounds++
	p.roundIndex = p.state.applied
	if p.OnlyRunning {
		p.pending = []uint64{p.who.vhost.moveSource(p.Queue).serial}
		return
	}
	p.pending = p.state.TargetSerials()
}

func (p *searchStep) isSpent() bool {
	return p.left <= 0 || p.foundBytes >= searchStepFoundBytes
}

// searchTarget continues with a queue or a delayed exchange, and reports whether it has finished.
func (p *searchStep) searchTarget(serial uint64) bool {
	q := p.state.jobSourceOf(serial)
	if q == nil || q.vhost != p.who.vhost {
		return true
	}
	p.left--
	isInScope := p.isInScope(q)
	isWaitingPlace := q.generations[0].exchange != nil || q.onlyDelays() && q.owner == nil
	if !isInScope && !isWaitingPlace {
		return true
	}
	for _, gen := range q.generations {
		if !p.searchGeneration(q, gen, isInScope) {
			return false
		}
	}
	return true
}

// isInScope reports whether the search is about all jobs in a queue or a delayed exchange.
func (p *searchStep) isInScope(q *queue) bool {
	if p.Queue != "" {
		return q.name == p.Queue
	}
	_, r := p.who.accessMoveSource(q.name)
	return r == nil && q.name != DeletedQueue
}

func (p *searchStep) searchGeneration(q *queue, gen *generation, isInScope bool) (done bool) {
	if p.Batch != 0 && !gen.holdsMembers(batch.Pending) {
		return true
	}
	cursor := p.cursors[gen.serial]
	if cursor == nil {
		cursor = &searchCursor{unacked: store.Position{Section: store.SectionHeld}}
		p.cursors[gen.serial] = cursor
	}
	next := gen.messages.Walk(cursor.unacked, searchUnackedMax, func(e store.Entry, info store.Info) bool {
		cursor.unacked.After, cursor.unacked.Near = store.ID{Index: info.Hold.Delivery}, e
		p.examine(q, e, &info, isInScope)
		return !p.isSpent()
	})
	if next.Section != store.SectionNone {
		cursor.unacked = next
		return false
	}
	if p.OnlyRunning || gen.draining {
		return true
	}
	isPastRound := false
	cursor.queued, done = p.state.store.WalkByID([]*store.Queue{gen.messages}, cursor.queued, p.left, func(e store.Entry, info store.Info) bool {
		p.examine(q, e, &info, isInScope)
		isPastRound = info.ID.Index > p.roundIndex
		return !p.isSpent() && !isPastRound
	})
	return done || isPastRound
}

// examine adds a message to the result if it is a job that the search is about.
func (p *searchStep) examine(q *queue, e store.Entry, info *store.Info, isInScope bool) {
	p.left--
	sizeBytes, matches := p.match(e, info)
	if !matches {
		return
	}
	found := FoundJob{Queue: q.name, Place: command.Place{Index: info.ID.Index, Ordinal: info.ID.Ordinal, Near: uint32(e)}}
	if b := p.state.batches.WithJob(info.ID); b != nil {
		found.Awaits = ObjectName{VHost: b.VHost, Name: b.Name, Serial: b.Serial}
	}
	if !isInScope {
		found.BoundFor = p.boundFor(q, *info)
	}
	if isInScope || found.BoundFor != "" {
		p.found = append(p.found, found)
		p.foundBytes += sizeBytes
	}
}

// match reports whether a message has the ID or the batch of the search, and returns its size. The
// search for a batch does not read the message.
func (p *searchStep) match(e store.Entry, info *store.Info) (sizeBytes int, matches bool) {
	if p.Batch != 0 {
		l := linkOf(p.state, e)
		if l.batch() != p.Batch && !p.MoreBatches[l.batch()] || l.state() != batch.Pending {
			return 0, false
		}
		isCanceled := info.Held && p.state.running.Get(info.Hold.Delivery).Canceled
		return info.SizeBytes, !isCanceled
	}
	m := p.state.store.Unchecked(info.Message)
	var identity job.Identity
	p.state.identify(&identity, e, m.Properties)
	return len(m.Properties) + len(m.Body), identity.Has(p.ID) || info.ID == p.place
}

// boundFor returns the queue in the scope of the search for which a message is waiting, or "". It
// skips a message that is bound for other queues too, which would lose their copies.
func (p *searchStep) boundFor(q *queue, info store.Info) string {
	if info.Delay.Postponed != 0 { // It has expired, and waits until its destination has room.
		info = store.Info{ID: info.ID, Message: info.Message, ExpiresMillis: 1}
	}
	queues := p.forecaster.of(p.state, q, &info).queues
	i := slices.IndexFunc(queues, p.isInScope)
	switch {
	case i < 0:
	case len(q.name) > command.ShortStringBytesMax:
		p.Skipped = "the job is waiting in a delayed exchange whose name is too long for a cancellation"
	case len(queues) > 1:
		p.Skipped = fmt.Sprintf("the job is waiting for several queues; to cancel it for all of them, name '%s' as its queue", q.name)
	default:
		return queues[i].name
	}
	return ""
}
