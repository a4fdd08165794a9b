package cluster

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/cluster/guard"
	"github.com/triagemq/triagemq/cluster/handover"
)

// TransferLeadership transfers leadership to the first other voter that is ready (see package
// handover). It returns nil if this node is not the leader.
func (g *Group) TransferLeadership(ctx context.Context) error {
	return g.handover.To(ctx, g.otherVoters())
}

// handoverNode returns the callbacks through which package handover controls this node.
func (g *Group) handoverNode() handover.Node {
	return handover.Node{
		Leads: func() (uint64, bool) {
			_, term, leads := g.instance().leadership()
			return term, leads
		},
		Changed: func() <-chan struct{} {
			_, changed := g.Leadership()
			return changed
		},
		Election: g.cfg.ElectionTimeout,
		Others:   g.otherVoters,
		Stalled:  g.isStalled,
		Last: func() handover.Entry {
			term, index := g.lastEntry(g.instance().raft)
			return handover.Entry{Index: index, Term: term}
		},
		Has: func(voter string, term uint64, e handover.Entry) bool {
			commit := min(e.Index, g.instance().raft.CommitIndex())
			resp, err := g.sendEmptyAppend(raft.ServerID(voter), raft.AppendEntriesRequest{Term: term, PrevLogEntry: e.Index, PrevLogTerm: e.Term, LeaderCommitIndex: commit})
			return err == nil && resp.Success
		},
		WriteTime: func(ctx context.Context, voter string) (time.Duration, error) {
			resp, err := g.fetchPosition(ctx, voter, adminRequest{Disk: true})
			return time.Duration(resp.DiskMicros) * time.Microsecond, err
		},
		Elect: func(voter string) error {
			id := raft.ServerID(voter)
			return g.directTransport.TimeoutNow(id, raft.ServerAddress(id), &raft.TimeoutNowRequest{RPCHeader: g.rpcHeader()}, &raft.TimeoutNowResponse{})
		},
		Halt: g.pauseLeading, Resume: g.resumeLeading, Go: g.spawn,
	}
}

// sendEmptyAppend sends server an AppendEntries request without entries, bypassing the local Raft
// instance. The receiver treats the sender as the leader of req.Term.
func (g *Group) sendEmptyAppend(server raft.ServerID, req raft.AppendEntriesRequest) (resp raft.AppendEntriesResponse, err error) {
	req.RPCHeader = g.rpcHeader()
	err = guard.PastBroken(func() error { return g.directTransport.AppendEntries(server, raft.ServerAddress(server), &req, &resp) })
	return resp, err
}

func (g *Group) rpcHeader() raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(g.self), Addr: []byte(g.self)}
}
