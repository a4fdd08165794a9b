package http

import (
	"context"
	"sync"

	"github.com/triagemq/triagemq/transport/httpport"
)

// poolKind names a group of routes that share a limit on concurrent requests. The groups are
// separate so that, for example, publishes that wait for a memory alarm do not keep an operator
// from clearing it. A request is in its pool only while its handler runs, never while it waits for
// the client.
type poolKind uint8

const (
	lookupPool  poolKind = iota // small reads
	searchPool                  // scans of all queues or messages
	reportPool                  // reads that hold all objects of a kind in memory
	changePool                  // changes, which wait for the log
	messagePool                 // publishing and getting messages
	streamPool                  // scans of streams, which read from disk
	scrapePool                  // the metrics summary, which needs no login
	signOnPool                  // requests that wait for an identity provider
	waitPool                    // requests that wait for the end of a job

	poolKinds = iota
)

// newPools sizes the pools for the memory that the configuration allows.
func newPools(cfg *Config) (pools [poolKinds]*pool) {
	for kind, size := range [poolKinds]int{
		lookupPool: 64, searchPool: 8, changePool: 32, messagePool: 128, streamPool: 3, scrapePool: 1,
		signOnPool: 16, reportPool: min(max(cfg.BodyBytesMax/(16<<20), 2), 8), waitPool: waitingRequestsMax(cfg),
	} {
		pools[kind] = &pool{slots: make(chan struct{}, size), users: map[string]*userShare{}}
	}
	return pools
}

// pool admits requests in the order of their arrival. One user may fill three quarters of it, so
// that others do not have to wait behind that user's requests.
type pool struct {
	slots chan struct{}

	mu    sync.Mutex // guards users
	users map[string]*userShare
}

type userShare struct {
	slots    chan struct{}
	requests int // waiting or running
}

// enterPool waits for a slot in a pool. Cheap requests without a login need no slot, so that health
// probes are answered whatever else the node is doing.
func (r *request) enterPool(kind poolKind) (leave func(), err error) {
	if !r.loggedIn() && kind == lookupPool {
		return func() {}, nil
	}
	ctx, cancel := context.WithTimeout(r.ctx(), httpport.AdmissionTimeout)
	defer cancel()
	leavePool, entered := r.server.pools[kind].enter(ctx, r.identity.User)
	if !entered {
		return nil, busy("this node is handling too many requests of this kind; try again shortly")
	}
	before := r.exchange.Conn.SetState(httpport.Working)
	return func() {
		r.exchange.Conn.SetState(before)
		leavePool()
	}, nil
}

func (p *pool) enter(ctx context.Context, user string) (leave func(), entered bool) {
	share := p.shareOf(user)
	if !acquire(ctx, share.slots) {
		p.release(user, share)
		return nil, false
	}
	if !acquire(ctx, p.slots) {
		<-share.slots
		p.release(user, share)
		return nil, false
	}
	return func() {
		<-p.slots
		<-share.slots
		p.release(user, share)
	}, true
}

func (p *pool) shareOf(user string) *userShare {
	p.mu.Lock()
	defer p.mu.Unlock()
	share := p.users[user]
	if share == nil {
		share = &userShare{slots: make(chan struct{}, max(cap(p.slots)*3/4, 1))}
		p.users[user] = share
	}
	share.requests++
	return share
}

func (p *pool) release(user string, share *userShare) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if share.requests--; share.requests == 0 {
		delete(p.users, user)
	}
}

// acquire takes a slot of a semaphore. It takes a free one even if ctx has ended.
func acquire(ctx context.Context, slots chan struct{}) bool {
	select {
	case slots <- struct{}{}:
		return true
	default:
	}
	select {
	case slots <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}
