package findings

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/replicated"
)

func TestVotersInOneZone(t *testing.T) {
	// The first three nodes vote.
	for zones, want := range map[string][]string{
		"a b c":   nil,
		"a a a":   nil,
		"a a b":   {"voters_in_one_zone info", "2 of 3 voters are in the zone a", "third zone"},
		"a a b c": {"voters_in_one_zone warning"},
	} {
		status := broker.ClusterStatus{Quorum: broker.QuorumStatus{Voters: 3, Needed: 2}}
		for i, zone := range strings.Fields(zones) {
			status.Nodes = append(status.Nodes, broker.NodeStatus{ID: fmt.Sprint("n", i), Zone: zone, Voter: i < 3})
		}
		expectOne(t, examineNodesAt(testTime, nodeFacts{status: status}, workSummary{}), want...)
	}
}

func TestZonesThatOfferNoChoiceAreNotReported(t *testing.T) {
	for name, change := range map[string]func(s *broker.ClusterStatus){
		"the other zone has only a standby": func(s *broker.ClusterStatus) { s.Nodes[3].Role = broker.RoleStandby },
		"the other node names no zone":      func(s *broker.ClusterStatus) { s.Nodes[3].Zone = "" },
		"a switch is moving the votes":      func(s *broker.ClusterStatus) { s.Switch = &replicated.Switch{} },
		"there is only one voter": func(s *broker.ClusterStatus) {
			s.Nodes, s.Quorum = s.Nodes[2:], broker.QuorumStatus{Voters: 1, Needed: 1}
		},
	} {
		voter := broker.NodeStatus{Zone: "a", Voter: true}
		status := broker.ClusterStatus{Quorum: broker.QuorumStatus{Voters: 3, Needed: 2}}
		status.Nodes = []broker.NodeStatus{voter, voter, voter, {Zone: "b"}}
		change(&status)
		t.Run(name, func(t *testing.T) { expectOne(t, examineNodesAt(testTime, nodeFacts{status: status}, workSummary{})) })
	}
}

func TestStuckSwitch(t *testing.T) {
	var facts nodeFacts
	facts.status.Switch = &replicated.Switch{To: "west", TimeoutMillis: 60_000, DrainMillis: 10_000}
	facts.status.Notices = []broker.Warning{{Code: broker.NoticeSwitching}}
	var list *List
	examineAfter := func(elapsed time.Duration) {
		r := &round{now: testTime.Add(elapsed), previous: list}
		new(nodeExaminer).examine(r, &facts, &workSummary{})
		list = r.finish()
	}
	examineAfter(0)
	examineAfter(90 * time.Second)
	expectOne(t, list, "switching info")
	examineAfter(2 * time.Minute)
	if got := describeAll(list); !strings.Contains(got, "switch_stuck warning") {
		t.Errorf("the findings lack switch_stuck:\n%s", got)
	}
}

func TestProblemsOfAStandbyAreNotCritical(t *testing.T) {
	for _, code := range Codes() {
		if strings.HasPrefix(string(code), "standby_") && WarningSeverity(broker.WarningCode(code)) != Warning {
			t.Errorf("%s is not a warning", code)
		}
	}
}

func TestFullDiskOfAStandbyLeavesRoom(t *testing.T) {
	facts := nodeFacts{details: []broker.NodeDetails{
		{Node: "e1", Running: true, DiskFree: 1000, DiskLimit: 100},
		{Node: "w1", Running: true, DiskFree: 100, DiskLimit: 100, Role: broker.RoleStandby},
	}}
	summary := new(nodeExaminer).examine(&round{now: testTime}, &facts, &workSummary{})
	if summary.diskRoom != 900 {
		t.Errorf("the room is %d bytes, want the 900 of the active site", summary.diskRoom)
	}
}
