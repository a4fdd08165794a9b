package findings

import (
	"testing"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/group"
)

var topicIncidents = []incident{
	{name: "compacted", codes: "topic_compacted?", set: func(s *scene, name string) {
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
