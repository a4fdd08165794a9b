package fsm

import (
	"slices"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
)

func TestAnyRightShowsATopicButOnlyReadShowsAPartition(t *testing.T) {
	d := newKafkaDriver(t, 1)
	for name, c := range map[string]struct {
		vhost, scopes    string
		rights           TopicRights
		topic, partition TopicError
	}{
		"configure":            {"/", "configure:*/t", TopicRights{Configure: true}, 0, TopicAccessRefused},
		"write":                {"/", "write:*/t", TopicRights{Write: true}, 0, TopicAccessRefused},
		"the default exchange": {"/", "write:*/amq.default", TopicRights{Write: true}, 0, TopicAccessRefused},
		"read":                 {"/", "read:*/t", TopicRights{Read: true}, 0, 0},
		"another topic":        {"/", "read:*/u", TopicRights{}, TopicAccessRefused, TopicAccessRefused},
		"deleted virtual host": {"gone", allScopes, TopicRights{}, TopicAccessRefused, TopicAccessRefused},
	} {
		t.Run(name, func(t *testing.T) {
			who := Principal{VHost: c.vhost, User: "eve", Scopes: c.scopes}
			if got := d.state.TopicRights(who, "t"); got != c.rights {
				t.Errorf("TopicRights() = %+v, want %+v", got, c.rights)
			}
			if got := slices.Contains(d.state.TopicNames(who), "t"); got != (c.topic == 0) {
				t.Errorf("TopicNames() lists the topic = %v, want %v", got, c.topic == 0)
			}
			if _, got := d.state.Topic(who, "t"); got != c.topic {
				t.Errorf("Topic() fails with %d, want %d", got, c.topic)
			}
			if _, got := d.state.Partition(who, "t", 0); got != c.partition {
				t.Errorf("Partition() fails with %d, want %d", got, c.partition)
			}
		})
	}
}

func TestATopicIDNamesOnlyItsTopic(t *testing.T) {
	d := newKafkaDriver(t, 2)
	topic := d.topicView()
	foreign := topic.ID
	foreign[0]++
	for name, c := range map[string]struct {
		vhost string
		id    [16]byte
		want  string
	}{
		"the topic":            {"/", topic.ID, "t"},
		"another virtual host": {"shop", topic.ID, ""},
		"another cluster":      {"/", foreign, ""},
		"a further partition":  {"/", TopicID(topic.Partitions[1].Serial), ""},
		"an earlier object":    {"/", TopicID(topic.Serial - 1), ""},
		"a later object":       {"/", TopicID(topic.Serial + 100), ""},
	} {
		if got := d.state.TopicName(c.vhost, c.id); got != c.want {
			t.Errorf("%s: TopicName() = %q, want %q", name, got, c.want)
		}
	}
	for name, want := range map[ObjectName][16]byte{
		{VHost: "/", Name: "t"}: topic.ID, {VHost: "/", Name: "u"}: {}, {VHost: "shop", Name: "t"}: {},
	} {
		if got := d.state.TopicIDOf(name.VHost, name.Name); got != want {
			t.Errorf("TopicIDOf(%q, %q) = %x, want %x", name.VHost, name.Name, got, want)
		}
	}
}

func TestADeletedPartitionHasNoIndex(t *testing.T) {
	d := newKafkaDriver(t, 3)
	serial := d.topicView().Partitions[2].Serial
	if index, ok := d.state.PartitionIndex(serial); !ok || index != 2 {
		t.Errorf("PartitionIndex() = %d, %v, want 2", index, ok)
	}
	d.expectTopic(&command.DeleteTopic{Ref: driverSession, Name: "t"}, 0)
	d.expectTopic(topicCreation("t", 3), 0)
	if index, ok := d.state.PartitionIndex(serial); ok {
		t.Errorf("PartitionIndex() after the deletion = %d, want none", index)
	}
}

func TestTopicReportsTheSizeLimitInEffect(t *testing.T) {
	policy := func(operator bool) command.Command {
		definition := table("max-length-bytes", int32(500)).Append(nil)
		return &command.PutPolicy{VHost: "/", Name: "p", Operator: operator, Pattern: "t", Definition: definition}
	}
	own := topicChange("retention.bytes", "900")
	for name, c := range map[string]struct {
		changes []command.Command
		want    string
	}{
		"none":                         {nil, "-1"},
		"policy":                       {[]command.Command{policy(false)}, "500"},
		"setting before policy":        {[]command.Command{policy(false), own}, "900"},
		"operator policy caps setting": {[]command.Command{policy(true), own}, "500"},
		"setting of 0":                 {[]command.Command{topicChange("retention.bytes", "0")}, "0"},
		"setting of a compacted topic": {[]command.Command{own, topicChange("cleanup.policy", "compact")}, "900"},
		"argument of 1 byte": {[]command.Command{
			&command.DeleteTopic{Ref: driverSession, Name: "t"},
			&command.DeclareQueue{
				Ref: driverChannel, Name: "t", Durable: true,
				Arguments: streamTable("x-max-length-bytes", int32(1)).Append(nil),
			},
		}, "1"},
	} {
		t.Run(name, func(t *testing.T) {
			d := newLevel5Driver(t)
			d.expectTopic(topicCreation("t", 1), 0)
			for _, change := range c.changes {
				d.apply(change)
			}
			view := d.topicView()
			config := view.Config()
			i := slices.IndexFunc(config, func(e TopicConfigEntry) bool { return e.Name == "retention.bytes" })
			if got := config[i].Value; got != c.want {
				t.Errorf("retention.bytes = %s, want %s", got, c.want)
			}
		})
	}
}
