package guard

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// Raft can elect a leader whenever a majority is running, even if the leader failed in the middle
// of a change of the voters. hashicorp/raft departs from the algorithm in two ways that break this.

// VouchForCandidate returns a request for a vote or a pre-vote that raft does not reject merely
// because its configuration is out of date. servers is that configuration, and lastEntry describes
// the end of the local log. It is meant for Hooks.Ballot.
//
// hashicorp/raft votes only for a server that is a voter in its own configuration:
//  1. A leads B and C. While B is cut off, D is promoted and C is demoted.
//  2. A fails, and B returns. B and D are a majority of A, B and D.
//  3. B rejects D, because it has missed the promotion. D rejects B, because B's log is older.
//
// A candidate with a newer log has a configuration that is at least as new, so its request is given
// the ID of a known voter. Raft uses the ID only for this check, and records a vote by the
// request's Addr. A server that was demoted or removed without learning of it is still
// rejected by all servers that did learn of it, because their logs are newer.
func VouchForCandidate(request any, servers []raft.Server, lastEntry func() (term, index uint64)) any {
	voter := slices.IndexFunc(servers, func(s raft.Server) bool { return s.Suffrage == raft.Voter })
	needsVoucher := func(id []byte, lastLogTerm, lastLogIndex uint64) bool {
		if voter < 0 || hasVote(servers, raft.ServerID(id)) {
			return false
		}
		term, index := lastEntry()
		return lastLogTerm > term || lastLogTerm == term && lastLogIndex > index
	}
	switch req := request.(type) {
	case *raft.RequestPreVoteRequest:
		if needsVoucher(req.ID, req.LastLogTerm, req.LastLogIndex) {
			vouched := *req
			vouched.ID = []byte(servers[voter].ID)
			return &vouched
		}
	case *raft.RequestVoteRequest:
		if needsVoucher(req.ID, req.LastLogTerm, req.LastLogIndex) {
			vouched := *req
			vouched.ID = []byte(servers[voter].ID)
			return &vouched
		}
	}
	return request
}

// LocalRaft is the part of raft.Raft that AwaitDemotion uses.
type LocalRaft interface {
	State() raft.RaftState
	CurrentTerm() uint64
	CommitIndex() uint64
	GetConfiguration() raft.ConfigurationFuture
}

// demotionPollInterval is how often AwaitDemotion checks the commit index.
const demotionPollInterval = 2 * time.Millisecond

// AwaitDemotion must be called before the leader r sends req to a server. If req has a
// configuration in which that server has no vote, AwaitDemotion waits until the other servers have
// committed it. It returns raft.ErrLeadershipLost if the request's term ends first.
//
// In hashicorp/raft, a server stops campaigning as soon as it has stored its own demotion:
//  1. A leads B, C and D, and demotes B. Only B receives the entry, and A fails.
//  2. C and D still count four voters, so each of them needs B's vote.
//  3. B rejects both because its log is newer, but does not campaign itself.
func AwaitDemotion(r LocalRaft, id raft.ServerID, req *raft.AppendEntriesRequest) error {
	for _, entry := range req.Entries {
		if entry.Type != raft.LogConfiguration || hasVote(raft.DecodeConfiguration(entry.Data).Servers, id) {
			continue
		}
		// A new leader may not know yet that an entry of an earlier term is committed. If the
		// server has been promoted since then, the leader may need it to commit anything.
		if entry.Term < req.Term && hasVote(r.GetConfiguration().Configuration().Servers, id) {
			continue
		}
		for r.CommitIndex() < entry.Index {
			if r.State() != raft.Leader || r.CurrentTerm() != req.Term {
				return raft.ErrLeadershipLost
			}
			time.Sleep(demotionPollInterval)
		}
	}
	return nil
}

func hasVote(servers []raft.Server, id raft.ServerID) bool {
	return slices.ContainsFunc(servers, func(s raft.Server) bool { return s.ID == id && s.Suffrage == raft.Voter })
}
