package sites

import (
	"slices"
	"testing"

	"github.com/triagemq/triagemq/broker/replicated"
)

func TestNodePledgesToOneServer(t *testing.T) {
	pledged := Record{Pledge: Pledge{Server: "w1-a", Index: 7}}
	for name, test := range map[string]struct {
		record    Record
		server    string
		lastIndex uint64
		force     bool
		refusal   string
	}{
		"the first pledge":                       {Record{}, "w2-b", 7, false, ""},
		"the same server again":                  {pledged, "w1-a", 7, false, ""},
		"another server":                         {pledged, "w2-b", 7, false, "already agreed to the promotion of w1"},
		"another server by force":                {pledged, "w2-b", 7, true, ""},
		"another server after the log has grown": {pledged, "w2-b", 8, false, ""},
		"another server after a truncation":      {pledged, "w2-b", 6, false, ""},
	} {
		t.Run(name, func(t *testing.T) {
			record, err := test.record.WithPledge(test.server, test.lastIndex, test.force)
			checkRefusal(t, err, test.refusal)
			want := test.server
			if test.refusal != "" {
				want = "w1-a"
			}
			if got := record.Pledge.ServerAt(test.lastIndex); got != want {
				t.Errorf("the node is pledged to %q, want %q", got, want)
			}
		})
	}
}

func TestOnlyThePromotedSitePledges(t *testing.T) {
	plan := replicated.Promotion{Site: "w", Nodes: []replicated.Position{
		{Server: "e1", Site: "e"}, {Server: "w1", Site: "w", Reachable: true}, {Server: "w2", Site: "w"},
	}}
	members := []replicated.Member{{Node: "e1"}, {Node: "w1"}, {Node: "w2"}}
	if got := Pledgers(&plan, members); !slices.Equal(got, members[1:]) {
		t.Errorf("Pledgers() = %+v, want w1 and w2", got)
	}
}

func TestPromotionNeedsPledgesOfAMajority(t *testing.T) {
	for name, test := range map[string]struct {
		agreed, asked int
		force         bool
		refusal       string
	}{
		"the only node":         {1, 1, false, ""},
		"no node":               {0, 1, false, "only 0 of the 1 nodes of the site w"},
		"one of two":            {1, 2, false, "only 1 of the 2 nodes"},
		"one of three":          {1, 3, false, "only 1 of the 3 nodes"},
		"two of three":          {2, 3, false, ""},
		"two of four":           {2, 4, false, "only 2 of the 4 nodes"},
		"three of four":         {3, 4, false, ""},
		"one of three by force": {1, 3, true, ""},
	} {
		t.Run(name, func(t *testing.T) {
			checkRefusal(t, CheckPledges("w", test.agreed, test.asked, test.force), test.refusal)
		})
	}
}
