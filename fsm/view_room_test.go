package fsm

import (
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// predictMove returns the bodies of the messages for which the queue "q" has room.
func (d *driver) predictMove(rooms *Rooms, c command.MoveMessages) string {
	var bodies []string
	d.state.WalkMessages(ObjectName{VHost: "/", Name: c.Queue}, MessagePosition{}, many, func(m *MessageView) bool {
		if rooms.Take(m, &c, "q") {
			bodies = append(bodies, string(m.Body))
		}
		return true
	})
	return strings.Join(bodies, " ")
}

// newRoomDriver returns a driver whose queue "source" has the messages a1, a2, b1 and c1.
func newRoomDriver(t *testing.T, arguments content.Table) *driver {
	d := newLevel5Driver(t)
	d.declare("source", nil)
	d.declare("q", arguments)
	for _, body := range []string{"a1", "a2", "b1", "c1"} {
		d.apply(keyedPublish("source", body))
	}
	return d
}

func TestDryRunPredictsWhatAMoveTakes(t *testing.T) {
	for name, c := range map[string]struct {
		arguments content.Table
		want      string
	}{
		"no limit":         {nil, "a1 a2 b1 c1"},
		"max-length":       {table(argMaxLength, int32(3)), "a1 a2 b1"},
		"max-length-bytes": {table("x-max-length-bytes", int32(5)), "a1 a2"},
		"key-max-length":   {byKey("x-key-max-length", int32(1)), "a1 b1 c1"},
		"both limits":      {byKey("x-key-max-length", int32(1), argMaxLength, int32(2)), "a1 b1"},
	} {
		t.Run(name, func(t *testing.T) {
			d, move := newRoomDriver(t, c.arguments), moveNamedTo("m", "source", "q")
			if got := d.predictMove(d.state.Rooms("/", nil), move); got != c.want {
				t.Errorf("the dry run takes %q, want %q", got, c.want)
			}
			d.move(move)
			d.wantBodies("q", c.want)
		})
	}
}

func TestDryRunSurvivesTheRemovalOfAKeyLimit(t *testing.T) {
	d := newRoomDriver(t, nil)
	limit := table("key-from", "header:k", "key-max-length", int32(1))
	d.apply(&command.PutPolicy{VHost: "/", Name: "p", Pattern: "^q$", Definition: limit.Append(nil)})
	rooms := d.state.Rooms("/", nil)
	d.apply(&command.DeletePolicy{VHost: "/", Name: "p"})
	if got, want := d.predictMove(rooms, moveNamedTo("m", "source", "q")), "a1 a2 b1 c1"; got != want {
		t.Errorf("the dry run takes %q, want %q", got, want)
	}
}

func TestDryRunNeedsNoRoomToUndoAnEditInPlace(t *testing.T) {
	d := newOrderedDriver(t, argMaxLength, int32(2))
	d.publish("a1 b1")
	d.moveBodies(command.MoveMessages{Name: "deletion", Queue: "q", Way: command.WayTrash}, 1, "b1")
	d.editInQ("edit", "a1", "a2")
	d.publish("c1")
	d.wantBodies(DeletedQueue, "b1 a1")
	if got := d.predictMove(d.state.Rooms("/", nil), undoIn("edit", DeletedQueue)); got != "a1" {
		t.Errorf("an undo has room for %q, want only the original of the edit", got)
	}
	if got := d.predictMove(d.state.Rooms("/", nil), moveNamedTo("m", DeletedQueue, "q")); got != "" {
		t.Errorf("a move has room for %q, want none", got)
	}
}
