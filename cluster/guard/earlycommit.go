package guard

import (
	"slices"

	"github.com/hashicorp/raft"
)

// A leader has stored an entry before it sends it. Where it and one follower are a majority, as among three, an entry of its term is committed the moment that follower has
// stored it too (Raft thesis, 3.6.2): the answer only lets the leader know. So the request carries the entry as committed, and raft, which takes a request's commit index
// after it has stored its entries, applies it a round trip sooner and without a commit notice. A follower that refuses the request, or cannot store it, commits nothing.
//
// A follower may thus have applied what the leader does not yet count as committed: a read index must cover all of the leader's log.

// MajorityOfTwo tells whether a leader and one other server are a majority of the voters.
func MajorityOfTwo(servers []raft.Server, leader, other raft.ServerID) bool {
	voters, ours := 0, 0
	for _, s := range servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		if voters++; s.ID == leader || s.ID == other {
			ours++
		}
	}
	return ours == 2 && voters <= 3
}

// committing is a request to such a follower, with its last command of the leader's term as committed. Other entries would not do. One of an earlier term can be replaced
// though a majority has it (thesis, figure 3.7). And raft stores a configuration before it goes by it: when one is sent, the latest that raft tells of may still be the one before.
func committing(req *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	for _, l := range slices.Backward(req.Entries) {
		if l.Term == req.Term && l.Type == raft.LogCommand {
			c := *req
			c.LeaderCommitIndex = max(c.LeaderCommitIndex, l.Index)
			return &c
		}
	}
	return req
}
