package cluster

import (
	"testing"

	"github.com/hashicorp/raft"
)

func TestNodeSuspectsItsRemoval(t *testing.T) {
	withPipeCluster(t, "E1 w1", func(t *testing.T, c *pipeCluster) {
		member, outsider := c.prepare("w1").open().group, c.prepare("w2").open().group
		if !member.mayBeRemoved() {
			t.Error("a member without a leader does not suspect its removal")
		}
		header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("e1-id"), Addr: []byte(pipeAddr("e1", 1))}
		for _, g := range []*Group{member, outsider} {
			_, err := g.instance().transport.Append(&raft.AppendEntriesRequest{RPCHeader: header, Term: 2})
			mustSucceed(t, err)
		}
		if member.mayBeRemoved() {
			t.Error("a member that hears its leader suspects its removal")
		}
		if !outsider.mayBeRemoved() {
			t.Error("a node that is missing from its own configuration does not suspect its removal")
		}
	})
}
