package guard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/cluster/logstore"
)

// Inner is the transport that a Transport wraps. It is a raft.NetworkTransport, or a
// raft.InmemTransport in tests.
type Inner interface {
	raft.Transport
	raft.WithPreVote
	raft.WithClose
}

var (
	_ raft.Transport   = (*Transport)(nil)
	_ raft.WithPreVote = (*Transport)(nil)
	_ raft.WithClose   = (*Transport)(nil)
	_ Inner            = (*raft.NetworkTransport)(nil)
	_ Inner            = (*raft.InmemTransport)(nil)
)

// ErrBusy reports that raft did not receive a request in time. The request has no effect.
var ErrBusy = errors.New("raft is busy")

// Hooks connects a Transport to the local raft instance and its log. Any field may be nil.
type Hooks struct {
	// BeforeInstall is called before raft receives a snapshot, and normally calls CheckInstall. If
	// it returns nil, raft installs the snapshot. If it returns ErrInstallHeld, the snapshot is
	// acknowledged but not installed. Any other error is returned to the leader, which retries
	// later.
	//
	// It runs on the goroutine that forwards requests to raft. It must be fast, and must neither
	// wait for raft nor close the Transport. To restart raft, it has to signal another goroutine.
	BeforeInstall func(req *raft.InstallSnapshotRequest) error
	// BeforeAppend is called before raft receives a request with entries, and normally uses
	// Committed. An error is returned to the leader. It runs on any goroutine, under the same rules
	// as BeforeInstall.
	BeforeAppend func(req *raft.AppendEntriesRequest) error
	// Installing is called, on any of raft's goroutines, before a snapshot that ends at index is
	// sent to a server. The returned function is called afterward with the outcome.
	Installing func(id raft.ServerID, index uint64) (end func(installed bool))
	// Install sends a snapshot, after Installing. It must not change req. If Install is nil, the
	// inner transport sends the snapshot.
	Install func(id raft.ServerID, target raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error
	// InstallStalled is called, on any goroutine, when a leader stops sending in the middle of a
	// snapshot. It must close the connections from that leader.
	InstallStalled func(id raft.ServerID)
	// Follows reports whether the local raft follows leader in term, and returns its last log
	// index. Heartbeats from that leader are answered immediately. If Follows is nil, raft's main
	// goroutine answers all heartbeats.
	Follows func(leader raft.ServerID, term uint64) (last uint64, follows bool)
	// Campaigns reports whether the local raft is still collecting pre-votes for term. While it is,
	// rejections are withheld (see RequestPreVote). If Campaigns is nil, they are returned
	// immediately.
	Campaigns func(term uint64) bool
	// Ballot may replace a request for a vote or a pre-vote before raft receives it. It runs on the
	// same goroutine as BeforeInstall.
	Ballot func(request any) any
	// Heard is called when a server has responded to a request. It runs on any of raft's goroutines
	// and must be fast.
	Heard func(id raft.ServerID)
	// Stored is called when a response in term shows that a server's log ends at index. If the
	// server has rejected the request, its last entries may still conflict with the leader's. Like
	// Heard, it must be fast.
	Stored func(id raft.ServerID, term, index uint64)
	// Distant reports whether a server is behind a link with a long round trip. It gets larger
	// requests, and failed snapshot transfers to it are retried less often.
	Distant func(id raft.ServerID) bool
	// Replicates reports whether the local raft still leads term and has the server in its
	// configuration. While it does, replication errors are withheld (see heartbeatSignal). If
	// Replicates is nil, they are returned immediately.
	Replicates func(id raft.ServerID, term uint64) bool
	// Leads reports whether the local raft still leads term, and returns raft's last log index. Log
	// is the GetLog method of raft's log store. If both are set, requests are extended with further
	// entries, and are not sent after their term has ended on this node (see fillRequest).
	Leads func(term uint64) (last uint64, leads bool)
	Log   func(index uint64, out *raft.Log) error
	// Completes reports whether the server completes a quorum. That is the case if the local raft
	// still leads term, and it and the server are a majority in its latest configuration (see
	// MajorityOfTwo). Such a server commits entries early, as described in earlycommit.go. If
	// Completes is nil, no server does.
	Completes func(id raft.ServerID, term uint64) bool
	// Lease, which requires Leads, makes a leader without a quorum step down. If it is nil, only
	// raft's own lease does.
	Lease *Lease
	// Durability is raft's log store. It is required if logstore.Config.NeedsFollower is set.
	Durability Durability
	// Send sends an AppendEntries request other than a heartbeat, outside the inner transport. The
	// receiver must pass the request to Append. If Send is nil or returns ErrUnsupported, the inner
	// transport sends the request.
	//
	// If notice is not nil, Send may call it between sending the request and reading the response.
	// It then sends the result, which the receiver must pass to Notify.
	Send func(id raft.ServerID, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse, notice Notice) error
	// Large is like Send without notices. It is used if Send is nil.
	//
	// Deprecated: Use Send.
	Large func(id raft.ServerID, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error
}

// Transport is a raft.Transport that checks and corrects the requests that pass through another
// one.
//
// It clamps the commit index of every outgoing and incoming AppendEntries request to the last entry
// that the request verifies. In Raft, a follower commits up to min(leader's commit index, last
// entry of the request). hashicorp/raft uses the last index of the follower's own log instead,
// which may include entries of a deposed leader that the request did not verify:
//
//  1. A leads term 1 and is partitioned, with entries 6 to 8 that no other node has.
//  2. B is elected. It starts to replicate to A from index 6, the end of its own log, and prepares
//     an empty request.
//  3. B commits its own entries 6 to 8 of term 2 with C's help.
//  4. The partition heals, and A receives the request: previous entry 5, no entries, commit index
//     8.
//  5. The request verifies only entries 1 to 5, but A applies its own 6 to 8. A and B now differ
//     permanently, although they report the same indexes.
//
// Both sides clamp, so that a node that runs an older version cannot corrupt a newer one.
//
// Raft does not limit the size of a request, so Transport splits requests into parts of about
// maxAppendBytes. It sends them with Hooks.Send, because the inner transport encodes slowly
// and endlessly retries a request that exceeds its timeout. It rejects
// entries with a wrong checksum before raft sees them. It never pipelines, for the reason given in
// TransportLimits.
//
// Except in fillRequest, a request is copied before it is changed. Raft reads the request again
// after sending it, and an in-memory transport shares it between nodes.
type Transport struct {
	inner            Inner
	hooks            Hooks
	heartbeatSignals heartbeatSignals
	preVotes         preVoteWatcher
	installFailures  installFailures
	silence          silence

	requests           chan raft.RPC // read by raft, never closed
	answeredHeartbeats chan raft.RPC // not yet forwarded to raft, capacity 1
	leaseTerms         chan uint64   // read by watchLeases; nil without a Lease
	closing            chan struct{}
	closeOnce          sync.Once
	forwarders         sync.WaitGroup
	closeErr           error
}

// NewTransport takes ownership of inner and starts to forward its requests. The Transport runs
// until Close is called, which raft also does in the Error method of the future that Shutdown
// returns.
func NewTransport(inner Inner, h Hooks) *Transport {
	if h.Durability == nil {
		h.Durability = alwaysDurable{}
	}
	if large := h.Large; h.Send == nil && large != nil {
		h.Send = func(id raft.ServerID, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse, _ Notice) error {
			return large(id, req, resp)
		}
	}
	t := &Transport{inner: inner, hooks: h, requests: make(chan raft.RPC), answeredHeartbeats: make(chan raft.RPC, 1), closing: make(chan struct{})}
	t.forwarders.Go(t.forwardRequests)
	t.forwarders.Go(t.forwardHeartbeats)
	if h.Lease != nil {
		t.leaseTerms = make(chan uint64)
		t.forwarders.Go(t.watchLeases)
	}
	return t
}

// Close closes the inner transport and waits for the Transport's goroutines. It also closes the
// idle connections that a raft.NetworkTransport would leak, because a process may replace its raft
// instance many times.
func (t *Transport) Close() error {
	t.closeOnce.Do(func() {
		close(t.closing)
		t.closeErr = t.inner.Close()
		if pool, ok := t.inner.(interface{ CloseStreams() }); ok {
			pool.CloseStreams()
		}
		t.forwarders.Wait()
	})
	return t.closeErr
}

// Consumer returns the channel from which raft receives requests.
func (t *Transport) Consumer() <-chan raft.RPC { return t.requests }

// LocalAddr returns the address of the inner transport.
func (t *Transport) LocalAddr() raft.ServerAddress { return t.inner.LocalAddr() }

// EncodePeer delegates to the inner transport.
func (t *Transport) EncodePeer(id raft.ServerID, addr raft.ServerAddress) []byte {
	return t.inner.EncodePeer(id, addr)
}

// DecodePeer delegates to the inner transport.
func (t *Transport) DecodePeer(b []byte) raft.ServerAddress { return t.inner.DecodePeer(b) }

// SetHeartbeatHandler makes heartbeats bypass the inner transport's Consumer channel, or stops that
// if handle is nil. It never calls handle, and installs handleHeartbeat instead.
func (t *Transport) SetHeartbeatHandler(handle func(raft.RPC)) {
	if handle == nil {
		t.inner.SetHeartbeatHandler(nil)
		return
	}
	t.inner.SetHeartbeatHandler(t.handleHeartbeat)
}

// InjectTimeoutNow makes the local raft start an election immediately, as in a leadership transfer.
// The election skips pre-vote, and succeeds even against a leader that other nodes still follow, so
// the caller must ensure that it is justified.
//
// It returns ErrBusy if ctx ends before raft receives the request, in which case no election
// starts. After any other error, an election may still start.
func (t *Transport) InjectTimeoutNow(ctx context.Context) error {
	return t.inject(ctx, &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: protocolVersion}})
}

// inject passes a request to the local raft, and waits for the response.
func (t *Transport) inject(ctx context.Context, request any) error {
	response := make(chan raft.RPCResponse, 1)
	rpc := raft.RPC{Command: request, RespChan: response}
	select {
	case t.requests <- rpc:
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", ErrBusy, ctx.Err())
	case <-t.closing:
		return raft.ErrTransportShutdown
	}
	select {
	case r := <-response:
		return r.Error
	case <-ctx.Done():
		return ctx.Err()
	case <-t.closing:
		return raft.ErrTransportShutdown
	}
}

// forwardRequests forwards incoming requests from the inner transport to raft.
func (t *Transport) forwardRequests() {
	for {
		select {
		case rpc := <-t.inner.Consumer():
			if t.admit(&rpc) {
				t.forwardToRaft(rpc)
			}
		case <-t.closing:
			return
		}
	}
}

// admit checks an incoming request and prepares it for raft. If raft must not see the request,
// admit responds to it and returns false.
func (t *Transport) admit(rpc *raft.RPC) bool {
	switch req := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		err := cmp.Or(verifyAppend(req), t.hooks.Durability.AwaitDurable(lastVerified(req)))
		if err == nil && len(req.Entries) > 0 && t.hooks.BeforeAppend != nil {
			err = t.hooks.BeforeAppend(req)
		}
		if err != nil {
			rpc.Respond(nil, err)
			return false
		}
		rpc.Command = clampCommitIndex(req)
	case *raft.RequestPreVoteRequest:
		t.preVotes.notify(req)
		t.admitBallot(rpc)
	case *raft.RequestVoteRequest:
		t.admitBallot(rpc)
	case *raft.InstallSnapshotRequest:
		// Wait first, because BeforeInstall may acknowledge the snapshot based on the log.
		err := t.hooks.Durability.AwaitDurable(req.LastLogIndex)
		t.watchInstall(rpc, req)
		if err == nil && t.hooks.BeforeInstall != nil {
			err = t.hooks.BeforeInstall(req)
		}
		if err != nil {
			respondToInstall(rpc, req, err)
			return false
		}
	}
	return true
}

func (t *Transport) admitBallot(rpc *raft.RPC) {
	if t.hooks.Ballot != nil {
		rpc.Command = t.hooks.Ballot(rpc.Command)
	}
}

// respondToInstall responds to an InstallSnapshot request that raft will not see. It reports
// success if cause is ErrInstallHeld, which means that the log already covers the snapshot.
// Otherwise, it responds with cause.
//
// The snapshot follows the request on the connection and must be drained. Otherwise its bytes,
// which clients control, would be parsed as the next request.
func respondToInstall(rpc *raft.RPC, req *raft.InstallSnapshotRequest, cause error) {
	if rpc.Reader != nil {
		if _, err := io.Copy(io.Discard, rpc.Reader); err != nil {
			cause = err
		}
	}
	if !errors.Is(cause, ErrInstallHeld) {
		rpc.Respond(nil, cause)
		return
	}
	rpc.Respond(&raft.InstallSnapshotResponse{
		RPCHeader: raft.RPCHeader{ProtocolVersion: protocolVersion}, Term: req.Term, Success: true,
	}, nil)
}

// verifyAppend checks that the entries match their checksums and directly follow the previous
// entry, which clampCommitIndex assumes.
func verifyAppend(req *raft.AppendEntriesRequest) error {
	for i, l := range req.Entries {
		if l == nil || l.Index != req.PrevLogEntry+1+uint64(i) {
			return fmt.Errorf("%w: the entry at position %d of a batch that follows entry %d", logstore.ErrCorrupt, i, req.PrevLogEntry)
		}
		if err := logstore.VerifyEntry(l); err != nil {
			return err
		}
	}
	return nil
}

// lastVerified returns the index up to which a follower's log matches the leader's if the follower
// accepts req.
func lastVerified(req *raft.AppendEntriesRequest) uint64 {
	return req.PrevLogEntry + uint64(len(req.Entries))
}

// clampCommitIndex returns req, or a copy of it, with a commit index of at most lastVerified(req).
func clampCommitIndex(req *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	verified := lastVerified(req)
	if req.LeaderCommitIndex <= verified {
		return req
	}
	c := *req
	c.LeaderCommitIndex = verified
	return &c
}
