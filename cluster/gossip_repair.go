package cluster

import (
	"context"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
)

// memberlist remembers no members across a restart, and the nodes in --join may have been retired
// since. Raft stores each member's peer address, so a node dials that address to ask a missing
// member for its gossip address.

const gossipRepairInterval = 2 * time.Second

// repairGossip brings missing members back into the gossip, until the Group closes.
func (g *Group) repairGossip() {
	tick := time.NewTicker(gossipRepairInterval)
	defer tick.Stop()
	for {
		select {
		case <-g.ctx.Done():
			return
		case <-tick.C:
		}
		forEachMember(g.Members(), func(m replicated.Member) error {
			if !m.NotInGossip {
				return nil
			}
			err := g.contactMember(g.ctx, m)
			if err != nil {
				g.log.Debug("cannot bring a member back into the gossip", "node", m.Name, "error", err)
			}
			return err
		})
	}
}

// contactMember gossips with the node at a member's peer address. That node may also be the
// member's replacement, which has its name but has not joined a cluster yet.
func (g *Group) contactMember(ctx context.Context, m replicated.Member) error {
	addr, err := g.peerAddress(m.Node)
	if err != nil {
		return err
	}
	theirs, err := g.exchangeNotices(ctx, addr)
	if err != nil {
		return err
	}
	if !theirs.IsFrom(g.Cluster(), m.Name) {
		return errOtherCluster
	}
	if theirs.Gossip == "" { // Versions before 0.7.0 do not send it.
		return nil
	}
	return g.gossip.Contact(theirs.Gossip)
}
