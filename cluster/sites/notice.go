package sites

import (
	"cmp"
	"slices"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
)

// Notice is what a node tells another node about itself and about fences. It is sent as JSON.
type Notice struct {
	Own        Record   `json:"own"`                  // about the sender's cluster
	Supersedes []Record `json:"supersedes,omitempty"` // about the clusters before it

	Name   string `json:"name,omitempty"`   // the sender's --node-id
	Gossip string `json:"gossip,omitempty"` // the sender's gossip address
}

// IsFrom reports whether the sender belongs to the cluster, or has no cluster yet and has the
// given name, as the replacement of a member does.
func (n Notice) IsFrom(cluster, name string) bool {
	return n.Own.Cluster == cluster || n.Own.Cluster == "" && n.Name == name
}

// NewNotice returns the notice of a node. join lists the gossip addresses of its cluster.
func NewNotice(cluster string, own Record, forks []replicated.Fork, join []string) Notice {
	notice := Notice{Own: own.Shared()}
	notice.Own.Cluster = cluster
	for _, fork := range forks {
		successor := &replicated.Successor{
			Cluster: cluster, Site: fork.PromotedSite, Index: fork.Index, Join: join,
			Inherited: replicated.LogPrefix{Cluster: fork.Cluster, Term: fork.Term, Index: fork.Index},
		}
		fence := &replicated.Fence{AtMillis: forks[len(forks)-1].AtMillis, Successor: successor}
		notice.Supersedes = append(notice.Supersedes, Record{Cluster: fork.Cluster, Fence: fence})
	}
	return notice
}

// Superseded returns the records of the clusters that the sender has superseded. cluster and forks
// describe the receiver. If both clusters were promoted from the same predecessor and the sender's
// promotion was later, the predecessor's record is changed to name the receiver's cluster.
func (n Notice) Superseded(cluster string, forks []replicated.Fork) []Record {
	records := slices.Clone(n.Supersedes)
	for i, record := range records {
		if !n.descendsFrom(cluster) && losesTo(record, cluster, forks) {
			records[i].Cluster = cluster
		}
	}
	return records
}

// descendsFrom reports whether the sender's cluster was promoted from the given one. Such a sender
// also supersedes that cluster's predecessors, but does not compete with it. If the old site
// adopted a predecessor's record, it would conclude that it is the promoted site, and would rejoin
// without waiting for an operator.
func (n Notice) descendsFrom(cluster string) bool {
	return slices.ContainsFunc(n.Supersedes, func(r Record) bool { return r.Cluster == cluster })
}

// losesTo reports whether a record shows that another cluster was promoted from the same
// predecessor as the given cluster, and at a later time. An operator can force such a second
// promotion. Only the later of the two clusters may continue to serve clients.
func losesTo(record Record, cluster string, forks []replicated.Fork) bool {
	if len(forks) == 0 || record.Successor() == nil {
		return false
	}
	own, rival := forks[len(forks)-1], record.Successor().Cluster
	if record.Cluster != own.Cluster || rival == cluster {
		return false
	}
	return cmp.Or(cmp.Compare(record.Fence.AtMillis, own.AtMillis), cmp.Compare(rival, cluster)) > 0
}

// forkDialTime limits how long a promoted cluster dials the nodes of the old one, because their
// addresses may be reassigned. An old node that starts later dials the other members itself.
const forkDialTime = 30 * 24 * time.Hour

// Peers is what a node knows about the nodes with which it may have to exchange notices.
type Peers struct {
	Self     string // the node's own server ID
	Layout   *replicated.Layout
	Members  []replicated.Member
	Alive    map[string]bool // by server ID, whether gossip reports a member as running
	Informed map[string]bool // by peer address, whether a node has answered since the last change
}

// ToNotify returns the peer addresses that a node with the given record must dial now. These are:
//   - the members of its cluster after its fence has changed, until each has the change;
//   - the members of another site that have vanished from gossip, in case they were promoted;
//   - the members of the clusters that its cluster has superseded, until each has the fence.
func (p Peers) ToNotify(record Record, now time.Time) (addrs []string) {
	hasRecord := record.Serial > 0 || record.Fence != nil
	for _, m := range p.Members {
		mayBePromoted := !p.Alive[m.Node] && m.Site != p.Layout.SiteOf(p.Self) && record.Successor() == nil
		lacksRecord := hasRecord && !p.Informed[m.Peer]
		if m.Node != p.Self && (mayBePromoted || lacksRecord) {
			addrs = append(addrs, m.Peer)
		}
	}
	for _, fork := range p.Layout.Forks {
		if now.Sub(time.UnixMilli(fork.AtMillis)) < forkDialTime {
			uninformed := slices.DeleteFunc(slices.Clone(fork.Peers), func(addr string) bool { return p.Informed[addr] })
			addrs = append(addrs, uninformed...)
		}
	}
	slices.Sort(addrs)
	return slices.Compact(addrs)
}
