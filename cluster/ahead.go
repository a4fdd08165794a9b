package cluster

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/bulk"
)

const (
	aheadMax   = 2                      // at once: what they send may take some memory of the other nodes
	aheadGrace = 100 * time.Millisecond // and as long again as the majority took, for those that are slower
	aheadLate  = 2 * time.Second        // see latecomers
)

// SendAhead gives a large command to the other servers before it goes into the log. An entry is replicated as a whole, and all behind it wait: 16 MiB take half a minute through a link of
// 10 Mbit/s. What was sent ahead is left out of the item and of the entry on their way, see bulk.Contents. It returns when the leader and a majority have it and the others have had their
// time, or cannot get it; when ctx ends; and when over is closed. Those that lack it then get it with the entry.
func (g *Group) SendAhead(ctx context.Context, over <-chan struct{}, command []byte) {
	servers := g.configuration()
	if len(servers) < 2 {
		return
	}
	select {
	case g.ahead <- struct{}{}:
		defer func() { <-g.ahead }()
	case <-ctx.Done():
		return
	case <-over:
		return
	}
	id, large := bulk.NewID(), g.instance().large
	a := aheadTransfer{leader: g.Leadership, late: &g.late, send: func(ctx context.Context, to raft.ServerID) error {
		return large.request(ctx, to, func(s *largeSender) error { return s.Ahead(id, command) })
	}}
	a.run(ctx, over, raft.ServerID(g.self), servers)
	if a.leaderHasIt() {
		g.contents.Describe(id, command) // the leader too: another may lead before the command is in the log
	}
}

// latecomers are the servers that have let their time pass within aheadLate. They are sent a command only where the others have not made a majority within aheadGrace: waiting
// for a follower that stands still would hold each node to twenty large messages a second. Any goroutine; the zero value is ready.
type latecomers struct {
	mu sync.Mutex // guards at
	at map[raft.ServerID]time.Time
}

func (l *latecomers) add(id raft.ServerID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.at == nil {
		l.at = map[raft.ServerID]time.Time{}
	}
	maps.DeleteFunc(l.at, func(_ raft.ServerID, at time.Time) bool { return time.Since(at) >= aheadLate }) // servers come and go
	l.at[id] = time.Now()
}

func (l *latecomers) has(id raft.ServerID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Since(l.at[id]) < aheadLate
}

// aheadTransfer is one command on its way.
type aheadTransfer struct {
	leader func() (replicated.Leadership, <-chan struct{})
	late   *latecomers
	send   func(context.Context, raft.ServerID) error

	voters  int
	have    int                    // of the voters, but for this node
	lacking map[raft.ServerID]bool // true: it has not got the command
	putOff  []raft.Server          // latecomers that are not sent it yet
	sending map[raft.ServerID]bool
	answers chan aheadAnswer
}

type aheadAnswer struct {
	server raft.Server
	err    error
}

// run returns when nothing is being sent any more.
func (a *aheadTransfer) run(ctx context.Context, over <-chan struct{}, self raft.ServerID, servers []raft.Server) {
	a.lacking, a.sending, a.answers = map[raft.ServerID]bool{}, map[raft.ServerID]bool{}, make(chan aheadAnswer, len(servers))
	ctx, cancel := context.WithCancel(ctx)
	lead, _ := a.leader()
	for _, s := range servers {
		if s.Suffrage == raft.Voter {
			a.voters++
		}
		if s.ID == self {
			continue
		}
		if a.lacking[s.ID] = true; a.late.has(s.ID) && s.ID != raft.ServerID(lead.Node) {
			a.putOff = append(a.putOff, s)
		} else {
			a.begin(ctx, s)
		}
	}
	a.await(ctx, over)
	cancel()
	for len(a.sending) > 0 {
		a.take(<-a.answers)
	}
}

func (a *aheadTransfer) begin(ctx context.Context, s raft.Server) {
	a.sending[s.ID] = true
	go func() { a.answers <- aheadAnswer{s, a.send(ctx, s.ID)} }()
}

func (a *aheadTransfer) take(x aheadAnswer) {
	delete(a.sending, x.server.ID)
	a.lacking[x.server.ID] = x.err != nil
	if x.err == nil && x.server.Suffrage == raft.Voter {
		a.have++
	}
}

func (a *aheadTransfer) leaderHasIt() bool {
	lead, _ := a.leader()
	return !a.lacking[raft.ServerID(lead.Node)]
}

func (a *aheadTransfer) await(ctx context.Context, over <-chan struct{}) {
	began, needed := time.Now(), time.After(aheadGrace)
	var enough <-chan time.Time
	for {
		_, changed := a.leader()
		if enough == nil && 2*(a.have+1) > a.voters && a.leaderHasIt() {
			enough, a.putOff = time.After(time.Since(began)+aheadGrace), nil
		}
		if len(a.sending)+len(a.putOff) == 0 {
			return
		}
		select {
		case x := <-a.answers:
			a.take(x)
		case <-changed: // nobody waits for a leader that has gone
		case <-needed:
			for _, s := range a.putOff {
				a.begin(ctx, s)
			}
			a.putOff = nil
		case <-enough:
			for id := range a.sending {
				a.late.add(id)
			}
			return
		case <-over:
			return
		case <-ctx.Done():
			return
		}
	}
}
