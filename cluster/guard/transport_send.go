package guard

import (
	"io"
	"strings"
	"time"

	"github.com/hashicorp/raft"
)

// maxAppendBytes limits the entry data in one AppendEntries request on the network. A larger entry
// is sent alone.
const maxAppendBytes = 4 << 20

// AppendEntriesPipeline reports that pipelining is not supported. TransportLimits explains why.
func (t *Transport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// AppendEntries sends a request to a follower. It extends a small request (see fillRequest) and
// splits a large one into parts.
//
// To raft, the parts look like one request. It succeeds if all parts do, and otherwise has the
// response to the first part that failed. Raft then sends the earlier parts' entries again, and the
// follower ignores the duplicates. Errors are withheld until the follower answers a heartbeat (see
// heartbeatSignal), unless the request itself is a heartbeat.
func (t *Transport) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	t.startLease(args.Term)
	if isHeartbeat(args) {
		*resp = raft.AppendEntriesResponse{}
		err := t.recordContact(id, PastBroken(func() error { return t.inner.AppendEntries(id, target, args, resp) }))
		if err == nil {
			t.heartbeatSignals.get(id).notify()
		}
		return err
	}
	if err := t.fillRequest(id, args); err != nil {
		return err
	}
	commitsEarly := t.hooks.Completes != nil && t.hooks.Completes(id, args.Term)
	rest := *args
	for {
		part := nextPart(&rest)
		var err error
		if commitsEarly {
			err = t.sendAndCommit(id, target, part, resp)
		} else {
			err = t.sendPart(id, target, part, resp, nil)
		}
		if err != nil || !resp.Success {
			return err
		}
		if len(rest.Entries) == 0 {
			// On success, raft counts both this follower's copy and the leader's (see overlap.go).
			return t.hooks.Durability.AwaitDurable(lastVerified(part))
		}
	}
}

// sendPart sends one request that carries or verifies entries. notice may be nil.
func (t *Transport) sendPart(id raft.ServerID, target raft.ServerAddress,
	req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse, notice Notice,
) error {
	err := t.recordContact(id, t.sendWithNotice(id, target, clampCommitIndex(req), resp, notice))
	if err != nil {
		t.awaitHeartbeat(id, req.Term)
		return err
	}
	if resp.Success {
		t.recordStored(id, req.Term, lastVerified(req))
	} else if resp.Term == req.Term && resp.LastLog < req.PrevLogEntry {
		t.recordStored(id, req.Term, resp.LastLog)
	}
	return nil
}

func (t *Transport) recordStored(id raft.ServerID, term, index uint64) {
	if t.hooks.Stored != nil {
		t.hooks.Stored(id, term, index)
	}
}

func (t *Transport) isDistant(id raft.ServerID) bool {
	return t.hooks.Distant != nil && t.hooks.Distant(id)
}

// isHeartbeat reports whether raft treats req as a heartbeat.
func isHeartbeat(req *raft.AppendEntriesRequest) bool {
	return req.PrevLogEntry == 0 && req.PrevLogTerm == 0 && len(req.Entries) == 0 && req.LeaderCommitIndex == 0
}

// nextPart removes from the front of rest as many entries as fit into one request, and returns that
// request. It updates rest to continue after those entries.
func nextPart(rest *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	part, bytes, n := *rest, 0, 0
	for n < len(rest.Entries) && (n == 0 || bytes+len(rest.Entries[n].Data) <= maxAppendBytes) {
		bytes += len(rest.Entries[n].Data)
		n++
	}
	part.Entries, rest.Entries = rest.Entries[:n:n], rest.Entries[n:]
	if n > 0 {
		rest.PrevLogEntry, rest.PrevLogTerm = part.Entries[n-1].Index, part.Entries[n-1].Term
	}
	return &part
}

// RequestVote sends a vote request, and retries it if a pooled connection is broken.
func (t *Transport) RequestVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	return t.recordContact(id, PastBroken(func() error { return t.inner.RequestVote(id, target, args, resp) }))
}

// InstallSnapshot sends a snapshot. An error is withheld until the server answers a heartbeat (see
// heartbeatSignal), or for noSpaceRetryDelay if the server is out of disk space. After repeated
// failures, a distant server waits longer (see installFailures).
func (t *Transport) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	end := func(bool) {}
	if t.hooks.Installing != nil {
		end = t.hooks.Installing(id, args.LastLogIndex)
	}
	send := t.hooks.Install
	if send == nil {
		send = t.inner.InstallSnapshot
	}
	err := t.recordContact(id, send(id, target, args, resp, data))
	installed := err == nil && resp.Success
	if installed {
		t.recordStored(id, args.Term, args.LastLogIndex)
	}
	end(installed)
	if err == nil {
		t.installFailures.reset(id)
		return nil
	}
	var delay time.Duration
	if t.isDistant(id) {
		delay = t.installFailures.add(id, time.Now())
	}
	noSpace := strings.Contains(err.Error(), ErrInstallNoRoom.Error())
	if noSpace {
		delay = max(delay, noSpaceRetryDelay)
	}
	if delay > 0 {
		waitWhileReplicating(t, id, args.Term, time.After(delay))
	}
	if !noSpace {
		t.awaitHeartbeat(id, args.Term)
	}
	return err
}

// TimeoutNow asks a server to start an election.
func (t *Transport) TimeoutNow(id raft.ServerID, target raft.ServerAddress, args *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	return t.recordContact(id, t.inner.TimeoutNow(id, target, args, resp))
}

// recordContact renews the lease and calls Hooks.Heard if err is nil, and returns err. An error
// does not count as contact, because it may come from the network.
func (t *Transport) recordContact(id raft.ServerID, err error) error {
	if err != nil {
		return err
	}
	t.silence.heard(id)
	if t.hooks.Heard != nil {
		t.hooks.Heard(id)
	}
	return nil
}
