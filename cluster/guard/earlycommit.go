package guard

import (
	"slices"

	"github.com/hashicorp/raft"
)

// If the leader and one follower form a quorum, as they do among three voters, an entry of the
// leader's term is committed as soon as both have stored it (Raft thesis, 3.6.2). The follower's
// response only informs the leader. So once the leader's copy is durable, the leader notifies such
// a follower that the entry is committed, without waiting for that response. Raft on the follower
// accepts a commit index only after it has stored the entry, and so applies the entry a round trip
// sooner. A follower that rejects the entry, or cannot store it, commits nothing.
//
// A follower may thus have applied an entry that the leader does not yet count as committed. A read
// index must therefore cover the leader's whole log.
//
// The notice is an AppendEntries request without entries, which names the entry as both the
// previous entry and the commit index. A follower accepts it only if it has stored that entry, so a
// notice is safe whenever it arrives. It follows its entry on the same connection, and gets no
// response. In each example, A leads B and has sent it entry 8.
//
//  1. B rejects 8 because it lacks 7. It then rejects the notice too, because it lacks 8.
//  2. B's entries 7 and 8 are from an earlier term, so B rejects the request. The notice carries
//     A's term as the term of 8, so B rejects it as well.
//  3. B responds while A is still writing. The response waits in A's socket. A reads it after the
//     notice has been sent, and raft could not have used it earlier (see overlap.go).
//  4. A's write fails, or A loses its term or its quorum during the write. No notice is sent.
//  5. The connection breaks after B's response. The notice is lost, and raft's next request carries
//     the commit index.

// MajorityOfTwo reports whether leader and other together form a majority of the voters in servers.
func MajorityOfTwo(servers []raft.Server, leader, other raft.ServerID) bool {
	voters, inPair := 0, 0
	for _, s := range servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		if voters++; s.ID == leader || s.ID == other {
			inPair++
		}
	}
	return inPair == 2 && voters <= 3
}

// sendAndCommit sends a request to a follower that forms a quorum with the leader, and notifies the
// follower that the entries are committed. If the leader's copy is already durable, the request
// itself carries the commit index. Otherwise, a commit notice follows while the follower is still
// writing.
func (t *Transport) sendAndCommit(id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	index := lastCommandOfTerm(req)
	if t.hooks.Durability.Durable(index) {
		committed := *req
		committed.LeaderCommitIndex = max(req.LeaderCommitIndex, index)
		return t.sendPart(id, target, &committed, resp, nil)
	}
	return t.sendPart(id, target, req, resp, func() *raft.AppendEntriesRequest {
		if t.hooks.Durability.AwaitDurable(index) != nil {
			return nil
		}
		if !t.hooks.Completes(id, req.Term) {
			return nil // the term or the quorum changed during the wait
		}
		return &raft.AppendEntriesRequest{
			RPCHeader: req.RPCHeader, Term: req.Term,
			PrevLogEntry: index, PrevLogTerm: req.Term, LeaderCommitIndex: index,
		}
	})
}

// lastCommandOfTerm returns the index of the request's last command from the leader's own term, or
// 0. No other entry may be committed early. An entry of an earlier term can be replaced although a
// quorum has it (thesis, figure 3.7). A configuration is stored before raft adopts it, so while one
// is being sent, raft may still report the previous quorum.
func lastCommandOfTerm(req *raft.AppendEntriesRequest) uint64 {
	for _, l := range slices.Backward(req.Entries) {
		if l.Term == req.Term && l.Type == raft.LogCommand {
			return l.Index
		}
	}
	return 0
}
