package cluster

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/cluster/failover"
	"github.com/triagemq/triagemq/transport/mux"
)

// sight is what a node finds when it looks for the process of another server.
type sight int

const (
	sightUnclear sight = iota // silence, an unreachable host, any other failure: nothing follows from it
	sightThere                // it answered
	sightGone                 // nothing listens at its peer port: the host itself refused
)

func (g *Group) ask(ctx context.Context, server string, q failover.Question) (failover.Testimony, error) {
	b, err := g.call(ctx, server, callLeaderGone, q.Encode())
	if err != nil {
		return failover.Testimony{}, err
	}
	return failover.DecodeTestimony(b)
}

func (g *Group) serveQuestion(ctx context.Context, b []byte) ([]byte, error) {
	q, err := failover.DecodeQuestion(b)
	if err != nil {
		return nil, err
	}
	var t failover.Testimony
	switch q.What {
	case failover.AskPresence:
		_, term, leads := g.instance().leadership()
		t = g.testimony(leads && term == q.Term)
	case failover.AskLeader:
		t = g.testify(ctx, failover.Charge{Leader: q.Server, Term: q.Term})
		g.suspect(q.Server) // whoever noticed first, the one with the best log acts
	case failover.AskOrigin:
		t = g.testimony(g.look(ctx, q.Server) == sightGone)
	default:
		return nil, failover.ErrUndecodable
	}
	return t.Encode(), nil
}

// testimony adds what a node says of itself to its answer.
func (g *Group) testimony(yes bool) failover.Testimony {
	in := g.instance()
	t := failover.Testimony{Yes: yes, Term: in.raft.CurrentTerm(), Nonce: g.nonce}
	t.LastTerm, t.LastIndex = g.lastEntry(in.raft)
	return t
}

// lastEntry is the end of the log, or of the snapshot where the log holds nothing behind it: what votes compare. A term of 0 is unknown, and loses.
func (g *Group) lastEntry(r *raft.Raft) (term, index uint64) {
	index = r.LastIndex()
	var l raft.Log
	if g.stores.Logs.GetLog(index, &l) == nil {
		return l.Term, index
	}
	if list, err := g.stores.Snapshots.List(); err == nil && len(list) > 0 && list[0].Index == index {
		return list[0].Term, index
	}
	return 0, index
}

// QuorumGone is replicated.Peers.
func (g *Group) QuorumGone(ctx context.Context) bool {
	voters := g.voters()
	var gone atomic.Int64
	var looks sync.WaitGroup
	for _, v := range voters {
		looks.Go(func() {
			if v != g.self && g.look(ctx, v) == sightGone {
				gone.Add(1)
			}
		})
	}
	looks.Wait()
	return len(voters) > 0 && 2*int(gone.Load()) >= len(voters)
}

// lookBound keeps a look at a host that is silent short: nothing follows from silence.
const lookBound = 300 * time.Millisecond

// look dials the peer port of a server. REFUSED comes from its host: nothing listens there, the process that did has ended. A firewall may say the same, which
// is why nobody acts against another on what it alone has seen.
func (g *Group) look(ctx context.Context, server string) sight {
	ctx, cancel := context.WithTimeout(ctx, lookBound)
	defer cancel()
	c, err := g.dial(ctx, server, mux.ProtocolCall)
	switch {
	case err == nil:
		g.calls.put(server, c)
		return sightThere
	case errors.Is(err, syscall.ECONNREFUSED):
		return sightGone
	}
	return sightUnclear
}
