package cluster

import (
	"errors"
	"strconv"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/broker/replicated"
)

// TestCheckPromotion describes each member by its site, which is a capital for a voter. The suffix
// ! marks a member that does not answer, and * one that hears a leader. The site w is promoted,
// and the suffix p marks a member that is pledged to the last one.
func TestCheckPromotion(t *testing.T) {
	t.Parallel()
	byHand := fenceRecord{Serial: 1, Fence: &replicated.Fence{}}
	superseded := fenceRecord{Fence: &replicated.Fence{Successor: &replicated.Successor{Site: "w"}}}
	for _, test := range []struct {
		members string
		fence   fenceRecord
		force   bool
		refusal string
	}{
		{members: "E! E! E! w w w"},
		{members: "E! E! E! w"},
		{members: "E E! E! w w w!"},
		{members: "E! E! e! W W w"},
		{members: "E! E! E! w w! w!", refusal: "too few nodes"},
		{members: "E! E! E! w w! w!", force: true},
		{members: "E! E! E! w w w*", force: true, refusal: "still has a leader"},
		{members: "E* E* E! w w w", refusal: "still has a leader"},
		{members: "E* E* E* w* w* w*", fence: byHand},
		{members: "E! wp wp w!", refusal: "already being promoted"},
		{members: "E! wp wp w!", force: true},
		{members: "E! wp w wp"},
		{members: "E! W W! w", force: true, refusal: "already has the majority"},
		{members: "E! E! E! w w w", fence: superseded, force: true, refusal: "already been promoted"},
	} {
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
		err := checkPromotion(&plan, test.fence, test.force)
		if test.refusal == "" && err != nil {
			t.Errorf("%+v: %v, want no refusal", test, err)
		}
		if test.refusal != "" && (!errors.Is(err, replicated.ErrRefused) || !strings.Contains(err.Error(), test.refusal)) {
			t.Errorf("%+v: %v, want that refusal", test, err)
		}
	}
}
