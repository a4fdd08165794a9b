package guard

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
)

// Raft assumes that a leader has every committed entry. hashicorp/raft therefore overwrites a
// follower's log without looking at the commit index. The assumption fails if a node loses writes
// without noticing it:
//
//  1. C is down. A and B commit the entries 11 to 20, and fail.
//  2. B is restored from an older snapshot of its disk. B and C elect a leader, whose entry 11
//     differs from A's.
//  3. A returns with the only copy of the entries 11 to 20, and the leader replaces them.
//
// The functions in this file let A notice that before raft sees the request.

// ErrRolledBack reports that a leader lacks an entry that this node knows to be committed.
var ErrRolledBack = errors.New("the cluster has lost committed entries that this node has")

// Position identifies a log entry.
type Position struct{ Index, Term uint64 }

// Committed is the part of a node's log that it knows to be committed. Its methods must be given
// only committed entries, or those of a leader whose term is not behind the node's. A deposed
// leader may have entries that were replaced, and raft ignores it.
type Committed struct {
	Last Position
	// Log is nil unless it contains Last. A log that ends before an installed snapshot may have
	// entries that were never committed.
	Log raft.LogStore
}

// CheckEntries returns ErrRolledBack if a leader's entries contradict the committed ones. It also
// compares their contents, because a node that has lost its vote can elect a second leader for the
// same term.
func (c Committed) CheckEntries(entries []*raft.Log) error {
	for _, theirs := range entries {
		if err := c.CheckPositions(Position{theirs.Index, theirs.Term}); err != nil {
			return err
		}
		own, found := c.entry(theirs.Index)
		if found && (own.Type != theirs.Type || !bytes.Equal(own.Data, theirs.Data)) {
			return fmt.Errorf("%w: this node has committed up to entry %d, and the leader's entry %d of term %d has "+
				"other contents", ErrRolledBack, c.Last.Index, theirs.Index, theirs.Term)
		}
	}
	return nil
}

// CheckPositions returns ErrRolledBack if a log that has these entries cannot have the committed
// ones. The terms in a log never decrease, so that can be evident even if the committed entries are
// only in a snapshot.
func (c Committed) CheckPositions(positions ...Position) error {
	for _, p := range positions {
		tooEarly := p.Index <= c.Last.Index && p.Term > c.Last.Term
		tooLate := p.Index >= c.Last.Index && p.Term < c.Last.Term
		own, found := c.entry(p.Index)
		if tooEarly || tooLate || found && own.Term != p.Term {
			return fmt.Errorf("%w: this node has committed up to entry %d of term %d, and the leader's entry %d has "+
				"term %d", ErrRolledBack, c.Last.Index, c.Last.Term, p.Index, p.Term)
		}
	}
	return nil
}

// entry returns a committed entry, if the log has it.
func (c Committed) entry(index uint64) (l raft.Log, found bool) {
	found = c.Log != nil && index <= c.Last.Index && c.Log.GetLog(index, &l) == nil
	return l, found
}

// RefuseShortCandidate makes raft reject a request for a vote or a pre-vote if the candidate's log
// ends before the index committed. It is meant for Hooks.Ballot.
//
// Such a candidate can never win in an intact cluster. In the example above, A wins if its last
// term is the highest, and B and C would then both have to stop.
func RefuseShortCandidate(request any, committed uint64) any {
	switch req := request.(type) {
	case *raft.RequestPreVoteRequest:
		if req.LastLogIndex < committed {
			refused := *req
			refused.LastLogTerm = 0
			return &refused
		}
	case *raft.RequestVoteRequest:
		if req.LastLogIndex < committed {
			refused := *req
			refused.LastLogTerm = 0
			return &refused
		}
	}
	return request
}
