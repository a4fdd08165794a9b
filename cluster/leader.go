package cluster

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/readindex"
)

// leaderState holds the state of one uninterrupted period in which this node is the leader. It owns
// the queue of proposals (data that is waiting to enter the log) and the inbound streams on which
// the nodes send them. Its goroutine, the proposer, turns the queue into log entries.
//
// When a leaderState ends, the queue is dropped, and the nodes resend their unapplied proposals on
// new streams. A leaderState is never reused. If Raft still leads after an error or a failed
// transfer, a new leaderState starts in the same term.
type leaderState struct {
	g            *Group
	raft         *raft.Raft
	term         uint64
	becameReady  chan struct{}   // closed when the leader starts to accept proposals
	done         chan struct{}   // closed when the leaderState ends
	ctx          context.Context // canceled when the leaderState ends; passed to Machine.Lead
	cancel       context.CancelFunc
	proposerDone chan struct{} // closed when the proposer has stopped
	finished     chan struct{} // closed when Machine.Follow has returned

	tasks sync.WaitGroup // the autopilot and the watchers of the disk and the standbys

	wake  chan struct{} // wakes the proposer; capacity 1
	share atomic.Uint32 // the last one announced, or 0 (propose_share.go)

	mu          sync.Mutex // guards the fields below
	ready       bool       // Machine.Lead has returned, and ended is not set
	ended       bool
	cause       string
	queue       []proposal
	queueBytes  int64
	queueShrunk chan struct{} // closed and replaced when the queue shrinks
	streams     map[string]*inboundStream
	removing    map[string]bool // servers being removed, whose streams are refused
	lastContact map[string]time.Time

	notices   map[raft.ServerID]*noticeSender // used only by the proposer
	followers readindex.Followers
	startedAt time.Time
}

// leaderRetryDelay keeps a leader whose proposals fail immediately from spinning.
const leaderRetryDelay = 50 * time.Millisecond

func newLeaderState(g *Group, r *raft.Raft, term uint64) *leaderState {
	ctx, cancel := context.WithCancel(g.ctx)
	ls := &leaderState{
		g:            g,
		raft:         r,
		term:         term,
		ctx:          ctx,
		cancel:       cancel,
		becameReady:  make(chan struct{}),
		done:         make(chan struct{}),
		proposerDone: make(chan struct{}),
		finished:     make(chan struct{}),
		wake:         make(chan struct{}, 1),
		queueShrunk:  make(chan struct{}),
		streams:      map[string]*inboundStream{},
		removing:     map[string]bool{},
		lastContact:  map[string]time.Time{},
		notices:      map[raft.ServerID]*noticeSender{},
		startedAt:    time.Now(),
	}
	ls.followers = readindex.Followers{Follows: ls.isFollowedBy, Over: ls.done, Go: g.spawn}
	return ls
}

// run is the goroutine of a leaderState. It acts as the proposer, and cleans up when the leadership
// ends.
func (ls *leaderState) run() {
	defer ls.g.recheckLeadership()
	defer close(ls.finished)
	ctx, cancel := context.WithCancel(ls.g.ctx)
	defer cancel()
	led, err := ls.lead(ctx)
	ls.end(causeOf(err))
	close(ls.proposerDone)
	cancel()
	ls.tasks.Wait()
	if led {
		ls.g.machine.Follow()
		ls.g.log.Info("this node is no longer the leader", "term", ls.term, "cause", ls.endCause())
	}
	if err != nil {
		select {
		case <-time.After(leaderRetryDelay):
		case <-ls.g.ctx.Done():
		}
	}
}

// lead waits for the barrier, calls Machine.Lead, and runs the proposer until the leaderState ends.
// led reports whether Machine.Lead was called.
func (ls *leaderState) lead(ctx context.Context) (led bool, err error) {
	// Watch the disk from the start, because the barrier is the first write that can hang.
	ls.tasks.Go(func() { ls.g.handover.WatchDisk(ctx) })
	if err := ls.barrier(); err != nil {
		return false, err
	}
	ls.g.machine.Lead(ls.ctx, ls.term)
	ls.markReady()
	ls.g.recheckLeadership()
	ls.g.log.Info("this node is now the leader", "term", ls.term)
	autopilot := ls.continueAutopilot()
	ls.tasks.Go(func() { autopilot.Run(ctx) })
	ls.tasks.Go(func() { ls.watchStandbys(ctx) })
	return true, ls.runProposer()
}

func causeOf(err error) string {
	if err == nil {
		return "over"
	}
	return err.Error()
}

var errTermChanged = errors.New("the term has changed")

// barrier waits until the Machine has applied everything that earlier leaders committed.
func (ls *leaderState) barrier() error {
	if err := ls.raft.Barrier(0).Error(); err != nil {
		return err
	}
	if ls.raft.CurrentTerm() != ls.term || ls.raft.State() != raft.Leader {
		return errTermChanged
	}
	return nil
}

// markReady starts accepting proposals, unless the leaderState has already ended.
func (ls *leaderState) markReady() {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if !ls.ended {
		ls.ready = true
		close(ls.becameReady)
	}
}

// isReady reports whether the leader currently accepts proposals.
func (ls *leaderState) isReady() bool {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	return ls.ready
}

// end stops accepting proposals, closes all inbound streams and drops the queue. Only the first
// cause is kept.
func (ls *leaderState) end(cause string) {
	ls.mu.Lock()
	if ls.ended {
		ls.mu.Unlock()
		return
	}
	ls.ended, ls.ready, ls.cause = true, false, cause
	// The buffers are not returned to the pool, because the proposer may be reading one.
	ls.queue, ls.queueBytes = nil, 0
	for _, in := range ls.streams {
		in.closeLocked("the node is no longer the leader: " + cause)
	}
	close(ls.done)
	ls.cancel()
	ls.mu.Unlock()
	ls.g.recheckLeadership()
}

func (ls *leaderState) endCause() string {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	return ls.cause
}

func (ls *leaderState) isFinished() bool {
	select {
	case <-ls.finished:
		return true
	default:
		return false
	}
}

func (ls *leaderState) recordContact(server string) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	ls.lastContact[server] = time.Now()
}

// watchLeadership calls syncLeadership whenever Raft's state may have changed.
func (g *Group) watchLeadership() {
	tick := time.NewTicker(leadershipPollInterval)
	defer tick.Stop()
	for g.ctx.Err() == nil {
		g.syncLeadership()
		select {
		case <-g.raftEvents: // only a hint, so dropped observations do no harm
		case <-g.recheck:
		case <-tick.C:
		case <-g.ctx.Done():
		}
	}
}

// leadershipPollInterval bounds the delay if an observation from Raft is dropped.
const leadershipPollInterval = 200 * time.Millisecond

// syncLeadership starts or ends the leaderState to match Raft's state, and publishes the result for
// Leadership.
func (g *Group) syncLeadership() {
	in := g.instance()
	leader, term, leads := in.leadership()
	if leads {
		leader = g.self
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.claimedBy != "" {
		leader = ""
	}
	if g.fence.record.Fence != nil {
		leader, leads = "", false
	}
	if ls := g.leader; ls != nil {
		if !leads || term != ls.term {
			ls.end("leadership lost")
		}
		if ls.isFinished() {
			g.leader = nil
		}
	}
	if g.leader == nil && leads && g.pauses == 0 && g.ctx.Err() == nil {
		g.progress.begin(term, in.raft.LastIndex())
		g.leader = newLeaderState(g, in.raft, term)
		g.wg.Go(g.leader.run)
	}
	g.setLeadershipLocked(replicated.Leadership{Node: leader, Term: term, Self: g.leader != nil && g.leader.isReady()})
}

// setLeadershipLocked publishes l and wakes the callers that wait on Leadership. It closes the
// stream to the leader if the term or the leader has changed. A leader that is briefly unknown does
// not close the stream, because the stream's heartbeats detect a real failure.
func (g *Group) setLeadershipLocked(l replicated.Leadership) {
	if s := g.stream; s != nil && (l.Term != s.term || l.Node != "" && l.Node != s.leader) {
		s.closeWithCause("the leader changed")
		g.stream = nil
	}
	if l == g.leadership {
		return
	}
	g.leadership = l
	g.leaderCtx.update(g.ctx, l)
	close(g.leadershipChanged)
	g.leadershipChanged = make(chan struct{})
}

// pauseLeading ends the current leaderState and waits until its proposer has stopped. No new
// leaderState starts until resumeLeading is called. It returns the context's error if the entry in
// flight is still waiting for other nodes' disks, and the caller must call resumeLeading even then.
//
// pauseLeading does not wait for Machine.Follow. Follow waits for the leader's tasks, and one of
// those may be the caller that is transferring leadership.
func (g *Group) pauseLeading(ctx context.Context) error {
	g.mu.Lock()
	g.pauses++
	ls := g.leader
	g.mu.Unlock()
	if ls == nil {
		return nil
	}
	ls.end("transferring leadership")
	select {
	case <-ls.proposerDone:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (g *Group) resumeLeading() {
	g.mu.Lock()
	g.pauses--
	g.mu.Unlock()
	g.recheckLeadership()
}

func (g *Group) recheckLeadership() {
	select {
	case g.recheck <- struct{}{}:
	default:
	}
}

// readyLeader returns the current leaderState if it accepts proposals, and nil otherwise.
func (g *Group) readyLeader() *leaderState {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.leader != nil && g.leader.isReady() {
		return g.leader
	}
	return nil
}

// recordContact records that server has just responded, if this node is the leader.
func (g *Group) recordContact(server string) {
	g.mu.Lock()
	ls := g.leader
	g.mu.Unlock()
	if ls != nil {
		ls.recordContact(server)
	}
}

// isAlive reports whether the leader has had contact with server, on a stream or through Raft,
// within the heartbeat timeout. A live server responds to about ten heartbeats in that time.
func (ls *leaderState) isAlive(server string) bool {
	return server == ls.g.self || time.Since(ls.lastContactWith(server)) < ls.g.cfg.HeartbeatTimeout
}

func (ls *leaderState) lastContactWith(server string) time.Time {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	return ls.lastContact[server]
}

// servers returns the servers in the latest configuration, which may be uncommitted.
func (ls *leaderState) servers() []raft.Server {
	f := ls.raft.GetConfiguration()
	if f.Error() != nil {
		return nil
	}
	return f.Configuration().Servers
}

func (ls *leaderState) isMember(server string) bool {
	for _, s := range ls.servers() {
		if string(s.ID) == server {
			return true
		}
	}
	return false
}
