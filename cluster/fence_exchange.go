package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/sites"
	"github.com/triagemq/triagemq/transport/mux"
)

// Two nodes exchange what they know about fences over mux.ProtocolFence, whether or not they are in
// the same cluster. Each sends one sites.Notice as JSON, the dialer first. A node dials:
//   - the nodes that sites.Peers.ToNotify returns, once per exchangeInterval;
//   - all members when it starts, if any of them could be a standby;
//   - all nodes that it has met in gossip, while it has no data (see fence_empty.go);
//   - the members that are missing from its gossip (see gossip_repair.go);
//   - all addresses of a member that has been seen at several (see clones.go).
//
// The old site thus learns of a promotion as soon as any of its nodes and any node of the new site
// can reach each other, in either direction.

const (
	exchangeInterval = time.Second
	exchangeTimeout  = 2 * time.Second
	noticeBytesMax   = 64 << 10
)

var errOtherCluster = errors.New("the node at that address is in another cluster")

// askBeforeServing keeps a node that was down during a promotion from serving again. It delays the
// start by up to exchangeTimeout, and only in a cluster with non-voters.
func (g *Group) askBeforeServing() {
	if len(g.voters()) < len(g.configuration()) {
		g.exchangeWithMembers(g.ctx)
	}
}

// exchangeWithMembers exchanges notices with all members, and reports which of them now have this
// node's record.
func (g *Group) exchangeWithMembers(ctx context.Context) replicated.Reach {
	return forEachMember(g.Members(), func(m replicated.Member) error {
		if m.Node == g.self {
			return nil
		}
		theirs, err := g.exchangeNotices(ctx, m.Peer)
		if err == nil && theirs.Own.Cluster != g.Cluster() {
			return errOtherCluster
		}
		return err
	})
}

// watchFence dials the nodes that should get a notice, until the Group closes.
func (g *Group) watchFence() {
	tick := time.NewTicker(exchangeInterval)
	defer tick.Stop()
	var record sites.Record
	informed := map[string]bool{} // the addresses that have answered since record was current
	for {
		g.followIfEmpty()
		if now := g.fenceRecord().Shared(); now != record {
			record = now
			clear(informed)
		}
		addrs := g.noticeAddresses(record, informed)
		understood := make([]bool, len(addrs))
		var calls sync.WaitGroup
		for i, addr := range addrs {
			calls.Go(func() {
				theirs, err := g.exchangeNotices(g.ctx, addr)
				// A node without a cluster may yet take the ID of a superseded one.
				understood[i] = err == nil && theirs.Own.Cluster != ""
			})
		}
		calls.Wait()
		for i, addr := range addrs {
			informed[addr] = understood[i]
		}
		select {
		case <-tick.C:
		case <-g.fence.changed:
		case <-g.ctx.Done():
			return
		}
	}
}

// noticeAddresses returns the peer addresses to dial now.
func (g *Group) noticeAddresses(record sites.Record, informed map[string]bool) []string {
	if g.isEmpty() {
		return g.gossip.PeerAddrs()
	}
	peers := sites.Peers{
		Self: g.self, Layout: g.machine.Layout(), Members: g.Members(), Alive: map[string]bool{}, Informed: informed,
	}
	for _, m := range peers.Members {
		_, peers.Alive[m.Node], _ = g.gossip.Member(m.Node)
	}
	return peers.ToNotify(record, time.Now())
}

// exchangeNotices exchanges notices with the node at a peer address, and returns that node's.
func (g *Group) exchangeNotices(ctx context.Context, addr string) (sites.Notice, error) {
	return g.exchangeNoticesWith(ctx, addr, "")
}

// exchangeNoticesWith is like exchangeNotices. Unless server is empty, the node must have that ID.
func (g *Group) exchangeNoticesWith(ctx context.Context, addr, server string) (theirs sites.Notice, err error) {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	c, err := g.port.Dial(ctx, addr, mux.ProtocolFence, server)
	if err != nil {
		return theirs, err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	if err := json.NewEncoder(c).Encode(g.ownNotice()); err != nil {
		return theirs, err
	}
	return g.receiveNotice(c)
}

// acceptNotices answers the exchanges of other nodes until the listener is closed. The answer
// follows the fsync of a new fence, so the dialer need not send that fence again.
func (g *Group) acceptNotices(l *mux.Listener) {
	for {
		c, err := l.AcceptConn()
		if err != nil {
			return
		}
		g.wg.Go(func() {
			defer c.Close()
			if c.SetDeadline(time.Now().Add(exchangeTimeout)) != nil {
				return
			}
			if _, err := g.receiveNotice(c); err == nil {
				_ = json.NewEncoder(c).Encode(g.ownNotice()) // The dialer tries again after an error.
			}
		})
	}
}

func (g *Group) ownNotice() sites.Notice {
	notice := sites.NewNotice(g.Cluster(), g.fenceRecord(), g.machine.Layout().Forks, g.gossip.Addrs())
	notice.Name, notice.Gossip = g.cfg.NodeID, g.gossip.Addr()
	return notice
}

// receiveNotice reads a notice, and adopts what it says about this node's cluster.
func (g *Group) receiveNotice(c net.Conn) (notice sites.Notice, err error) {
	if err := json.NewDecoder(io.LimitReader(c, noticeBytesMax)).Decode(&notice); err != nil {
		return notice, err
	}
	for _, record := range notice.Superseded(g.Cluster(), g.machine.Layout().Forks) {
		err = errors.Join(err, g.adoptSuperseded(record), g.adoptFence(record, true))
	}
	return notice, errors.Join(err, g.adoptFence(notice.Own, false))
}

// adoptFence merges a record from another node into this node's, if it is about the same cluster.
func (g *Group) adoptFence(theirs sites.Record, fromSuccessor bool) error {
	if theirs.Cluster == "" || theirs.Cluster != g.Cluster() {
		return nil
	}
	err := g.changeFence(func(own sites.Record) (sites.Record, error) {
		return own.Merge(theirs, fromSuccessor), nil
	})
	if err != nil {
		return err
	}
	return g.followOwnSite()
}
