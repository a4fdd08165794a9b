package cluster

import "testing"

func TestNodeSuspectsItsRemoval(t *testing.T) {
	withPipeCluster(t, "E1 w1", func(t *testing.T, c *pipeCluster) {
		member, outsider := c.prepare("w1").open(), c.prepare("w2").open()
		if !member.group.mayBeRemoved() {
			t.Error("a member without a leader does not suspect its removal")
		}
		member.hearLeader("e1")
		outsider.hearLeader("e1")
		if member.group.mayBeRemoved() {
			t.Error("a member that hears its leader suspects its removal")
		}
		if !outsider.group.mayBeRemoved() {
			t.Error("a node that is missing from its own configuration does not suspect its removal")
		}
	})
}
