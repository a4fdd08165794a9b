package findings

import (
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/group"
)

var topicIncidents = []incident{
	{name: "compacted", set: func(s *scene, name string) {
		s.addTopic(name, "cleanup.policy", "compact")
	}},
	{name: "compacted-with-retention", set: func(s *scene, name string) {
		s.addTopic(name, "cleanup.policy", "compact,delete")
	}},
	{
		// The routing key selects partition 1, and the group keeps committing in the others.
		name: "a", codes: "stream_stalled", text: []string{"consumer group billing", "offset 0 of partition 1"},
		set: func(s *scene, name string) {
			s.addTopic(name)
			s.publish(name, "record")
			s.commit(name, 1)
			s.repeat(5*time.Second, func(int) { s.commit(name, 0) })
		},
	},
}

func (s *scene) addTopic(name string, config ...any) {
	_, err := s.node.Request(s.ctx, guest, func(ref command.Ref, request uint64) command.Command {
		return &command.CreateTopic{Ref: ref, Request: request, Name: name, Partitions: 3, Config: table(config...)}
	})
	s.check(err)
}

// commit sets the offset of the group "billing" in a partition to 0.
func (s *scene) commit(topic string, partition uint32) {
	offsets := []command.GroupOffset{{GroupPartition: command.GroupPartition{Topic: topic, Partition: partition}}}
	_, err := s.node.Request(s.ctx, guest, func(ref command.Ref, request uint64) command.Command {
		return &command.CommitGroupOffsets{
			Ref: ref, Request: request, Group: "billing", Generation: -1, Offsets: offsets,
		}
	})
	s.check(err)
}

func TestUpgradeNamesTheTopicsThatWillBeCompacted(t *testing.T) {
	origin, session := command.Origin{Node: "n1", Boot: 1}, command.Ref{Conn: 1}
	commands := (&command.InitUsers{Name: "guest"}).Append(nil)
	commands = (&command.OpenSession{Ref: session, VHost: "/", User: "guest"}).Append(commands)
	want := map[string]string{"compact": "topic_compacted?", "compact,delete": "topic_compacted?", "delete": ""}
	nameOf := func(policy string) string { return strings.ReplaceAll(policy, ",", "-") }
	for policy := range want {
		c := command.CreateTopic{Ref: session, Name: nameOf(policy), Partitions: 1, Config: table("cleanup.policy", policy)}
		commands = c.Append(commands)
	}
	state := fsm.New(fsm.Options{})
	state.Apply(1, command.AppendEntry(nil, 1, [][]byte{
		command.AppendFeatureLevel(nil, feature.Level5), command.AppendOriginOpen(nil, origin),
		command.AppendBatch(nil, origin, 1, commands),
	}))
	r := &round{now: testTime}
	for _, q := range readQueues(stateNode{state: state}, state.StreamNames()) {
		examineStream(r, q, &streamMemory{}, 1<<40)
	}
	list := r.finish()
	for policy, codes := range want {
		if got := codesAbout(list, nameOf(policy)); got != codes {
			t.Errorf("a topic with the policy %s has the codes %q, want %q", policy, got, codes)
		}
	}
}

// stateNode is as much of a Node as readQueues needs.
type stateNode struct {
	Node
	state *fsm.State
}

func (n stateNode) View(f func(*fsm.State)) { f(n.state) }

func (n stateNode) QueueDetails(names []fsm.ObjectName) (details []fsm.QueueDetail) {
	for _, name := range names {
		detail, _ := n.state.QueueDetail(name)
		details = append(details, detail)
	}
	return details
}

func TestRebalances(t *testing.T) {
	for _, c := range []struct {
		name, codes string
		at          func(minute int) (state group.State, generation int)
	}{
		{"deployment", "", func(minute int) (group.State, int) { return group.Stable, 10 * min(minute, 12) }},
		{"occasional", "", func(minute int) (group.State, int) { return group.Stable, minute / 10 }},
		{"periodic job", "", func(n int) (group.State, int) { return group.State(n%2) * group.Stable, n }},
		{"evictions", "group_rebalancing", func(minute int) (group.State, int) { return group.Stable, minute / 5 }},
		{"stuck", "group_stuck", func(int) (group.State, int) { return group.PreparingRebalance, 1 }},
	} {
		var memory groupMemory
		var list *List
		for minute := range 60 {
			r := &round{now: time.UnixMilli(1).Add(time.Duration(minute) * time.Minute), previous: list}
			state, generation := c.at(minute)
			examineGroup(r, fsm.GroupView{VHost: "/", Name: "g", State: state, Generation: int32(generation)}, &memory)
			list = r.finish()
			if c.codes == "" && len(list.All()) > 0 {
				t.Fatalf("%s has a finding after %d minutes: %s", c.name, minute, textAbout(list, "g", true))
			}
		}
		if got := codesAbout(list, "g"); got != c.codes {
			t.Errorf("%s has the codes %q, want %q", c.name, got, c.codes)
		}
	}
}
