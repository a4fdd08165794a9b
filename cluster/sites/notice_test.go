package sites

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
)

func TestNoticeFencesAllPredecessors(t *testing.T) {
	forks := []replicated.Fork{
		{Cluster: "first", PromotedSite: "w", AtMillis: 5, Term: 2, Index: 10},
		{Cluster: "second", PromotedSite: "e", AtMillis: 8, Term: 3, Index: 20},
	}
	join := []string{"a:1"}
	fenceOf := func(cluster, site string, term, index uint64) Record {
		s := &replicated.Successor{
			Cluster: "third", Site: site, Index: index, Join: join,
			Inherited: replicated.LogPrefix{Cluster: cluster, Term: term, Index: index},
		}
		// With the time of the last promotion, it replaces the fence that "second" gave to "first".
		return Record{Cluster: cluster, Fence: &replicated.Fence{AtMillis: 8, Successor: s}}
	}
	want := Notice{
		Own:        Record{Cluster: "third", Serial: 2},
		Supersedes: []Record{fenceOf("first", "w", 2, 10), fenceOf("second", "e", 3, 20)},
	}
	own := Record{Serial: 2, Pledge: Pledge{Server: "w1"}}
	if got := NewNotice("third", own, forks, join); !reflect.DeepEqual(got, want) {
		t.Errorf("NewNotice() = %+v, want %+v", got, want)
	}
}

// TestLaterOfTwoPromotionsWins sends notices to the cluster "own", which was promoted from "old".
func TestLaterOfTwoPromotionsWins(t *testing.T) {
	type forks = []replicated.Fork
	ownForks := forks{{Cluster: "older", AtMillis: 1}, {Cluster: "old", AtMillis: 5}}
	from := func(sender, predecessor string, atMillis int64) Notice {
		return NewNotice(sender, Record{}, forks{{Cluster: predecessor, AtMillis: atMillis}}, nil)
	}
	descendant := NewNotice("next", Record{}, forks{ownForks[1], {Cluster: "own", AtMillis: 6}}, nil)
	for name, test := range map[string]struct {
		notice Notice
		forks  forks
		fenced string // the clusters that the records are about
	}{
		"a later rival":               {from("another", "old", 6), ownForks, "own"},
		"an earlier rival":            {from("rival", "old", 4), ownForks, "old"},
		"a tie with a higher ID":      {from("rival", "old", 5), ownForks, "own"},
		"a tie with a lower ID":       {from("another", "old", 5), ownForks, "old"},
		"a node of the same cluster":  {from("own", "old", 6), ownForks, "old"},
		"an unrelated promotion":      {from("rival", "unrelated", 6), ownForks, "unrelated"},
		"a receiver without forks":    {from("rival", "old", 6), nil, "old"},
		"a descendant is not a rival": {descendant, ownForks, "old own"},
		"a record with no successor":  {Notice{Supersedes: []Record{{Cluster: "old"}}}, ownForks, "old"},
	} {
		var got []string
		for _, record := range test.notice.Superseded("own", test.forks) {
			got = append(got, record.Cluster)
		}
		if !slices.Equal(got, strings.Fields(test.fenced)) {
			t.Errorf("%s: the records are about %q, want %q", name, got, test.fenced)
		}
	}
}

// TestPeersToNotify asks for e1, in a cluster with the members e1, e2 and w1. Each node's name is
// also its address.
func TestPeersToNotify(t *testing.T) {
	now := time.Unix(1e9, 0)
	promoted := func(ago time.Duration) []replicated.Fork {
		return []replicated.Fork{{AtMillis: now.Add(-ago).UnixMilli(), Peers: []string{"old1", "w1"}}}
	}
	const day = 24 * time.Hour
	raised := Record{Serial: 1, Fence: &replicated.Fence{}}
	for name, test := range map[string]struct {
		record         Record
		forks          []replicated.Fork
		gone, informed string
		want           string
	}{
		"a healthy cluster":           {},
		"a raised fence":              {record: raised, want: "e2 w1"},
		"a lifted fence":              {record: Record{Serial: 2}, want: "e2 w1"},
		"the fence of a promotion":    {record: supersededBy("new", 1), want: "e2 w1"},
		"a member that has the fence": {record: raised, informed: "w1", want: "e2"},
		"a lost node of this site":    {gone: "e2"},
		"a lost node of another site": {gone: "w1", informed: "w1", want: "w1"},
		"a node known to be promoted": {record: supersededBy("new", 1), gone: "w1", informed: "e2 w1"},
		"a superseded cluster":        {forks: promoted(29 * day), want: "old1 w1"},
		"an old node that is fenced":  {forks: promoted(day), informed: "old1", want: "w1"},
		"an address in both clusters": {record: raised, forks: promoted(day), want: "e2 old1 w1"},
		"a promotion of 30 days ago":  {forks: promoted(30 * day)},
	} {
		peers := Peers{
			Self: "e1", Layout: &replicated.Layout{Version: 1, Active: "e", Forks: test.forks},
			Alive: map[string]bool{}, Informed: map[string]bool{},
		}
		for _, node := range []string{"e1", "e2", "w1"} {
			peers.Members = append(peers.Members, replicated.Member{Node: node, Peer: node, Site: node[:1]})
			peers.Alive[node] = node != test.gone
		}
		for _, addr := range strings.Fields(test.informed) {
			peers.Informed[addr] = true
		}
		if got := strings.Join(peers.ToNotify(test.record, now), " "); got != test.want {
			t.Errorf("%s: ToNotify() = %q, want %q", name, got, test.want)
		}
	}
}
