package fsm

import (
	"fmt"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

func TestMovesByArrival(t *testing.T) {
	d := newOrderedDriver(t)
	d.apply(&command.PutVHost{Name: "unordered"})
	for name, c := range map[string]struct {
		vhost         string
		move          command.MoveMessages
		limited, want bool
	}{
		"some from an ordered queue":    {"/", moveNamedTo("m", "q", "plain"), true, true},
		"some to an ordered queue":      {"/", moveNamedTo("m", "plain", "q"), true, true},
		"some between other queues":     {"/", moveNamedTo("m", "dead", "plain"), true, false},
		"all between other queues":      {"/", moveNamedTo("m", "dead", "plain"), false, true},
		"some dead letters to any home": {"/", command.MoveMessages{Queue: "dead", Way: command.WayHome}, true, true},
		"no ordered queue":              {"unordered", moveNamedTo("m", "dead", "plain"), false, false},
		"unknown virtual host":          {"nowhere", moveNamedTo("m", "q", "plain"), false, false},
	} {
		if got := d.state.MovesByArrival(c.vhost, &c.move, c.limited); got != c.want {
			t.Errorf("%s: MovesByArrival() = %t, want %t", name, got, c.want)
		}
	}
}

func TestOnlyMessagesThatCanMoveHaveAnOrderKey(t *testing.T) {
	d := newLevel5Driver(t)
	d.declare("q", byKey("x-key-ordered", true, "x-message-ttl", int32(500)))
	d.declare("to", nil)
	d.apply(keyedPublish("q", "a1"), keyedPublish("q", "a2"), keyedPublish("q", "b1"))
	move, all := moveNamedTo("m", "q", "to"), d.messages("q")
	a1, a2, b1 := all[0].OrderKey(&move, false), all[1].OrderKey(&move, false), all[2].OrderKey(&move, false)
	if a1 == 0 || a1 != a2 || a1 == b1 {
		t.Errorf("a1, a2 and b1 have the order keys %d, %d and %d, want one for each key", a1, a2, b1)
	}

	// The note of the move would be one header too many.
	headers := table("k", "a")
	for len(headers) < content.EntriesMax {
		headers = append(headers, content.Field{Name: fmt.Sprint(len(headers)), Value: true})
	}
	d.apply(publishWithHeaders("q", headers))
	if got := d.messages("q")[3].OrderKey(&move, false); got != 0 {
		t.Errorf("a message with too many headers has the order key %d, want 0", got)
	}

	d.expireWithoutRemoving()
	if got := d.messages("q")[0].OrderKey(&move, false); got != 0 {
		t.Errorf("an expired message has the order key %d, want 0", got)
	}
}
