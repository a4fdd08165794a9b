package guard

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/testing/faketime"
)

const (
	testLease            = 250 * time.Millisecond
	testTick             = testLease / leaseTicks
	testHeartbeatTimeout = 2 * testLease
)

// process simulates the pauses and the network of a node's process.
type process struct {
	Inner
	resumesAt atomic.Int64 // Unix nanoseconds
	cutOff    atomic.Bool
	raft      atomic.Pointer[raft.Raft]
	expiries  atomic.Int32
}

// pause stops the process's requests and its Lease. Raft's main goroutine keeps running, so it acts
// like one that is the first to run after the pause.
func (p *process) pause(d time.Duration) { p.resumesAt.Store(time.Now().Add(d).UnixNano()) }

func (p *process) awaitResume() { <-time.After(time.Until(time.Unix(0, p.resumesAt.Load()))) }

func (p *process) AppendEntries(id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	p.awaitResume()
	if p.cutOff.Load() {
		return raft.ErrTransportShutdown
	}
	return p.Inner.AppendEntries(id, target, req, resp)
}

func (p *process) leads(term uint64) (uint64, bool) {
	p.awaitResume()
	r := p.raft.Load()
	return 0, r != nil && r.State() == raft.Leader && r.CurrentTerm() == term
}

// leaseCluster is a testCluster whose nodes run in simulated processes.
type leaseCluster struct {
	testCluster
	processes map[*node]*process
}

// startLeaseCluster starts three nodes with a Lease, or else with raft's own lease of that length.
func startLeaseCluster(t *testing.T, withLease bool) leaseCluster {
	c := leaseCluster{newTestCluster(t), map[*node]*process{}}
	for _, n := range c.testCluster {
		p := &process{Inner: n.trans.(Inner)}
		c.processes[n] = p
		n.config.HeartbeatTimeout, n.config.ElectionTimeout, n.config.LeaderLeaseTimeout = testHeartbeatTimeout, testHeartbeatTimeout, testLease
		hooks := Hooks{Leads: p.leads}
		if withLease {
			n.config.LeaderLeaseTimeout = testHeartbeatTimeout
			hooks.Lease = &Lease{
				Timeout: testLease, Self: n.id,
				Servers: func() []raft.Server { return threeServers().Servers },
				Expired: func(uint64) { p.expiries.Add(1) },
				Candidacy: func(term uint64) *raft.RequestPreVoteRequest {
					r := p.raft.Load()
					if leader, _ := r.LeaderWithID(); leader != "" || r.CurrentTerm() != term {
						return nil
					}
					return &raft.RequestPreVoteRequest{RPCHeader: header(string(n.id)), Term: term + 1, LastLogTerm: term, LastLogIndex: r.LastIndex()}
				},
				Reelecting: func(uint64) {},
			}
		}
		n.trans = NewTransport(p, hooks)
	}
	c.start(t)
	for n, p := range c.processes {
		p.raft.Store(n.raft)
	}
	return c
}

func TestPausedLeaderKeepsItsLease(t *testing.T) {
	run := func(withLease bool) (kept bool) {
		faketime.Test(t, func(t *testing.T) {
			c := startLeaseCluster(t, withLease)
			leader := c.awaitLeader(t, nil)
			term := leader.raft.CurrentTerm()
			for range 5 {
				c.processes[leader].pause(testLease * 3 / 2)
				time.Sleep(3 * time.Second)
			}
			kept = leader.raft.State() == raft.Leader && leader.raft.CurrentTerm() == term
		})
		return kept
	}
	t.Run("without guard", func(t *testing.T) {
		if run(false) {
			t.Error("raft's lease no longer counts the leader's own pauses, so Lease may be unnecessary")
		}
	})
	t.Run("with guard", func(t *testing.T) {
		if !run(true) {
			t.Error("a pause that no follower noticed caused an election")
		}
	})
}

// TestCutOffLeaderStepsDown cuts off several leaders in turn, so that one of them leads twice.
func TestCutOffLeaderStepsDown(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c := startLeaseCluster(t, true)
		for range 4 {
			leader := c.awaitLeader(t, nil)
			p, term := c.processes[leader], leader.raft.CurrentTerm()
			time.Sleep(time.Second)
			p.cutOff.Store(true)
			// The last response came at most two commit timeouts ago.
			time.Sleep(testLease - 2*leader.config.CommitTimeout)
			if state := leader.raft.State(); state != raft.Leader {
				t.Fatalf("state before the lease has expired = %v, want Leader", state)
			}
			time.Sleep(2*leader.config.CommitTimeout + testTick)
			synctest.Wait()
			if state, got := leader.raft.State(), leader.raft.CurrentTerm(); state != raft.Follower || got != term {
				t.Fatalf("one tick after the lease: %v in term %d, want Follower in term %d", state, got, term)
			}
			if address, id := leader.raft.LeaderWithID(); address != "" || id != "" {
				t.Errorf("the former leader follows %q at %q, want nobody", id, address)
			}
			if got := p.expiries.Swap(0); got != 1 {
				t.Errorf("Expired was called %d times, want 1", got)
			}
			p.cutOff.Store(false)
		}
	})
}

// TestLeaseIsRenewedWhileRaftIsBusy lets a lease expire while raft receives no requests.
func TestLeaseIsRenewedWhileRaftIsBusy(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		tr := NewTransport(newRecorder(), Hooks{
			Leads: func(uint64) (uint64, bool) { return 0, true },
			Lease: &Lease{Timeout: testLease, Self: "x", Servers: func() []raft.Server { return threeServers().Servers }, Expired: func(uint64) {}},
		})
		defer tr.Close()
		synctest.Wait()
		tr.startLease(7)
		time.Sleep(2 * testLease)
		noError(t, tr.recordContact("y", nil))
		time.Sleep(2 * testTick)
		select {
		case <-tr.Consumer():
			t.Error("raft was told to step down although the quorum is back")
		case <-time.After(testTick):
		}
	})
}

// serversNamed returns one server for each letter.
func serversNamed(voters, nonvoters string) (servers []raft.Server) {
	for _, id := range voters {
		servers = append(servers, raft.Server{ID: raft.ServerID(id), Suffrage: raft.Voter})
	}
	for _, id := range nonvoters {
		servers = append(servers, raft.Server{ID: raft.ServerID(id), Suffrage: raft.Nonvoter})
	}
	return servers
}

func TestLeaseQuorum(t *testing.T) {
	for name, c := range map[string]struct {
		voters, nonvoters, heard string // one letter for each server; the leader is x
		want                     bool
	}{
		"alone":                    {voters: "x", nonvoters: "ab", want: true},
		"two of three":             {voters: "xab", heard: "b", want: true},
		"one of three":             {voters: "xab"},
		"two of four":              {voters: "xabc", heard: "a"},
		"three of five":            {voters: "xabcd", heard: "ad", want: true},
		"only non-voters respond":  {voters: "xab", nonvoters: "cd", heard: "cd"},
		"the leader has no vote":   {voters: "abc", nonvoters: "x", heard: "a"},
		"a quorum without its own": {voters: "abc", nonvoters: "x", heard: "ab", want: true},
	} {
		servers := serversNamed(c.voters, c.nonvoters)
		var s silence
		s.restart()
		for tick := range leaseTicks {
			if !s.tick("x", servers) {
				t.Errorf("%s: the lease expired after only %d ticks", name, tick+1)
			}
		}
		for _, id := range c.heard {
			s.heard(raft.ServerID(id))
		}
		if got := s.tick("x", servers); got != c.want {
			t.Errorf("%s: has a quorum = %v, want %v", name, got, c.want)
		}
	}
}

// TestLeaseEndsWithItsTerm has a former leader, to which no server responds any more.
func TestLeaseEndsWithItsTerm(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		lease := &Lease{
			Timeout: testLease, Self: "x", Expired: func(uint64) {},
			Servers: func() []raft.Server { return threeServers().Servers },
		}
		tr := NewTransport(newRecorder(), Hooks{Lease: lease, Leads: func(uint64) (uint64, bool) { return 0, false }})
		defer tr.Close()
		synctest.Wait() // A lease starts only if its watcher is waiting.
		noError(t, tr.AppendEntries("y", "y", &raft.AppendEntriesRequest{Term: 3}, new(raft.AppendEntriesResponse)))
		select {
		case <-tr.Consumer():
			t.Error("a node that no longer leads was told to step down")
		case <-time.After(2 * testLease):
		}
	})
}
