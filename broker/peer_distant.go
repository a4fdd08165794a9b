package broker

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"
)

// A member of another site is called distant. It may be frozen or cut off for days while this site
// works normally, so a request must not wait for its timeout. Each node therefore polls the distant
// members in the background. Requests use the result, or at least skip a member that is silent.

const (
	distantPollInterval = time.Second
	distantPollTimeout  = 2 * time.Second // allows for a new connection with a long round trip
	// distantCallTimeout limits the wait for a member that has gone silent since the last poll.
	distantCallTimeout = 400 * time.Millisecond
)

var errSilent = errors.New("the node is in another site and does not respond")

// distantMembers holds the results of the polls. The zero value is ready to use, and it is safe
// for concurrent use.
type distantMembers struct {
	mu     sync.Mutex // guards byNode
	byNode map[string]distantPoll
}

type distantPoll struct {
	details   []byte    // the answer to the last poll; nil if that failed
	timedOut  bool      // the last poll got no response at all
	startedAt time.Time // of the poll in progress; zero if there is none
}

// isSilent reports whether a call to the member would probably time out.
func (p distantPoll) isSilent() bool {
	return p.timedOut || !p.startedAt.IsZero() && time.Since(p.startedAt) >= callTimeout
}

func (d *distantMembers) get(node string) distantPoll {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.byNode[node]
}

func (d *distantMembers) set(node string, poll distantPoll) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.byNode[node] = poll
}

// begin starts a round of polls. It forgets all other nodes, and returns those of the given ones
// that have no poll in progress.
func (d *distantMembers) begin(nodes []string) (due []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.byNode == nil {
		d.byNode = map[string]distantPoll{}
	}
	maps.DeleteFunc(d.byNode, func(node string, _ distantPoll) bool { return !slices.Contains(nodes, node) })
	for _, node := range nodes {
		poll := d.byNode[node]
		if poll.startedAt.IsZero() {
			poll.startedAt = time.Now()
			d.byNode[node] = poll
			due = append(due, node)
		}
	}
	return due
}

// pollDistantLoop fetches the details of the distant members until ctx ends.
func (a *attachment) pollDistantLoop(ctx context.Context) {
	var polls sync.WaitGroup
	defer polls.Wait()
	ticker := time.NewTicker(distantPollInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		for _, node := range a.distant.begin(a.distantNodes()) {
			polls.Go(func() { a.poll(ctx, node) })
		}
	}
}

func (a *attachment) distantNodes() (nodes []string) {
	if len(a.layout.Load().Standbys()) == 0 {
		return nil
	}
	for _, m := range a.log.Members() {
		if a.isDistant(m.Node) {
			nodes = append(nodes, m.Node)
		}
	}
	return nodes
}

func (a *attachment) poll(ctx context.Context, node string) {
	ctx, cancel := context.WithTimeout(ctx, distantPollTimeout)
	defer cancel()
	began := time.Now()
	details, err := a.log.Call(ctx, node, []byte(requestDetails))
	a.distant.set(node, distantPoll{details: details, timedOut: err != nil && time.Since(began) >= callTimeout})
}

// isDistant reports whether a node is in another site than this one.
func (a *attachment) isDistant(node string) bool {
	layout := a.layout.Load()
	return layout.SiteOf(node) != layout.SiteOf(a.self)
}

// callMember is like Log.Call, for a request that goes to every member while a user waits. It fails
// at once for a distant member that is known to be silent.
func (a *attachment) callMember(ctx context.Context, node string, request []byte) ([]byte, error) {
	if !a.isDistant(node) {
		return a.log.Call(ctx, node, request)
	}
	if a.distant.get(node).isSilent() {
		return nil, errSilent
	}
	ctx, cancel := context.WithTimeout(ctx, distantCallTimeout)
	defer cancel()
	return a.log.Call(ctx, node, request)
}

// callDetails returns a member's answer to requestDetails. That of a distant member comes from the
// last poll, because even a queue listing needs the details of all members.
func (a *attachment) callDetails(ctx context.Context, node string) ([]byte, error) {
	if details := a.distant.get(node).details; details != nil && a.isDistant(node) {
		return details, nil
	}
	return a.callMember(ctx, node, []byte(requestDetails))
}

// isOtherStandby reports whether a node is a standby, and not this node.
func (a *attachment) isOtherStandby(node string) bool {
	return node != a.self && a.layout.Load().IsStandby(node)
}

// withoutStandbys returns this node and the nodes that can have clients, out of the given ones.
func (a *attachment) withoutStandbys(nodes []string) []string {
	if !a.isAttached() {
		return nodes
	}
	return slices.DeleteFunc(slices.Clone(nodes), a.isOtherStandby)
}
