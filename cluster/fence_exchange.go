package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/transport/mux"
)

// Two nodes exchange what they know about fences over mux.ProtocolFence, whether or not they are in
// the same cluster. Each sends one fenceNotice as JSON, the dialer first. A node dials:
//   - the members of the clusters that its own has superseded, until each has the fence;
//   - its own members after its fence has changed, until each has the change;
//   - the members of another site that have vanished from gossip, in case they were promoted;
//   - all members when it starts, if any of them could be a standby;
//   - all nodes that it has met in gossip, while it has no data (see fence_empty.go).
//
// The old site thus learns of a promotion as soon as any of its nodes and any node of the new site
// can reach each other, in either direction.

// fenceNotice is what one side of an exchange knows.
type fenceNotice struct {
	Own        fenceRecord   `json:"own"`                  // about the sender's cluster
	Supersedes []fenceRecord `json:"supersedes,omitempty"` // about the clusters before it
}

const (
	exchangeInterval = time.Second
	exchangeTimeout  = 2 * time.Second
	noticeBytesMax   = 64 << 10
	// forkDialTime is for how long after a promotion the old addresses are dialed. They may belong
	// to other machines by then, and an old node that starts later still asks for itself.
	forkDialTime = 30 * 24 * time.Hour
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
	var record fenceRecord
	informed := map[string]bool{} // the addresses that have answered since record was current
	for {
		g.followIfEmpty()
		if now := g.fenceRecord().shared(); now != record {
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
func (g *Group) noticeAddresses(record fenceRecord, informed map[string]bool) (addrs []string) {
	if g.isEmpty() {
		return g.gossip.PeerAddrs()
	}
	layout := g.machine.Layout()
	hasRecord := record.Serial > 0 || record.Fence != nil
	if layout.Version == 0 && !hasRecord {
		return nil
	}
	for _, m := range g.Members() {
		_, alive, _ := g.gossip.Member(m.Node)
		mayBePromoted := !alive && m.Site != layout.SiteOf(g.self) && record.successor() == nil
		lacksRecord := hasRecord && !informed[m.Peer]
		if m.Node != g.self && (mayBePromoted || lacksRecord) {
			addrs = append(addrs, m.Peer)
		}
	}
	for _, fork := range layout.Forks {
		if time.Since(time.UnixMilli(fork.AtMillis)) < forkDialTime {
			uninformed := slices.DeleteFunc(slices.Clone(fork.Peers), func(addr string) bool { return informed[addr] })
			addrs = append(addrs, uninformed...)
		}
	}
	slices.Sort(addrs)
	return slices.Compact(addrs)
}

// exchangeNotices exchanges notices with the node at a peer address, and returns that node's.
func (g *Group) exchangeNotices(ctx context.Context, addr string) (theirs fenceNotice, err error) {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	c, err := g.port.Dial(ctx, addr, mux.ProtocolFence, "")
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

func (g *Group) ownNotice() fenceNotice {
	notice := fenceNotice{Own: g.fenceRecord().shared()}
	notice.Own.Cluster = g.Cluster()
	layout := g.machine.Layout()
	for _, fork := range layout.Forks {
		successor := &replicated.Successor{
			Cluster: g.Cluster(), Site: fork.PromotedSite, Index: fork.Index, Join: g.gossip.Addrs(),
			Inherited: replicated.LogPrefix{Cluster: fork.Cluster, Term: fork.Term, Index: fork.Index},
		}
		fence := &replicated.Fence{AtMillis: layout.Forks[len(layout.Forks)-1].AtMillis, Successor: successor}
		notice.Supersedes = append(notice.Supersedes, fenceRecord{Cluster: fork.Cluster, Fence: fence})
	}
	return notice
}

// receiveNotice reads a notice, and adopts what it says about this node's cluster.
func (g *Group) receiveNotice(c net.Conn) (notice fenceNotice, err error) {
	if err := json.NewDecoder(io.LimitReader(c, noticeBytesMax)).Decode(&notice); err != nil {
		return notice, err
	}
	for _, record := range notice.Supersedes {
		if !notice.descendsFrom(g.Cluster()) && losesTo(record, g.Cluster(), g.machine.Layout().Forks) {
			record.Cluster = g.Cluster()
		}
		err = errors.Join(err, g.adoptSuperseded(record), g.adoptFence(record, true))
	}
	return notice, errors.Join(err, g.adoptFence(notice.Own, false))
}

// losesTo reports whether a record shows that the predecessor of a cluster was promoted a second
// time, and later. An operator can force that. Only one of the two may go on serving.
func losesTo(record fenceRecord, cluster string, forks []replicated.Fork) bool {
	if len(forks) == 0 || record.successor() == nil {
		return false
	}
	own, rival := forks[len(forks)-1], record.successor().Cluster
	if record.Cluster != own.Cluster || rival == cluster {
		return false
	}
	return cmp.Or(cmp.Compare(record.Fence.AtMillis, own.AtMillis), cmp.Compare(rival, cluster)) > 0
}

// descendsFrom reports whether the sender's cluster was promoted from the given one. It then
// supersedes that cluster's predecessors too, but is no rival. Taking the record of an earlier
// promotion for its own, the old site would see itself as promoted, and rejoin without an operator.
func (n *fenceNotice) descendsFrom(cluster string) bool {
	return slices.ContainsFunc(n.Supersedes, func(r fenceRecord) bool { return r.Cluster == cluster })
}

// adoptFence stores a record from another node if it is about this node's cluster and is newer than
// this node's. A record from the successor itself also refreshes that cluster's addresses.
func (g *Group) adoptFence(theirs fenceRecord, fromSuccessor bool) error {
	if theirs.Cluster == "" || theirs.Cluster != g.Cluster() {
		return nil
	}
	err := g.changeFence(func(own fenceRecord) (fenceRecord, error) {
		known, reported := own.successor(), theirs.successor()
		isSame := known != nil && reported != nil && known.Cluster == reported.Cluster
		hasMoved := fromSuccessor && isSame && !slices.Equal(known.Join, reported.Join)
		if !theirs.replaces(own) && !hasMoved {
			return own, nil
		}
		theirs.RejoinAs, theirs.Pledge = own.RejoinAs, own.Pledge
		return theirs, nil
	})
	if err != nil {
		return err
	}
	return g.followOwnSite()
}
