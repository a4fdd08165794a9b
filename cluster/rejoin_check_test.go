package cluster

import (
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/datadir"
)

func TestLogIsCoveredByCopies(t *testing.T) {
	// The entries 11 to 16. Those before them have been compacted.
	logs := raft.NewInmemStore()
	for i, e := range []raft.Log{
		{Term: 2, Data: []byte("tick")},
		{Term: 2, Data: []byte("publish")},
		{Term: 2, Data: []byte("tick")},
		{Term: 4, Type: raft.LogNoop, Data: []byte("publish")},
		{Term: 4, Data: []byte("publish")},
		{Term: 4, Data: []byte("tick")},
	} {
		e.Index = uint64(11 + i)
		mustSucceed(t, logs.StoreLog(&e))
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
		{"a snapshot that was copied", entry{2, 9}, []entry{{2, 9}}, true},
		{"a last entry that cannot be read", entry{0, 9}, []entry{{2, 5}}, false},
	} {
		log := checkedLog{
			entries: logs, lastTerm: c.last.term, lastIndex: c.last.index,
			mayAddMessages: func(entry []byte) bool { return string(entry) == "publish" },
		}
		var prefixes []replicated.LogPrefix
		for _, e := range c.saved {
			prefixes = append(prefixes, replicated.LogPrefix{Term: e.term, Index: e.index})
		}
		if got, err := log.isCoveredBy(t.Context(), prefixes); got != c.want || err != nil {
			t.Errorf("%s: isCoveredBy() = %t, %v", c.name, got, err)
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
	if got := savedPrefixes("old", successor, receipts); !slices.Equal(got, []replicated.LogPrefix{fork, copied}) {
		t.Errorf("the saved prefixes are %+v", got)
	}
	// Of two clusters that were promoted from the same one, neither has the log of the other.
	if got := savedPrefixes("rival", successor, nil); len(got) > 0 {
		t.Errorf("the saved prefixes of a rival are %+v", got)
	}
}
