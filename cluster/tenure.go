package cluster

import (
	"context"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
)

// tenure lasts while no other leader is known. What is asked of a leader ends with it:
//
//	A hears nobody, steps down and closes its streams. B dials A again, which takes seconds to fail. Meanwhile C is elected, and B's clients still wait.
type tenure struct {
	node  string
	lasts context.Context
	end   context.CancelFunc
}

// follow is called with Group.mu held.
func (t *tenure) follow(life context.Context, l replicated.Leadership) {
	if l.Node == "" || l.Node == t.node {
		return
	}
	if t.end != nil {
		t.end()
	}
	t.node = l.Node
	t.lasts, t.end = context.WithCancel(life)
}

// whileLeads returns a context that also ends when another node is known to lead, or the Group closes.
func (g *Group) whileLeads(ctx context.Context, leader string) (context.Context, context.CancelFunc) {
	g.mu.Lock()
	t := g.tenure
	g.mu.Unlock()
	ctx, cancel := context.WithCancelCause(ctx)
	end := func() { cancel(ErrNoLeader) }
	if t.node != leader {
		end()
		return ctx, end
	}
	stop := context.AfterFunc(t.lasts, end)
	return ctx, func() { stop(); end() }
}

// beyondTenure is whileLeads, and lasts that much longer.
func (g *Group) beyondTenure(ctx context.Context, leader string, grace time.Duration) (context.Context, context.CancelFunc) {
	leads, end := g.whileLeads(ctx, leader)
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(leads, func() { time.AfterFunc(grace, cancel) })
	return ctx, func() { stop(); end(); cancel() }
}
