package health

import (
	"slices"
	"testing"

	"github.com/triagemq/triagemq/broker/replicated"

	"github.com/triagemq/triagemq/broker/internal/alarm"
)

// healthyCluster returns the status of a healthy three-node cluster as n1 sees it.
func healthyCluster() *ClusterStatus {
	c := &ClusterStatus{Leader: "n1", Term: 3, Asked: "n1"}
	for _, name := range []string{"n1", "n2", "n3"} {
		state := "follower"
		if name == "n1" {
			state = "leader"
		}
		c.Nodes = append(c.Nodes, NodeStatus{ID: name, Server: name + "-x", State: state, Voter: true, Digest: DigestStatus{Index: 90, Hash: "aa"}})
	}
	return c
}

// TestWarnings checks assessHealth. Each case changes a healthy cluster's status, and gives the
// expected warnings, the result of comparing digests, and the number of node failures tolerated.
func TestWarnings(t *testing.T) {
	for name, c := range map[string]struct {
		change  func(c *ClusterStatus)
		want    []WarningCode
		digests DigestVerdict
		mayFail int
	}{
		"healthy":                      {func(*ClusterStatus) {}, nil, DigestsEqual, 1},
		"one node unreachable":         {func(c *ClusterStatus) { c.Nodes[2].State = "unreachable" }, []WarningCode{WarnNoReserve, WarnUnreachable}, DigestsEqual, 0},
		"no leader":                    {func(c *ClusterStatus) { c.Leader = "" }, []WarningCode{WarnNoLeader}, DigestsEqual, 1},
		"memory alarm":                 {func(c *ClusterStatus) { c.Nodes[1].Alarms = []string{"memory"} }, []WarningCode{WarnAlarm}, DigestsEqual, 1},
		"far behind":                   {func(c *ClusterStatus) { c.Nodes[1].Behind = LagWarningEntries + 1 }, []WarningCode{WarnBehind}, DigestsEqual, 1},
		"no disk space for a snapshot": {func(c *ClusterStatus) { c.Nodes[1].NoRoom = "3 MiB are free" }, []WarningCode{WarnNoRoom}, DigestsEqual, 1},
		"member of another cluster":    {func(c *ClusterStatus) { c.Nodes[0].ClaimedBy, c.Nodes, c.Leader = "c", c.Nodes[:1], "" }, []WarningCode{WarnClaimed}, DigestsEqual, 0},
		"slightly behind":              {func(c *ClusterStatus) { c.Nodes[1].Behind = 200 }, nil, DigestsEqual, 1},
		"clock ahead":                  {func(c *ClusterStatus) { c.Nodes[1].ClockAheadMillis = 3000 }, []WarningCode{WarnClock}, DigestsEqual, 1},
		"clock behind":                 {func(c *ClusterStatus) { c.Nodes[1].ClockAheadMillis = -3000 }, []WarningCode{WarnClock}, DigestsEqual, 1},
		"diverged":                     {func(c *ClusterStatus) { c.Nodes[1].Digest.Hash = "bb" }, []WarningCode{WarnDiverged}, DigestsDifferent, 1},
		"digest of a later index":      {func(c *ClusterStatus) { c.Nodes[1].Digest = DigestStatus{91, "bb"} }, nil, DigestsPending, 1},
		"no digests yet":               {func(c *ClusterStatus) { c.setDigests(DigestStatus{}) }, nil, DigestsNone, 1},
		"duplicate node name":          {func(c *ClusterStatus) { c.Nodes[2].ID = "n2" }, []WarningCode{WarnName}, DigestsEqual, 1},
		"single node":                  {func(c *ClusterStatus) { c.Nodes = c.Nodes[:1] }, nil, DigestsEqual, 0},
		"starting":                     {func(c *ClusterStatus) { c.Nodes, c.Leader = nil, "" }, []WarningCode{WarnStarting}, DigestsNone, 0},
		"non-voter unreachable":        {func(c *ClusterStatus) { c.Nodes[2].Voter, c.Nodes[2].State = false, "unreachable" }, []WarningCode{WarnNoReserve, WarnUnreachable}, DigestsEqual, 0},
		"a clone that two nodes have found": {func(c *ClusterStatus) {
			c.Nodes[0].Clones = []replicated.Clone{{Name: "n3", Peers: []string{"a:1", "b:1"}}}
			c.Nodes[1].Clones = c.Nodes[0].Clones
		},
			[]WarningCode{WarnCloned}, DigestsEqual, 1},
		"repair mode": {func(c *ClusterStatus) { c.Nodes[1].RepairMode = true }, []WarningCode{WarnRepairMode}, DigestsEqual, 1},
		"the cluster's clock is behind": {func(c *ClusterStatus) { c.Clock.AheadMillis = -10_000 },
			[]WarningCode{WarnClusterClock}, DigestsEqual, 1},
		"the cluster's clock is nearly right": {func(c *ClusterStatus) { c.Clock.AheadMillis = 9_999 }, nil, DigestsEqual, 1},
		"expired peer certificate": {func(c *ClusterStatus) { c.Nodes[1].PeerCertificateExpired = true },
			[]WarningCode{WarnPeerCertificate}, DigestsEqual, 1},
		"no answers because of the node's own certificate": {func(c *ClusterStatus) {
			c.Nodes[0].PeerCertificateExpired, c.Nodes[1].State, c.Nodes[2].State = true, "unreachable", "unreachable"
		},
			[]WarningCode{WarnPeerCertificate}, DigestsEqual, 0},
		"no leader because of the node's own certificate": {func(c *ClusterStatus) {
			c.Nodes[0].PeerCertificateExpired, c.Nodes[1].State, c.Nodes[2].State = true, "unreachable", "unreachable"
			c.Leader = ""
		},
			[]WarningCode{WarnPeerCertificate, WarnNoQuorum}, DigestsEqual, 0},
		"minority": {func(c *ClusterStatus) {
			c.Nodes[1].State, c.Nodes[2].State, c.Leader = "unreachable", "unreachable", ""
		},
			[]WarningCode{WarnNoQuorum, WarnUnreachable, WarnUnreachable}, DigestsEqual, 0},
	} {
		s := healthyCluster()
		c.change(s)
		s.assessHealth()
		var codes []WarningCode
		for _, w := range s.Warnings {
			codes = append(codes, w.Code)
			if w.Means == "" || w.Do == "" {
				t.Errorf("%s: the warning has no advice: %+v", name, w)
			}
		}
		if !slices.Equal(codes, c.want) || s.Digests != c.digests || s.Quorum.MayFail != c.mayFail {
			t.Errorf("%s: got warnings %v, digests %s and quorum %+v; want %v, %s and MayFail %d", name, codes, s.Digests, s.Quorum, c.want, c.digests, c.mayFail)
		}
	}
}

// TestAlarmWarning checks that an alarm warning includes the free and needed amounts if the node
// reports them.
func TestAlarmWarning(t *testing.T) {
	c := healthyCluster()
	c.Nodes[0].Alarms = []string{"disk"}
	c.Nodes[1].Alarms, c.Nodes[1].AlarmDetails = []string{"memory", "disk"}, []alarm.Detail{
		{Resource: "memory", FreeBytes: 9_990_000_000, NeededBytes: 10_260_000_000},
		{Resource: "disk", FreeBytes: 7e6, NeededBytes: 250e6},
	}
	c.assessHealth()
	var texts []string
	for _, w := range c.Warnings {
		texts = append(texts, w.Text)
	}
	want := []string{"an alarm on n1 is blocking publishers on all nodes: disk", "an alarm on n2 is blocking publishers on all nodes: memory: 9990 MB free, 10260 MB needed; disk: 7 MB free, 250 MB needed"}
	if !slices.Equal(texts, want) {
		t.Errorf("warning texts = %q, want %q", texts, want)
	}
}

func (c *ClusterStatus) setDigests(d DigestStatus) {
	for i := range c.Nodes {
		c.Nodes[i].Digest = d
	}
}

func TestEveryAdviceIsComplete(t *testing.T) {
	for code, a := range adviceFor {
		if a.impact == "" || a.remedy == "" {
			t.Errorf("the advice for %s is %+v, want an impact and a remedy", code, a)
		}
	}
}
