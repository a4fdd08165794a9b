package findings

import (
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/logload"
	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/fsm/command"
)

// commitEntries reports entries without a pause between them, as the log of a slow disk would. In
// each, the virtual host shop publishes three times as much as the default one.
func (s *scene) commitEntries(limitBytes int, leftWaiting bool) {
	const took = 200 * time.Millisecond
	s.operate(func(ref command.Ref) command.Command {
		return &command.PutVHost{Ref: ref, Name: "shop", Creator: "guest"}
	})
	var commands []byte
	for c, size := range map[*client]int{s.admin: 1000, s.connectTo("shop"): 3000} {
		commands = (&command.Publish{Ref: c.ref(), Body: make([]byte, size)}).Append(commands)
	}
	batch := command.AppendBatch(nil, s.node.Sessions()[0].Origin, 1, commands)
	entry := command.AppendEntry(nil, 0, [][]byte{batch})
	s.repeat(took, func(int) {
		now := time.Now()
		s.node.Committed(replicated.EntryReport{
			Entry: entry, Began: now.Add(-took), Ended: now, LimitBytes: limitBytes, LeftWaiting: leftWaiting,
		})
	})
}

// These incidents are about the cluster, which has no name, so each needs a scene of its own.
var (
	slowLog = incident{set: func(s *scene, _ string) { s.commitEntries(1<<20, false) }}
	fullLog = incident{
		set: func(s *scene, _ string) { s.commitEntries(4096, false) }, codes: "log_busy",
		text: []string{"the busiest is virtual host shop, with about 7", "[shop max-publish-rate VALUE]", "faster disks"},
	}
	backloggedLog = incident{
		set: func(s *scene, _ string) { s.commitEntries(1<<20, true) }, codes: "log_busy",
		text: []string{"virtual host shop", "200.0 ms to commit"},
	}
)

func busyFor(share, seconds float64) broker.LogLoad {
	return broker.LogLoad{Totals: logload.Totals{
		Seconds: seconds, BusySeconds: share * seconds, ApplySeconds: 1, Entries: 100,
	}}
}

func TestBusyLogDoesNotFlicker(t *testing.T) {
	var list *List
	for _, c := range []struct {
		load broker.LogLoad
		want []string
	}{
		{load: busyFor(1, 15)},
		{load: busyFor(0.65, 30)},
		{busyFor(0.9, 30), []string{"busy for 90% of the last 30 seconds more load", "faster CPUs"}},
		{busyFor(0.6, 30), []string{"log_busy warning"}},
		{load: busyFor(0.5, 30)},
	} {
		r := &round{now: testTime, previous: list}
		checkLog(r, c.load)
		list = r.finish()
		expectOne(t, list, c.want...)
	}
}

func TestLoadOfTheLogComesFromTheLeaderIfItAnswers(t *testing.T) {
	nodes := []broker.NodeDetails{{Log: busyFor(1, 30)}, {Log: busyFor(0, 5)}, {}}
	expectOne(t, examineNodesAt(testTime, nodeFacts{details: nodes}, workSummary{}), "log_busy")
	nodes[2] = broker.NodeDetails{Leader: true, Log: busyFor(0.1, 30)}
	expectOne(t, examineNodesAt(testTime, nodeFacts{details: nodes}, workSummary{}))
}
