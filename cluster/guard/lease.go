package guard

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// leaseTicks is the number of ticks in Lease.Timeout.
const leaseTicks = 10

// Lease makes a leader step down when it has run for Timeout without a response from a quorum.
//
// Raft's own lease also counts the time in which the leader's process did not run, and so blames
// the followers for the leader's own pause:
//
//  1. The leader is paused for 200 ms by the scheduler or the garbage collector.
//  2. It resumes, and checks its lease before it has sent a heartbeat or read a response.
//  3. It steps down, although no follower has missed it. Nobody leads until a follower times out.
//
// A Lease counts the ticks of a time.Ticker instead, which drops the ticks that a paused process
// misses. Raft's LeaderLeaseTimeout must be at least Timeout. After a pause longer than
// LeaderLeaseTimeout, raft still steps down, and seekReelection then starts the next election.
//
// Safety does not depend on either lease, because each commit and each read index needs responses
// from a quorum. Stepping down only frees the votes of the leader and of a minority that follows
// it.
type Lease struct {
	Timeout time.Duration
	// Self is the ID of the local raft.
	Self raft.ServerID
	// Servers returns raft's latest configuration.
	Servers func() []raft.Server
	// Expired is called when raft has been told to step down.
	Expired func(term uint64)
	// Candidacy returns the local raft's pre-vote request for the term after the given one. It
	// returns nil unless raft is a follower in the given term and has no leader. The field is
	// optional. Without it, a leader that steps down after a pause waits for raft's timeouts.
	Candidacy func(term uint64) *raft.RequestPreVoteRequest
	// Reelecting is called when this node, which led the given term, has started an election. It
	// must be set if Candidacy is.
	Reelecting func(term uint64)
}

// silence counts the ticks since each server last responded.
type silence struct {
	mu    sync.Mutex // guards ticks
	ticks map[raft.ServerID]int
}

func (s *silence) restart() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ticks = map[raft.ServerID]int{}
}

func (s *silence) heard(id raft.ServerID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.ticks, id)
}

// tick counts one tick, and reports whether a quorum has responded within the lease. The first tick
// after a response ends only a part of an interval, so the lease expires after one more tick.
func (s *silence) tick(self raft.ServerID, servers []raft.Server) (hasQuorum bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	voters, responsive := 0, 0
	for _, server := range servers {
		if server.ID != self {
			s.ticks[server.ID]++
		}
		if server.Suffrage != raft.Voter {
			continue
		}
		voters++
		if s.ticks[server.ID] <= leaseTicks {
			responsive++
		}
	}
	return 2*responsive > voters
}

// startLease tells watchLeases that raft replicates in term. It does not block.
func (t *Transport) startLease(term uint64) {
	select {
	case t.leaseTerms <- term:
	default: // a lease is being watched; if it is an older one, raft's next request will get through
	}
}

// watchLeases enforces Hooks.Lease in each term that the local raft leads.
func (t *Transport) watchLeases() {
	for {
		select {
		case term := <-t.leaseTerms:
			t.watchLease(term)
		case <-t.closing:
			return
		}
	}
}

// watchLease returns when raft no longer leads term, or has been told to step down. If raft stopped
// leading just after a pause, watchLease first calls seekReelection.
func (t *Transport) watchLease(term uint64) {
	lease := t.hooks.Lease
	t.silence.restart()
	ticker := time.NewTicker(lease.Timeout / leaseTicks)
	defer ticker.Stop()
	// stepDown is nil while the leader has a quorum. Raft may be busy until the quorum is back.
	var stepDown chan<- raft.RPC
	request := stepDownRequest(term)
	lastTick, resumed := time.Now(), time.Time{}
	for {
		select {
		case <-ticker.C:
		case stepDown <- request:
			lease.Expired(term)
			return
		case <-t.closing:
			return
		}
		_, leads := t.hooks.Leads(term)
		now := time.Now()
		if now.Sub(lastTick) > lease.Timeout/2 {
			resumed = now // Ticks were missed, so the process was paused.
		}
		lastTick = now
		if !leads {
			if lease.Candidacy != nil && now.Sub(resumed) < lease.Timeout {
				t.seekReelection(term)
			}
			return
		}
		stepDown = t.requests
		if t.silence.tick(lease.Self, lease.Servers()) {
			stepDown = nil
		}
	}
}

// stepDownRequest returns a heartbeat that names no leader. It makes the leader of term a follower
// in the same term. Raft ignores it in any later term.
func stepDownRequest(term uint64) raft.RPC {
	return raft.RPC{
		Command:  &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: protocolVersion}, Term: term},
		RespChan: make(chan raft.RPCResponse, 1),
	}
}
