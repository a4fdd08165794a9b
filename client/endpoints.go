package client

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// endpoints is the set of known node addresses: those from Config and those learned from the
// cluster.
type endpoints struct {
	mu      sync.Mutex // guards the fields below
	list    []endpoint
	dialing map[*pendingDial]bool // dials that have not completed

	inactiveAt time.Time // when a standby or a fenced node last answered
}

// pendingDial is a dial in progress.
type pendingDial struct {
	addr  string
	since time.Time
}

type endpoint struct {
	addr     string // host:port
	learned  bool   // reported by the cluster rather than configured
	failedAt time.Time
}

const (
	endpointsMax        = 64
	recentFailureWindow = 10 * time.Second
	// inactiveWindow covers the restart of a standby that is being promoted.
	inactiveWindow = 5 * time.Minute
)

func newEndpoints(addrs []string) *endpoints {
	e := &endpoints{dialing: map[*pendingDial]bool{}}
	for _, addr := range addrs {
		e.list = append(e.list, endpoint{addr: addr})
	}
	return e
}

// order returns the addresses in the order in which to dial them: configured ones, then learned
// ones, then those that failed recently. The first two groups are shuffled, so that clients spread
// across the nodes.
func (e *endpoints) order(now time.Time) []string {
	e.mu.Lock()
	defer e.mu.Unlock()
	list := slices.Clone(e.list)
	rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	rank := func(x endpoint) int64 { // lowest first
		switch {
		case now.Sub(x.failedAt) < recentFailureWindow:
			return x.failedAt.UnixNano()
		case x.learned: // the address may be reachable only from other nodes
			return 1
		}
		return 0
	}
	slices.SortStableFunc(list, func(a, b endpoint) int { return int(min(1, max(-1, rank(a)-rank(b)))) })
	addrs := make([]string, len(list))
	for i := range list {
		addrs[i] = list[i].addr
	}
	return addrs
}

// beginDial records a dial in progress. The caller must call done when the dial has ended.
func (e *endpoints) beginDial(addr string, now time.Time) (done func()) {
	x := &pendingDial{addr, now}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.dialing[x] = true
	return func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		delete(e.dialing, x)
	}
}

// pendingErrors returns an error for each address that is being dialed and has not responded yet.
func (e *endpoints) pendingErrors(now time.Time) (errs []error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	longest := map[string]time.Duration{}
	for x := range e.dialing {
		longest[x.addr] = max(longest[x.addr], now.Sub(x.since))
	}
	for _, addr := range slices.Sorted(maps.Keys(longest)) {
		errs = append(errs, fmt.Errorf("%s: no answer for %v", addr, longest[addr].Round(time.Millisecond)))
	}
	return errs
}

// record notes whether the latest dial or connection to addr failed.
func (e *endpoints) record(addr string, failed bool, now time.Time) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for i := range e.list {
		if e.list[i].addr != addr {
			continue
		}
		e.list[i].failedAt = time.Time{}
		if failed {
			e.list[i].failedAt = now
		}
	}
}

// sawInactive notes that a standby or a fenced node has answered.
func (e *endpoints) sawInactive(now time.Time) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.inactiveAt = now
}

// hasInactive reports whether a standby or a fenced node has answered recently.
func (e *endpoints) hasInactive(now time.Time) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return now.Sub(e.inactiveAt) < inactiveWindow
}

// learn replaces the learned addresses with addrs. Configured addresses are always kept.
func (e *endpoints) learn(addrs []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	known := func(addr string) bool {
		return slices.ContainsFunc(e.list, func(x endpoint) bool { return x.addr == addr })
	}
	e.list = slices.DeleteFunc(e.list, func(x endpoint) bool { return x.learned && !slices.Contains(addrs, x.addr) })
	for _, addr := range addrs {
		if len(e.list) < endpointsMax && !known(addr) {
			e.list = append(e.list, endpoint{addr: addr, learned: true})
		}
	}
}
