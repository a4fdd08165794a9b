package sites

import (
	"strconv"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/broker/replicated"
)

// TestChooseNode promotes the site w. The first node of each case is the one that asks.
func TestChooseNode(t *testing.T) {
	type nodes = []replicated.Position
	at := func(server string, term, index uint64, pledged string) replicated.Position {
		return replicated.Position{
			Server: server, Site: server[:1], Reachable: true, Term: term, Index: index, Pledged: pledged,
		}
	}
	silent := replicated.Position{Server: "w3", Site: "w"}
	for name, test := range map[string]struct {
		nodes nodes
		force bool
		want  string
	}{
		"the longest log":              {nodes{at("w1", 2, 5, ""), at("w2", 2, 9, ""), at("w3", 2, 7, "")}, false, "w2"},
		"the log with the latest term": {nodes{at("w1", 2, 9, ""), at("w2", 3, 5, "")}, false, "w2"},
		"no longer log of an old term": {nodes{at("w1", 3, 5, ""), at("w2", 2, 9, "")}, false, "w1"},
		"the asking node among equals": {nodes{at("w2", 2, 5, ""), at("w1", 2, 5, ""), at("w3", 2, 5, "")}, false, "w2"},
		"no node of another site":      {nodes{at("w1", 2, 5, ""), at("e1", 3, 9, "")}, false, "w1"},
		"a pledge over a better log":   {nodes{at("w1", 2, 9, ""), at("w2", 2, 5, "w2")}, false, "w2"},
		"the best log if it is forced": {nodes{at("w1", 2, 9, ""), at("w2", 2, 5, "w2")}, true, "w1"},
		"the node with most pledges":   {nodes{at("w1", 2, 9, "w2"), at("w2", 2, 5, "w2"), at("w3", 2, 5, "w3")}, false, "w2"},
		"no pledge of another site":    {nodes{at("w1", 2, 5, ""), at("e1", 2, 5, "e1")}, false, "w1"},
		"no silent node with a pledge": {nodes{at("w1", 2, 5, "w3"), silent}, false, "w1"},
	} {
		plan := replicated.Promotion{Site: "w", Nodes: test.nodes}
		if got := ChooseNode(&plan, test.nodes[0], test.force); got != test.want {
			t.Errorf("%s: ChooseNode() = %s, want %s", name, got, test.want)
		}
	}
}

// TestCheckPromotion describes each member by its site, which is a capital for a voter. The suffix
// ! marks a member that does not answer, and * one that hears a leader. The site w is promoted,
// and the suffix p marks a member that is pledged to the last one.
func TestCheckPromotion(t *testing.T) {
	byHand := Record{Serial: 1, Fence: &replicated.Fence{}}
	superseded := Record{Fence: &replicated.Fence{Successor: &replicated.Successor{Site: "w"}}}
	for _, test := range []struct {
		members string
		record  Record
		force   bool
		refusal string
	}{
		{members: "E! E! E! w w w"},
		{members: "E! E! E! w"},
		{members: "E E! E! w w w!"},
		{members: "E! E! e! W W w"},
		{members: "E! E! E! w w! w!", refusal: "too few nodes"},
		{members: "E! E! E! w w!", refusal: "too few nodes"},
		{members: "E! E! E! w w! w!", force: true},
		{members: "E! E! E! w w w*", force: true, refusal: "still has a leader"},
		{members: "E* E* E! w w w", refusal: "still has a leader"},
		{members: "E* E* E* w* w* w*", record: byHand},
		{members: "E! wp wp w!", refusal: "already being promoted"},
		{members: "E! wp wp w!", force: true},
		{members: "E! wp w wp"},
		{members: "E! W W! w", force: true, refusal: "already has the majority"},
		{members: "E! E! E! w w w", record: superseded, force: true, refusal: "already been promoted"},
	} {
		t.Run(test.members, func(t *testing.T) {
			plan := replicated.Promotion{Site: "w"}
			words := strings.Fields(test.members)
			for i, word := range words {
				site := strings.ToLower(word[:1])
				plan.Nodes = append(plan.Nodes, replicated.Position{
					Site: site, Voter: site != word[:1], Reachable: word[1:] != "!", HearsLeader: word[1:] == "*",
					Server: strconv.Itoa(i),
				})
				if word[1:] == "p" {
					plan.Nodes[i].Pledged = strconv.Itoa(len(words) - 1)
				}
			}
			checkRefusal(t, CheckPromotion(&plan, test.record, test.force), test.refusal)
		})
	}
}
