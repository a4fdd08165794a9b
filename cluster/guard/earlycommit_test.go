package guard

import (
	"bytes"
	"slices"
	"testing"

	"github.com/hashicorp/raft"
)

func TestMajorityOfTwo(t *testing.T) {
	for members, want := range map[string]bool{ // capitals vote; a leads, b is the other
		"AB":    true,
		"ABC":   true,
		"ABCde": true,
		"ABCD":  false,
		"ABCDE": false,
		"AbC":   false,
		"aBC":   false,
		"BC":    false, // the leader has removed itself
		"AC":    false,
		"Ab":    false,
	} {
		var servers []raft.Server
		for _, letter := range []byte(members) {
			s := raft.Server{ID: raft.ServerID(bytes.ToLower([]byte{letter})), Suffrage: raft.Voter}
			if letter >= 'a' {
				s.Suffrage = raft.Nonvoter
			}
			servers = append(servers, s)
		}
		if got := MajorityOfTwo(servers, "a", "b"); got != want {
			t.Errorf("%s: %v", members, got)
		}
	}
}

func TestWhatIsSentAsCommitted(t *testing.T) {
	const known = 4 // to the leader of term 3, as committed
	configuration := entries("c", 3, 8, 8)
	configuration[0].Type = raft.LogConfiguration
	twoParts := slices.Concat(entries("old", 2, 6, 6), entries("new", 3, 7, 7))
	twoParts[0].Data = make([]byte, appendBytesMax)
	for name, c := range map[string]struct {
		entries   []*raft.Log
		completes bool
		want      []uint64 // of each part
	}{
		"commands of the term":            {entries("e", 3, 6, 7), true, []uint64{7}},
		"to one of many":                  {entries("e", 3, 6, 7), false, []uint64{known}},
		"none":                            {nil, true, []uint64{known}},
		"of an earlier term":              {entries("e", 2, 6, 7), true, []uint64{known}},
		"a configuration at the end":      {slices.Concat(entries("e", 3, 6, 7), configuration), true, []uint64{7}},
		"an earlier term in a part alone": {twoParts, true, []uint64{known, 7}},
	} {
		inner := newRecorder()
		tr := NewTransport(inner, Hooks{Completes: func(id raft.ServerID, term uint64) bool { return c.completes && id == "y" && term == 3 }})
		req := &raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 5, PrevLogTerm: 2, Entries: c.entries, LeaderCommitIndex: known}
		noError(t, tr.AppendEntries("y", "y", req, &raft.AppendEntriesResponse{}))
		noError(t, tr.Close())
		var got []uint64
		for _, part := range inner.sent {
			got = append(got, part.LeaderCommitIndex)
		}
		if !slices.Equal(got, c.want) || req.LeaderCommitIndex != known {
			t.Errorf("%s: sent as committed %v, want %v; raft's own request says %d", name, got, c.want, req.LeaderCommitIndex)
		}
	}
}
