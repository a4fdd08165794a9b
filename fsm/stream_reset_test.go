package fsm

import (
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/stream"
)

// TestRefusedOffsetResets sends each reset for partition 0 in both of its forms.
func TestRefusedOffsetResets(t *testing.T) {
	for name, c := range map[string]struct {
		user  string
		reset command.ResetOffset
		want  string
	}{
		"a missing stream":         {"", command.ResetOffset{Queue: "other", Name: "n"}, "no queue 'other'"},
		"a missing name":           {"", command.ResetOffset{Queue: "t", Name: "other"}, "no consumer name 'other'"},
		"deleting a missing name":  {"", command.ResetOffset{Queue: "t", Name: "other", Create: true, Delete: true}, "no consumer name"},
		"deleting a name in use":   {"", command.ResetOffset{Queue: "t", Name: "n", Delete: true}, "in use"},
		"a user who may only read": {"reader", command.ResetOffset{Queue: "t", Name: "n"}, "configure access"},
		"a user who may not read":  {"owner", command.ResetOffset{Queue: "t", Name: "n"}, "read access"},
	} {
		ref := command.Ref{Conn: 2, Channel: 1, Incarnation: 1}
		one := c.reset
		one.Ref = ref
		several := command.ResetOffsets{
			Ref: ref, Queue: one.Queue, Name: one.Name, Create: one.Create, Delete: one.Delete,
			Offsets: []command.PartitionOffset{{Partition: 0}},
		}
		for _, reset := range []command.Command{&one, &several} {
			d := newKafkaDriver(t, 2)
			d.consumeTopic("c", stream.ArgPartition, int64(0), stream.ArgConsumerName, "n")
			if c.user != "" {
				d.apply(&command.InitUsers{Name: "root"}) // Permissions apply from here on.
			}
			d.apply(
				&command.PutUser{Name: "reader"}, &command.PutPermission{VHost: "/", User: "reader", Read: ".*"},
				&command.PutUser{Name: "owner"}, &command.PutPermission{VHost: "/", User: "owner", Configure: ".*"},
				&command.OpenSession{Ref: sessionRef(ref.Conn), VHost: "/", User: c.user}, &command.OpenChannel{Ref: ref},
			)
			d.apply(reset)
			if got := d.effects[0].Text; !strings.Contains(got, c.want) {
				t.Errorf("%s: %T is answered with %q, want a refusal with %q", name, reset, got, c.want)
			}
		}
	}
}
