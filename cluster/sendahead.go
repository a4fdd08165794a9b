package cluster

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/bulk"
	"github.com/triagemq/triagemq/cluster/guard"
)

const (
	// maxConcurrentSendAheads bounds the memory that this node's commands take on other nodes.
	maxConcurrentSendAheads = 2
	// sendAheadGrace is part of the grace period for slower servers. Once a majority has the
	// command, the other servers get as much time again as the majority took, plus sendAheadGrace.
	sendAheadGrace = 100 * time.Millisecond
	// slowPeerPenalty is how long a server stays in slowPeers.
	slowPeerPenalty = 2 * time.Second
)

// SendAhead sends a large command to the other servers before it is proposed. An entry is
// replicated as a whole and blocks all later entries, and 16 MiB take half a minute on a 10 Mbit/s
// link. Once a command has been sent ahead, its proposal and its entry carry only a reference to it
// on the network (see bulk.Cache).
//
// SendAhead returns once the leader and a majority have the command and the other servers have had
// their grace period. It also returns when all transfers have ended, when ctx is done, and when
// abort is closed. A server that lacks the command receives it with the entry. Passive standbys
// always do, because no publisher may wait for their link.
func (g *Group) SendAhead(ctx context.Context, abort <-chan struct{}, command []byte) {
	layout := g.machine.Layout()
	servers := slices.DeleteFunc(slices.Clone(g.configuration()), func(s raft.Server) bool { return isPassive(layout, s) })
	if len(servers) < 2 {
		return
	}
	select {
	case g.sendAheadSlots <- struct{}{}:
		defer func() { <-g.sendAheadSlots }()
	case <-ctx.Done():
		return
	case <-abort:
		return
	}
	id, transport := bulk.NewID(), g.instance().bulk
	a := aheadTransfer{leader: g.Leadership, slow: &g.slowPeers, send: func(ctx context.Context, to raft.ServerID) error {
		return guard.PastBroken(func() error {
			return transport.request(ctx, to, func(s *bulkConn) error { return s.Ahead(id, command) })
		})
	}}
	a.run(ctx, abort, raft.ServerID(g.self), servers)
	if a.leaderHasIt() {
		// Keep a copy, so that this node can send a reference in place of the command. Do so even
		// on the leader, because leadership may change before the command is in the log.
		g.aheadCache.Describe(id, command)
	}
}

// slowPeers is the set of servers that missed their grace period within the last slowPeerPenalty.
// They receive a command only if the other servers have not formed a majority within
// sendAheadGrace. Waiting for a hung follower every time would limit each node to 20 large messages
// per second.
//
// The zero value is ready to use, and it is safe for concurrent use.
type slowPeers struct {
	mu       sync.Mutex // guards markedAt
	markedAt map[raft.ServerID]time.Time
}

func (p *slowPeers) add(id raft.ServerID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.markedAt == nil {
		p.markedAt = map[raft.ServerID]time.Time{}
	}
	// Delete expired entries, so that removed servers do not accumulate.
	maps.DeleteFunc(p.markedAt, func(_ raft.ServerID, at time.Time) bool { return time.Since(at) >= slowPeerPenalty })
	p.markedAt[id] = time.Now()
}

func (p *slowPeers) has(id raft.ServerID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Since(p.markedAt[id]) < slowPeerPenalty
}

// aheadTransfer is the state of one SendAhead call.
type aheadTransfer struct {
	leader func() (replicated.Leadership, <-chan struct{})
	slow   *slowPeers
	send   func(context.Context, raft.ServerID) error

	voters     int
	votersDone int                    // other voters that have the command
	missing    map[raft.ServerID]bool // true until the server has the command
	deferred   []raft.Server          // slow peers whose transfer has not started
	sending    map[raft.ServerID]bool
	results    chan aheadResult
}

type aheadResult struct {
	server raft.Server
	err    error
}

// run sends the command to all servers except self. It returns when all of its goroutines have
// finished.
func (a *aheadTransfer) run(ctx context.Context, abort <-chan struct{}, self raft.ServerID, servers []raft.Server) {
	a.missing, a.sending, a.results = map[raft.ServerID]bool{}, map[raft.ServerID]bool{}, make(chan aheadResult, len(servers))
	ctx, cancel := context.WithCancel(ctx)
	lead, _ := a.leader()
	for _, s := range servers {
		if s.Suffrage == raft.Voter {
			a.voters++
		}
		if s.ID == self {
			continue
		}
		if a.missing[s.ID] = true; a.slow.has(s.ID) && s.ID != raft.ServerID(lead.Node) {
			a.deferred = append(a.deferred, s)
		} else {
			a.startSending(ctx, s)
		}
	}
	a.await(ctx, abort)
	cancel()
	for len(a.sending) > 0 {
		a.record(<-a.results)
	}
}

func (a *aheadTransfer) startSending(ctx context.Context, s raft.Server) {
	a.sending[s.ID] = true
	go func() { a.results <- aheadResult{s, a.send(ctx, s.ID)} }()
}

func (a *aheadTransfer) record(result aheadResult) {
	delete(a.sending, result.server.ID)
	a.missing[result.server.ID] = result.err != nil
	if result.err == nil && result.server.Suffrage == raft.Voter {
		a.votersDone++
	}
}

func (a *aheadTransfer) leaderHasIt() bool {
	lead, _ := a.leader()
	return !a.missing[raft.ServerID(lead.Node)]
}

// await collects results until all transfers have ended or it is time to give up on the remaining
// ones.
func (a *aheadTransfer) await(ctx context.Context, abort <-chan struct{}) {
	began, startDeferred := time.Now(), time.After(sendAheadGrace)
	var giveUp <-chan time.Time
	for {
		_, changed := a.leader()
		if giveUp == nil && 2*(a.votersDone+1) > a.voters && a.leaderHasIt() {
			giveUp, a.deferred = time.After(time.Since(began)+sendAheadGrace), nil
		}
		if len(a.sending)+len(a.deferred) == 0 {
			return
		}
		select {
		case result := <-a.results:
			a.record(result)
		case <-changed: // check again, so as not to wait for a former leader
		case <-startDeferred:
			for _, s := range a.deferred {
				a.startSending(ctx, s)
			}
			a.deferred = nil
		case <-giveUp:
			for id := range a.sending {
				a.slow.add(id)
			}
			return
		case <-abort:
			return
		case <-ctx.Done():
			return
		}
	}
}
