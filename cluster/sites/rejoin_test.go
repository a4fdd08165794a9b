package sites

import (
	"slices"
	"testing"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/datadir"
)

func TestRejoinNeedsASuccessor(t *testing.T) {
	for name, test := range map[string]struct {
		record        Record
		want, refusal string
	}{
		"no fence":            {Record{}, "", "has not heard of a promotion"},
		"an operator's fence": {Record{Serial: 1, Fence: &replicated.Fence{}}, "", "has not heard of a promotion"},
		"a promotion":         {supersededBy("new", 1), "e", ""},
	} {
		t.Run(name, func(t *testing.T) {
			checkRefusal(t, test.record.CheckRejoin(false), test.refusal)
			record, err := test.record.WithRejoin("e")
			checkRefusal(t, err, test.refusal)
			if record.RejoinAs != test.want {
				t.Errorf("the node rejoins as %q, want %q", record.RejoinAs, test.want)
			}
		})
	}
}

func TestNodeThatHasRejoinedSaysSo(t *testing.T) {
	checkRefusal(t, Record{}.CheckRejoin(true), "has already rejoined")
	checkRefusal(t, supersededBy("new", 1).CheckRejoin(true), "")
}

func TestOnlyThePromotedSiteRejoinsByItself(t *testing.T) {
	from := func(cluster string) *replicated.Successor {
		return &replicated.Successor{Site: "west", Inherited: replicated.LogPrefix{Cluster: cluster}}
	}
	for name, test := range map[string]struct {
		successor *replicated.Successor
		site      string
		want      bool
	}{
		"no promotion":                {nil, "west", false},
		"the promoted site":           {from("own"), "west", true},
		"a successor of version 0.5":  {from(""), "west", true},
		"the old site":                {from("own"), "east", false},
		"the loser of two promotions": {from("predecessor"), "west", false},
	} {
		if got := IsPromotionOf(test.successor, "own", test.site); got != test.want {
			t.Errorf("%s: IsPromotionOf() = %t, want %t", name, got, test.want)
		}
	}
}

func TestOnlyCopiesToTheSuccessorCount(t *testing.T) {
	fork := replicated.LogPrefix{Cluster: "old", Index: 1}
	copied := replicated.LogPrefix{Cluster: "old", Index: 2}
	receipts := []datadir.CopyReceipt{
		{},
		{Log: copied, To: "new"},
		{Log: replicated.LogPrefix{Cluster: "old", Index: 3}, To: "rival"},
		{Log: replicated.LogPrefix{Cluster: "older", Index: 4}, To: "new"},
	}
	successor := &replicated.Successor{Cluster: "new", Inherited: fork}
	if got := SavedPrefixes("old", successor, receipts); !slices.Equal(got, []replicated.LogPrefix{fork, copied}) {
		t.Errorf("the saved prefixes are %+v", got)
	}
	// Of two clusters that were promoted from the same one, neither has the log of the other.
	if got := SavedPrefixes("rival", successor, nil); len(got) > 0 {
		t.Errorf("the saved prefixes of a rival are %+v", got)
	}
}

func TestLogIsCoveredByCopies(t *testing.T) {
	// The entries 3 to 10 cannot be read.
	entries := map[uint64]Entry{
		1:  {Term: 1},
		2:  {Term: 1},
		11: {Term: 2},
		12: {Term: 2, MayAddMessages: true},
		13: {Term: 2},
		14: {Term: 4},
		15: {Term: 4, MayAddMessages: true},
		16: {Term: 4},
	}
	type entry struct{ term, index uint64 }
	for _, c := range []struct {
		name  string
		last  entry
		saved []entry
		want  bool
	}{
		{"an empty log", entry{}, nil, true},
		{"nothing is known about the fork", entry{2, 11}, nil, false},
		{"a publish after the fork", entry{2, 13}, []entry{{2, 11}}, false},
		{"only a tick and a new leader after the fork", entry{4, 14}, []entry{{2, 12}}, true},
		{"a log that ends before the fork", entry{2, 12}, []entry{{2, 40}}, true},
		{"a copy of the whole log", entry{4, 16}, []entry{{2, 11}, {4, 16}}, true},
		{"a copy of all but a tick", entry{4, 16}, []entry{{2, 11}, {4, 15}}, true},
		{"a publish after the copy", entry{4, 16}, []entry{{2, 11}, {4, 14}}, false},
		{"a copy of a longer log whose end was replaced", entry{4, 16}, []entry{{2, 40}}, false},
		{"a copy of the log of a later leader", entry{4, 16}, []entry{{5, 14}}, true},
		{"compacted entries after the copy", entry{2, 11}, []entry{{2, 5}}, false},
		{"a whole log without a publish", entry{1, 2}, nil, true},
		{"a snapshot that was copied", entry{2, 9}, []entry{{2, 9}}, true},
		{"a last entry that cannot be read", entry{0, 9}, []entry{{2, 5}}, false},
	} {
		log := Log{LastTerm: c.last.term, LastIndex: c.last.index}
		log.Backward = func(yield func(Entry) bool) {
			for index := c.last.index; ; index-- {
				e, ok := entries[index]
				e.Index = index
				if !ok || !yield(e) {
					return
				}
			}
		}
		var prefixes []replicated.LogPrefix
		for _, e := range c.saved {
			prefixes = append(prefixes, replicated.LogPrefix{Term: e.term, Index: e.index})
		}
		if got := log.IsCoveredBy(prefixes); got != c.want {
			t.Errorf("%s: IsCoveredBy() = %t", c.name, got)
		}
	}
}
