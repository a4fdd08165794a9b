package cluster

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/bulk"
)

const (
	aheadMax   = 2                      // at once: what they send may take some memory of the other nodes
	aheadGrace = 100 * time.Millisecond // and as long again as the majority took, for those that are slower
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
	a := aheadTransfer{lacking: map[raft.ServerID]bool{}, answers: make(chan aheadAnswer, len(servers)), leader: g.Leadership}
	ctx, cancel := context.WithCancel(ctx)
	id, large := bulk.NewID(), g.instance().large
	for _, s := range servers {
		if s.Suffrage == raft.Voter {
			a.voters++
		}
		if s.ID == raft.ServerID(g.self) {
			continue
		}
		a.lacking[s.ID] = true
		go func() {
			err := large.request(ctx, s.ID, func(to *largeSender) error { return to.Ahead(id, command) })
			a.answers <- aheadAnswer{s, err}
		}()
	}
	a.await(ctx, over)
	cancel()
	a.join() // they read from command
	if a.leaderHasIt() {
		g.contents.Describe(id, command) // the leader too: another may lead before the command is in the log
	}
}

// aheadTransfer is one command on its way.
type aheadTransfer struct {
	leader  func() (replicated.Leadership, <-chan struct{})
	voters  int
	have    int                    // of the voters, but for this node
	lacking map[raft.ServerID]bool // true: it has not got the command; asked are all in it
	heard   int
	answers chan aheadAnswer
}

type aheadAnswer struct {
	server raft.Server
	err    error
}

func (a *aheadTransfer) take(x aheadAnswer) {
	a.heard++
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
	began := time.Now()
	var enough <-chan time.Time
	for a.heard < len(a.lacking) {
		_, changed := a.leader()
		if enough == nil && 2*(a.have+1) > a.voters && a.leaderHasIt() {
			enough = time.After(time.Since(began) + aheadGrace)
		}
		select {
		case x := <-a.answers:
			a.take(x)
		case <-changed: // nobody waits for a leader that has gone
		case <-enough:
			return
		case <-over:
			return
		case <-ctx.Done():
			return
		}
	}
}

// join waits for the rest, which was broken off.
func (a *aheadTransfer) join() {
	for a.heard < len(a.lacking) {
		a.take(<-a.answers)
	}
}
