package fsm

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

// TestUndoStatus replays or edits a dead letter and lets a consumer work on it. Each row has the
// consumer's commands, and the expected status of the replayed message and of the edit's original.
func TestUndoStatus(t *testing.T) {
	get := &command.Get{Ref: driverChannel, Queue: "q"}
	requeue := &command.NackBecause{Ref: driverChannel, Multiple: true, Requeue: true, Reason: "down"}
	reject := &command.NackBecause{Ref: driverChannel, Multiple: true, Reason: "bad"}
	for name, c := range map[string]struct {
		work             []command.Command
		replayed, edited UndoStatus
	}{
		"waiting":  {nil, UndoStatus{}, UndoStatus{}},
		"unacked":  {[]command.Command{get}, UndoStatus{Obstacle: UndoUnacked}, UndoStatus{Obstacle: UndoUnacked}},
		"requeued": {[]command.Command{get, requeue}, UndoStatus{Failed: true}, UndoStatus{Failed: true}},
		"rejected": {[]command.Command{get, reject}, UndoStatus{Obstacle: UndoFailed, Failed: true}, UndoStatus{Obstacle: UndoCopyGone}},
	} {
		for _, edit := range []bool{false, true} {
			d := newMoveDriver(t, "job")
			d.applyItems(command.AppendFeatureLevel(nil, feature.Level4))
			d.switchUser("ada", ".*", ".*")
			want, queues := c.replayed, []string{"q", "dead"}
			if m := d.messages("dead")[0]; edit {
				d.apply(&command.ReplayEdited{Ref: driverChannel, Queue: "dead", Index: m.ID.Index, Ordinal: m.ID.Ordinal, Name: "m", Properties: m.Properties})
				want, queues = c.edited, []string{DeletedQueue}
			} else {
				d.move(command.MoveMessages{Queue: "dead", Way: command.WayHome, Name: "m"})
			}
			d.apply(c.work...)
			var got []UndoStatus
			for _, queue := range queues {
				scope := d.state.UndoScope(inRoot("ada"), queue)
				for _, m := range d.messages(queue) {
					got = append(got, scope.Inspect(&m, "m"))
				}
			}
			if want.Queue = "dead"; len(got) != 1 || got[0] != want {
				t.Errorf("%s, edit %t: statuses = %+v, want %+v", name, edit, got, want)
			}
		}
	}
}
