package guard

import (
	"errors"
	"slices"
	"testing"

	"github.com/hashicorp/raft"
)

// committedLog has the entries 5 and 6 of term 2, and 7 to 10 of term 4. It is committed up to 8.
func committedLog(t *testing.T) Committed {
	logs := raft.NewInmemStore()
	noError(t, logs.StoreLogs(slices.Concat(entries("own", 2, 5, 6), entries("own", 4, 7, 10))))
	return Committed{Last: Position{Index: 8, Term: 4}, Log: logs}
}

func TestCheckPositions(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		theirs            Position
		inLog, inSnapshot bool // whether the contradiction is found
	}{
		"the last committed entry":              {theirs: Position{8, 4}},
		"an earlier committed entry":            {theirs: Position{6, 2}},
		"an entry before the log":               {theirs: Position{3, 1}},
		"a replaced uncommitted entry":          {theirs: Position{9, 5}},
		"an entry after the log":                {theirs: Position{20, 4}},
		"a later term at the last entry":        {Position{8, 5}, true, true},
		"an earlier term at the last entry":     {Position{8, 3}, true, true},
		"a later term before the log":           {Position{3, 5}, true, true},
		"an earlier term after the log":         {Position{20, 3}, true, true},
		"a term that only the log can disprove": {Position{6, 3}, true, false},
	} {
		committed := committedLog(t)
		if err := committed.CheckPositions(Position{1, 1}, c.theirs); errors.Is(err, ErrRolledBack) != c.inLog {
			t.Errorf("%s: CheckPositions() = %v, want ErrRolledBack: %t", name, err, c.inLog)
		}
		committed.Log = nil
		if err := committed.CheckPositions(c.theirs); errors.Is(err, ErrRolledBack) != c.inSnapshot {
			t.Errorf("%s, without a log: CheckPositions() = %v, want ErrRolledBack: %t", name, err, c.inSnapshot)
		}
	}
}

func TestCheckEntries(t *testing.T) {
	t.Parallel()
	otherType := entries("own", 4, 8, 8)
	otherType[0].Type = raft.LogNoop
	for name, c := range map[string]struct {
		theirs     []*raft.Log
		rolledBack bool
	}{
		"duplicates":                      {theirs: entries("own", 4, 7, 10)},
		"a replaced uncommitted suffix":   {theirs: slices.Concat(entries("own", 4, 8, 8), entries("new", 5, 9, 12))},
		"a replaced committed entry":      {slices.Concat(entries("own", 4, 7, 7), entries("own", 5, 8, 12)), true},
		"other contents in the same term": {entries("new", 4, 8, 8), true},
		"another type in the same term":   {otherType, true},
	} {
		if err := committedLog(t).CheckEntries(c.theirs); errors.Is(err, ErrRolledBack) != c.rolledBack {
			t.Errorf("%s: CheckEntries() = %v, want ErrRolledBack: %t", name, err, c.rolledBack)
		}
	}
}

func TestRefuseShortCandidate(t *testing.T) {
	t.Parallel()
	for committed, want := range map[uint64]uint64{8: 5, 9: 0} {
		vote := RefuseShortCandidate(&raft.RequestVoteRequest{LastLogIndex: 8, LastLogTerm: 5}, committed)
		if got := vote.(*raft.RequestVoteRequest).LastLogTerm; got != want {
			t.Errorf("with the committed index %d, the last term in a vote request is %d, want %d", committed, got, want)
		}
		preVote := RefuseShortCandidate(&raft.RequestPreVoteRequest{LastLogIndex: 8, LastLogTerm: 5}, committed)
		if got := preVote.(*raft.RequestPreVoteRequest).LastLogTerm; got != want {
			t.Errorf("with the committed index %d, the last term in a pre-vote request is %d, want %d", committed, got, want)
		}
	}
}
