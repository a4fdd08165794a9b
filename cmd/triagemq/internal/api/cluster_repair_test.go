package api

import (
	"strings"
	"testing"
)

func TestRepairModeServesNoClients(t *testing.T) {
	repairing, serving, down := Member{State: "leader"}, Member{State: "follower"}, Member{State: "unreachable"}
	repairing.RepairMode = true
	for _, c := range []struct {
		nodes []Member
		want  bool
	}{{[]Member{repairing, down}, true}, {[]Member{repairing, serving}, false}, {[]Member{down}, false}} {
		var status ClusterStatus
		status.Nodes = c.nodes
		err := status.CheckServesClients()
		if got := err != nil && strings.Contains(err.Error(), "repair mode"); got != c.want {
			t.Errorf("with the nodes %+v, the error is %v", c.nodes, err)
		}
	}
}
