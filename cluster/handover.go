package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/cluster/guard"
	"github.com/triagemq/triagemq/cluster/handover"
)

// TransferLeadership hands leadership to the voter that is the readiest to take it, see handover.Handover; nil if this node does not lead.
func (g *Group) TransferLeadership(ctx context.Context) error {
	return g.handover.To(ctx, g.otherVoters())
}

func (g *Group) otherVoters() []string {
	return slices.DeleteFunc(g.voters(), func(id string) bool { return id == g.self })
}

// leading is this node as a hand-over sees it.
func (g *Group) leading() handover.Node {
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
		Last: func() handover.Entry {
			term, index := g.lastEntry(g.instance().raft)
			return handover.Entry{Index: index, Term: term}
		},
		Has: func(voter string, term uint64, e handover.Entry) bool {
			commit := min(e.Index, g.instance().raft.CommitIndex())
			resp, err := g.tell(raft.ServerID(voter), raft.AppendEntriesRequest{Term: term, PrevLogEntry: e.Index, PrevLogTerm: e.Term, LeaderCommitIndex: commit})
			return err == nil && resp.Success
		},
		WriteTime: func(ctx context.Context, voter string) (time.Duration, error) {
			answer, err := g.askPosition(ctx, voter, administration{Disk: true})
			return time.Duration(answer.DiskMicros) * time.Microsecond, err
		},
		Elect: func(voter string) error {
			id := raft.ServerID(voter)
			return g.noticeTransport.TimeoutNow(id, raft.ServerAddress(id), &raft.TimeoutNowRequest{RPCHeader: g.header()}, &raft.TimeoutNowResponse{})
		},
		Halt: g.halt, Resume: g.resume, Go: g.spawn,
	}
}

// tell sends a server a request without entries in the name of the leader of its term, beside raft.
func (g *Group) tell(server raft.ServerID, req raft.AppendEntriesRequest) (resp raft.AppendEntriesResponse, err error) {
	req.RPCHeader = g.header()
	err = guard.PastBroken(func() error { return g.noticeTransport.AppendEntries(server, raft.ServerAddress(server), &req, &resp) })
	return resp, err
}

func (g *Group) header() raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(g.self), Addr: []byte(g.peerAddr)}
}
