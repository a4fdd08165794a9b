package fsm

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
)

func TestHasBinding(t *testing.T) {
	d := newLevel5Driver(t)
	d.declare("q", nil)
	d.bindToFanout("q")
	for name, c := range map[string]struct {
		vhost, source, queue string
		want                 bool
	}{
		"bound":                {"/", "amq.fanout", "q", true},
		"another exchange":     {"/", "amq.direct", "q", false},
		"unknown exchange":     {"/", "missing", "q", false},
		"unknown queue":        {"/", "amq.fanout", "missing", false},
		"unknown virtual host": {"missing", "amq.fanout", "q", false},
	} {
		if got := d.state.HasBinding(c.vhost, &command.Bind{Source: c.source, Destination: c.queue}); got != c.want {
			t.Errorf("%s: HasBinding() = %t, want %t", name, got, c.want)
		}
	}
}

func TestIsSNSTopic(t *testing.T) {
	d := newLevel5Driver(t)
	d.expectCode(createTopic, OK, "")
	for name, want := range map[[2]string]bool{{"/", "t"}: true, {"/", "amq.topic"}: false, {"missing", "t"}: false} {
		if got := d.state.IsSNSTopic(name[0], name[1]); got != want {
			t.Errorf("IsSNSTopic(%q) = %t, want %t", name, got, want)
		}
	}
}

func TestHasConsumerName(t *testing.T) {
	d := newLevel5Driver(t)
	d.declare("q", nil)
	d.declare("s", streamTable())
	d.apply(&command.ResetOffset{Ref: driverChannel, Queue: "s", Name: "reader", Create: true})
	for queue, want := range map[string]bool{"s": true, "q": false, "missing": false} {
		if got := d.state.HasConsumerName("/", queue, "reader"); got != want {
			t.Errorf("HasConsumerName() of %s = %t, want %t", queue, got, want)
		}
	}
}
