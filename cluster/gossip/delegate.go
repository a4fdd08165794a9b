package gossip

import "github.com/hashicorp/memberlist"

// delegate implements memberlist's callback interfaces for Members.
type delegate struct{ m *Members }

// NodeMeta implements memberlist.Delegate.
func (d delegate) NodeMeta(int) []byte {
	d.m.mu.Lock()
	defer d.m.mu.Unlock()
	b, err := d.m.self.encode()
	// Open has checked the size. Only the boot number (the incarnation number of the process) and
	// the cluster ID can grow afterward.
	if err != nil {
		d.m.log.Error("this node's gossip metadata is too large", "error", err)
	}
	return b
}

// NotifyMsg implements memberlist.Delegate. It and the next three methods do nothing, because nodes
// exchange no user data through gossip.
func (d delegate) NotifyMsg([]byte) {}

// GetBroadcasts implements memberlist.Delegate.
func (d delegate) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState implements memberlist.Delegate.
func (d delegate) LocalState(bool) []byte { return nil }

// MergeRemoteState implements memberlist.Delegate.
func (d delegate) MergeRemoteState([]byte, bool) {}

// NotifyJoin implements memberlist.EventDelegate.
func (d delegate) NotifyJoin(n *memberlist.Node) { d.m.updateMember(n, true) }

// NotifyUpdate implements memberlist.EventDelegate.
func (d delegate) NotifyUpdate(n *memberlist.Node) { d.m.updateMember(n, true) }

// NotifyLeave implements memberlist.EventDelegate.
func (d delegate) NotifyLeave(n *memberlist.Node) { d.m.updateMember(n, false) }

// NotifyAlive implements memberlist.AliveDelegate. It rejects servers of other clusters, regardless
// of which node reports them.
func (d delegate) NotifyAlive(n *memberlist.Node) error { return d.m.checkCluster(n) }

// NotifyMerge implements memberlist.MergeDelegate. It rejects a peer's member list only if all of
// its servers belong to other clusters, which makes the join fail with an error that the operator
// sees. Otherwise, NotifyAlive filters the servers one by one.
func (d delegate) NotifyMerge(nodes []*memberlist.Node) error {
	var refused error
	for _, n := range nodes {
		err := d.m.checkCluster(n)
		if err == nil {
			return nil
		}
		refused = err
	}
	return refused
}

// NotifyConflict implements memberlist.ConflictDelegate. A server that is alive at two addresses
// has either just moved, or is running twice on copies of one data directory.
func (d delegate) NotifyConflict(existing, other *memberlist.Node) {
	if d.m.warnCooldown.Over("conflict " + existing.Name) {
		d.m.log.Warn("a node is gossiping from two addresses; unless it has just moved, two processes are running on copies of one data directory, which can lose confirmed messages, so stop one of them permanently",
			"server", existing.Name, "address", addressOf(existing), "other_address", addressOf(other))
	}
	d.m.recordSighting(existing)
	d.m.recordSighting(other)
}
