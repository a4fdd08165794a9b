package gossip

import (
	"net"
	"strings"
	"testing"

	"github.com/hashicorp/memberlist"

	"github.com/triagemq/triagemq/testing/logged"
)

// TestOtherClustersAreExcluded covers servers of another cluster that appear before and after this
// node has a cluster ID.
func TestOtherClustersAreExcluded(t *testing.T) {
	t.Parallel()
	node := func(server, cluster string) *memberlist.Node {
		meta := Meta{Name: server, Cluster: cluster}
		b, err := meta.encode()
		if err != nil {
			t.Fatal(err)
		}
		return &memberlist.Node{Name: server, Addr: net.IPv4(127, 0, 0, 1), Port: 7, Meta: b}
	}
	var logs logged.Lines
	m := &Members{log: logs.Logger("m"), self: Meta{Server: "self"}, members: map[string]*member{}, changed: make(chan struct{}, 1)}
	d := delegate{m}
	announce := func(n *memberlist.Node) error {
		err := d.NotifyAlive(n)
		if err == nil {
			d.NotifyJoin(n)
		}
		return err
	}
	livePeers := func() string {
		_, others := m.Snapshot()
		var names []string
		for _, x := range others {
			names = append(names, x.Server)
		}
		return strings.Join(names, " ")
	}
	expect := func(what, want string) {
		t.Helper()
		if got := livePeers(); got != want {
			t.Errorf("%s: live peers = %q, want %q", what, got, want)
		}
	}
	for _, n := range []*memberlist.Node{node("fresh", ""), node("ours", "A"), node("theirs", "B")} {
		if err := announce(n); err != nil {
			t.Errorf("NotifyAlive() while this node has no cluster ID = %v, want nil", err)
		}
	}
	expect("while this node has no cluster ID", "fresh ours theirs")
	m.self.Cluster = "A"
	expect("after this node has joined cluster A", "fresh ours")
	if err := announce(node("fresh", "B")); err == nil {
		t.Error("a server that joined the other cluster was accepted")
	}
	expect("after a peer has joined cluster B", "ours")
	if err := d.NotifyMerge([]*memberlist.Node{node("x", "B"), node("y", "")}); err != nil {
		t.Errorf("NotifyMerge(list with a server that has no cluster ID) = %v, want nil", err)
	}
	if err := d.NotifyMerge([]*memberlist.Node{node("x", "B"), node("y", "B")}); err == nil {
		t.Error("a peer that lists only the other cluster was accepted")
	}
	if n := logs.Count("cluster=A", "other_cluster=B"); n != 1 {
		t.Errorf("the warning about the other cluster was logged %d times, want 1", n)
	}
	d.NotifyConflict(node("ours", "A"), node("ours", "A"))
	d.NotifyConflict(node("ours", "A"), node("ours", "A"))
	if n := logs.Count("copies of one data directory"); n != 1 {
		t.Errorf("the warning about a copied data directory was logged %d times, want 1", n)
	}
}

// TestPeerAddrs includes this node's predecessor, which had the same address.
func TestPeerAddrs(t *testing.T) {
	t.Parallel()
	m := &Members{self: Meta{Peer: "self:1"}, foreignPeers: []string{"foreign:1"}, members: map[string]*member{
		"dead":        {Meta: Meta{Peer: "dead:1"}},
		"predecessor": {Meta: Meta{Peer: "self:1"}},
		"unreadable":  {},
	}}
	if got, want := strings.Join(m.PeerAddrs(), ","), "dead:1,foreign:1"; got != want {
		t.Errorf("PeerAddrs() = %q, want %q", got, want)
	}
}
