package guard

import (
	"context"
	"slices"

	"github.com/hashicorp/raft"
)

// seekReelection starts an election immediately if raft has stepped down just after a pause of its
// process. Without it, clients would wait twice:
//
//  1. The leader is paused for 900 ms. One follower has not timed out, so no other node is elected.
//  2. The leader resumes. A request that it was about to send restarts the followers' timeouts.
//  3. Raft finds that its own lease has expired, and steps down.
//  4. Nobody leads until a node has waited for another whole timeout.
//
// Raft cannot be told to start a pre-vote, and TimeoutNow skips it, so seekReelection collects the
// pre-votes itself. A voter grants one only if it follows this node or nobody, which protects a
// leader that was elected during the pause. If raft enters a new term just before it receives the
// TimeoutNow, it deposes that term's leader, which can cost another timeout.
func (t *Transport) seekReelection(term uint64) {
	lease := t.hooks.Lease
	req := lease.Candidacy(term)
	if req == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), lease.Timeout)
	defer cancel()
	if !t.winsPreVote(ctx, req) {
		return
	}
	// Raft reports a new term only after it has written that term to disk. It ignores a request of
	// term 0, but its response shows that such a write has finished.
	barrier := &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: protocolVersion}}
	if t.inject(ctx, barrier) != nil || lease.Candidacy(term) == nil {
		return
	}
	if t.InjectTimeoutNow(ctx) == nil { // After an error, raft's timeouts start the election.
		lease.Reelecting(term)
	}
}

// winsPreVote reports whether this node is a voter and gets a majority for req before ctx ends.
func (t *Transport) winsPreVote(ctx context.Context, req *raft.RequestPreVoteRequest) bool {
	lease := t.hooks.Lease
	voters := slices.DeleteFunc(slices.Clone(lease.Servers()), func(s raft.Server) bool { return s.Suffrage != raft.Voter })
	if !slices.ContainsFunc(voters, func(s raft.Server) bool { return s.ID == lease.Self }) {
		return false
	}
	grants := make(chan struct{}, len(voters))
	for _, voter := range voters {
		if voter.ID == lease.Self {
			continue
		}
		t.forwarders.Go(func() {
			var resp raft.RequestPreVoteResponse
			err := PastBroken(func() error { return t.inner.RequestPreVote(voter.ID, voter.Address, req, &resp) })
			if err == nil && resp.Granted {
				grants <- struct{}{}
			}
		})
	}
	for range len(voters) / 2 { // This node's own vote completes the majority.
		select {
		case <-grants:
		case <-ctx.Done():
			return false
		case <-t.closing:
			return false
		}
	}
	return true
}
