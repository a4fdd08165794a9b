package findings

import (
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/stream"
)

var compactionIncidents = []incident{
	{name: "young-records", set: func(s *scene, name string) {
		s.addCompactedTopic(name, "min.compaction.lag.ms", "3600000")
		(&groupMember{scene: s}).write(name, 0, 1)
	}},
	{
		name: "behind-a-feed", codes: "compaction_held", text: []string{"in 2 partitions", "feed slow has not read", "feed show"},
		set: func(s *scene, name string) {
			s.addCompactedTopic(name)
			s.declare("jobs")
			s.operate(func(ref command.Ref) command.Command {
				d := command.FeedDefinition{Topic: name, RoutingKey: "jobs"}
				return &command.PutFeed{Ref: ref, VHost: "/", Name: "slow", Actor: "guest", Owner: "guest", FeedDefinition: d}
			})
			s.operate(func(ref command.Ref) command.Command {
				return &command.ChangeFeed{Ref: ref, VHost: "/", Name: "slow", Actor: "guest", Action: command.FeedPause}
			})
			(&groupMember{scene: s}).write(name, 0, 1)
			(&groupMember{scene: s}).write(name, 2, 1)
		},
	},
	{
		name: "behind-a-transaction", codes: "compaction_held transaction_open", text: []string{"a transaction is open"},
		set: func(s *scene, name string) {
			s.addCompactedTopic(name)
			s.transactor(name).write(name, 1)
		},
	},
}

func (s *scene) addCompactedTopic(name string, config ...any) {
	s.addTopic(name, append(config, "cleanup.policy", "compact", "segment.ms", "1000")...)
}

func TestHowLongCompactionMayBeHeld(t *testing.T) {
	for _, c := range []struct {
		hold     fsm.CompactionHold
		advances bool
		after    time.Duration // 0 if it is never reported
		text     string
	}{
		{hold: fsm.CompactionHeldByFailure, after: compactionErrorPatience, text: "failed: no space"},
		{hold: fsm.CompactionHeldByAlarm, after: compactionPatience, text: "free disk space"},
		{hold: fsm.CompactionHeldByFeed, advances: true},
		{hold: fsm.CompactionHeldByLock},
		{hold: fsm.CompactionHeldByLevel},
	} {
		view := fsm.CompactionView{Hold: c.hold, Compaction: stream.Compaction{Failure: "no space"}}
		if CompactionReason(&view) == "" {
			t.Errorf("the hold %s has no reason in words", c.hold)
		}
		q := &queueFacts{QueueDetail: &fsm.QueueDetail{}, compactions: []fsm.CompactionView{view}, transactions: []*openTransaction{nil}}
		var memory streamMemory
		var after time.Duration
		var text string
		start := time.Now()
		for elapsed := time.Duration(0); elapsed < time.Hour && after == 0; elapsed += time.Minute {
			if c.advances {
				q.compactions[0].Cleaned++
			}
			r := &round{now: start.Add(elapsed)}
			examineCompaction(r, q, &memory)
			if len(r.findings) > 0 {
				after, text = elapsed, textAbout(r.finish(), "", true)
			}
		}
		if after != c.after || !strings.Contains(text, c.text) {
			t.Errorf("the hold %s is reported after %v as %q, want %v and %q", c.hold, after, text, c.after, c.text)
		}
	}
}
