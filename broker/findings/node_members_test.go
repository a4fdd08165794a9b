package findings

import (
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker"
)

func upgradedCluster() *broker.ClusterStatus {
	status := &broker.ClusterStatus{Asked: "n1", Leader: "n2", FeatureLevel: 7}
	for _, name := range []string{"n1", "n2", "n3"} {
		status.Nodes = append(status.Nodes, broker.NodeStatus{ID: name, Server: name + "-x", State: "follower", Supported: 7})
	}
	return status
}

func examineMembers(e *memberExaminer, after time.Duration, status *broker.ClusterStatus) *List {
	r := &round{now: testTime.Add(after)}
	e.examine(r, status)
	return r.finish()
}

func TestLastingConditionsOfMembers(t *testing.T) {
	type status = broker.ClusterStatus
	for name, c := range map[string]struct {
		change func(*status)
		want   []string
	}{
		"a healthy cluster": {change: func(*status) {}},
		"a member that only Raft reaches": {
			func(s *status) { s.Nodes[2].NotInGossip = true },
			[]string{"not_in_gossip warning", "n1 reaches the peer port of n3", "gossip port"},
		},
		"a member that is down": {change: func(s *status) { s.Nodes[2].NotInGossip, s.Nodes[2].State = true, "unreachable" }},
		"a held level": {
			func(s *status) { s.FeatureLevel, s.FeatureLevelMax = 6, 6 },
			[]string{"feature_level_low info", "stays at 6 instead of 7, because feature_level_max holds it at 6"},
		},
		"a level that waits for a member": {
			func(s *status) {
				s.FeatureLevel, s.FeatureLevelMax = 5, 6
				s.Nodes[2].State, s.Nodes[2].Supported = "unreachable", 0
			},
			[]string{"feature_level_low warning", "there is no answer from n3", "cluster remove"},
		},
		"a level that only the leader can explain": {
			func(s *status) { s.FeatureLevel = 6 }, []string{"feature_level_low warning", "against the leader, n2"},
		},
		"a node of an older version": {change: func(s *status) { s.FeatureLevel, s.Nodes[1].Supported = 6, 6 }},
		"no leader":                  {change: func(s *status) { s.FeatureLevel, s.Leader = 6, "" }},
		"a node that cannot ask the others": {
			change: func(s *status) { s.FeatureLevel, s.Nodes[0].PeerCertificateExpired = 6, true },
		},
		"no state yet": {change: func(s *status) { s.FeatureLevel = 0 }},
	} {
		t.Run(name, func(t *testing.T) {
			var e memberExaminer
			changed := upgradedCluster()
			c.change(changed)
			expectOne(t, examineMembers(&e, 0, changed))
			expectOne(t, examineMembers(&e, memberGrace-time.Second, changed))
			expectOne(t, examineMembers(&e, memberGrace, changed), c.want...)
			// An interruption starts the time again.
			expectOne(t, examineMembers(&e, 2*memberGrace, upgradedCluster()))
			expectOne(t, examineMembers(&e, 3*memberGrace, changed))
		})
	}
}

func TestSplitGossipExplainsALowFeatureLevel(t *testing.T) {
	status := upgradedCluster()
	status.Nodes[1].NotInGossip = true
	if reason, _ := levelObstacle(status); reason != "the gossip does not include n2" {
		t.Errorf("reason = %q, want the node that is missing from the gossip", reason)
	}
}

func TestDataThatWaitsForASalvage(t *testing.T) {
	examine := func(dirs ...string) *List {
		r := &round{now: testTime}
		checkSalvage(r, &broker.NodeDetails{Name: "n1", SalvageDirs: dirs})
		return r.finish()
	}
	expectOne(t, examine())
	expectOne(t, examine("/data/salvage-1"), "rolled_back critical", "node n1 keeps them in /data/salvage-1")
}

func TestLevelHasTimeToRiseAfterAHold(t *testing.T) {
	var e memberExaminer
	status := upgradedCluster()
	status.FeatureLevel, status.FeatureLevelMax = 6, 6
	examineMembers(&e, 0, status)
	status.FeatureLevelMax = 0
	expectOne(t, examineMembers(&e, memberGrace, status))
	expectOne(t, examineMembers(&e, 2*memberGrace, status), "feature_level_low warning")
}
