package cluster

import (
	"testing"

	"github.com/hashicorp/raft"
)

// TestVoteIsNotInheritedWithAnAddress lets e1 vote for e2. Then e3, whose log is too short, takes
// over e2's address and asks for a vote in the same term.
func TestVoteIsNotInheritedWithAnAddress(t *testing.T) {
	withPipeCluster(t, "E1 E2 E3", func(t *testing.T, c *pipeCluster) {
		c.prepare("e1").open()
		isGranted := func(name string, lastIndex uint64) bool {
			x := c.openJoined(name, "e2")
			defer x.stop()
			transport, id := x.group.instance().transport, raft.ServerID(x.group.Self())
			header := x.group.rpcHeader()
			if own := transport.EncodePeer(id, transport.LocalAddr()); string(own) != string(header.Addr) {
				t.Errorf("Raft names itself %q, but the Group's own requests say %q", own, header.Addr)
			}
			var resp raft.RequestVoteResponse
			req := &raft.RequestVoteRequest{RPCHeader: header, Term: 9, LastLogIndex: lastIndex, LastLogTerm: lastIndex}
			mustSucceed(t, transport.RequestVote("e1-id", "", req, &resp))
			return resp.Granted
		}
		if !isGranted("e2", 2) {
			t.Fatal("the first candidate did not get the vote")
		}
		if isGranted("e3", 1) {
			t.Error("the second candidate got the vote too")
		}
	})
}
