package guard

import (
	"context"

	"github.com/hashicorp/raft"
)

// InjectCommit tells the local raft that its log is committed up to upTo, which must not be above
// index. The caller must know that the entry with that index and term is committed. Raft gets an
// empty AppendEntries request that names no leader. It ignores the request unless currentTerm is
// still its term and its log has that entry.
//
// Raft treats the request as one from a leader. It becomes a follower, forgets its leader until the
// next heartbeat, and updates its LastContact. InjectCommit is therefore meant for a raft that has
// just started. It returns when raft has queued the entries for its state machine.
func (t *Transport) InjectCommit(ctx context.Context, currentTerm, index, term, upTo uint64) error {
	return t.inject(ctx, &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: protocolVersion},
		Term:      currentTerm, PrevLogEntry: index, PrevLogTerm: term, LeaderCommitIndex: upTo,
	})
}
