package cluster

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/gossip"
)

// A clone is a second process on a copy of a member's data directory. Both can vote and confirm in
// that member's name. A node remembers the peer addresses at which it has seen each member. If
// there are several, it dials them. The old address of a member that has moved does not answer with
// that member's ID, or leads to the same process.

const (
	cloneCheckInterval = time.Second
	// sightingLifetime is how long an address is dialed after the member was last seen there.
	sightingLifetime = time.Minute
)

// watchClones looks for clones until the Group closes.
func (g *Group) watchClones() {
	tick := time.NewTicker(cloneCheckInterval)
	defer tick.Stop()
	lastSeen := map[gossip.Sighting]time.Time{}
	for {
		select {
		case <-g.ctx.Done():
			return
		case <-tick.C:
		}
		g.clones.Store(new(g.findClones(lastSeen)))
	}
}

// findClones updates lastSeen, and returns the members that answer at several of its addresses.
func (g *Group) findClones(lastSeen map[gossip.Sighting]time.Time) (clones []replicated.Clone) {
	now := time.Now()
	maps.DeleteFunc(lastSeen, func(_ gossip.Sighting, at time.Time) bool { return now.Sub(at) > sightingLifetime })
	for _, s := range g.gossip.TakeSightings() {
		lastSeen[s] = now
	}
	for _, m := range g.Members() {
		lastSeen[gossip.Sighting{Server: m.Node, Peer: m.Peer}] = now
		var addrs []string
		for s := range lastSeen {
			if s.Server == m.Node {
				addrs = append(addrs, s.Peer)
			}
		}
		// A member that is moving can answer once at each address, but not at the old one again.
		addrs = g.distinctProcesses(m.Node, g.distinctProcesses(m.Node, addrs))
		for _, addr := range addrs {
			lastSeen[gossip.Sighting{Server: m.Node, Peer: addr}] = now
		}
		if len(addrs) > 0 {
			clones = append(clones, replicated.Clone{Name: m.Name, Peers: addrs})
		}
	}
	return clones
}

// distinctProcesses returns one of addrs for each process that answers as the server, sorted. It
// returns nil unless there are several. A process is identified by its gossip address, which
// versions before 0.7.0 do not send.
func (g *Group) distinctProcesses(server string, addrs []string) []string {
	if len(addrs) < 2 {
		return nil
	}
	slices.Sort(addrs)
	processes := make([]string, len(addrs))
	var calls sync.WaitGroup
	for i, addr := range addrs {
		calls.Go(func() {
			if theirs, err := g.exchangeNoticesWith(g.ctx, addr, server); err == nil {
				processes[i] = theirs.Gossip
			}
		})
	}
	calls.Wait()
	var distinct []string
	for i, process := range processes {
		if process != "" && !slices.Contains(processes[:i], process) {
			distinct = append(distinct, addrs[i])
		}
	}
	if len(distinct) < 2 {
		return nil
	}
	return distinct
}

// knownClones returns what watchClones has last found.
func (g *Group) knownClones() []replicated.Clone {
	if clones := g.clones.Load(); clones != nil {
		return *clones
	}
	return nil
}
