package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

// newTaskDriver returns a driver with a message that was dead-lettered from first to second, and
// from there to dead.
func newTaskDriver(t *testing.T) *driver {
	d := newReplicatedDriver(t, feature.Level4)
	d.declare("dead", nil)
	d.declare("other", nil)
	d.declare("second", table("x-dead-letter-exchange", "", "x-dead-letter-routing-key", "dead"))
	d.declare("first", table("x-dead-letter-exchange", "", "x-dead-letter-routing-key", "second"))
	d.apply(publishTo("first", 0, "job"))
	for i, queue := range []string{"first", "second"} {
		d.apply(&command.Get{Ref: driverChannel, Queue: queue}, &command.Nack{Ref: driverChannel, Tag: uint64(i + 1)})
	}
	return d
}

func startTask(name, to string) *command.StartMoveTask {
	return &command.StartMoveTask{Ref: driverSession, Name: name, Queue: "dead", To: to}
}

func TestMoveTaskAndItsUndo(t *testing.T) {
	for to, want := range map[string]string{"": "second", "other": "other"} {
		d := newTaskDriver(t)
		d.expectCode(startTask("m", to), OK, "")
		first := d.messages("dead")[0].ID
		d.apply(&command.StepMove{
			Ref: command.Ref{Incarnation: 1}, VHost: "/", Name: "m", Queue: "dead",
			Places: command.AppendPlace(nil, command.Place{Index: first.Index, Ordinal: first.Ordinal}),
		})
		if moved := d.messages(want); len(moved) != 1 || moved[0].DeadLetter || len(d.firstProperties(want).Headers) != 0 {
			t.Fatalf("with the destination %q, queue %s has %+v", to, want, moved)
		}
		d.move(command.MoveMessages{Queue: want, Way: command.WayBack, Name: "m"})
		if back := d.messages("dead"); len(back) != 1 || !back[0].DeadLetter {
			t.Errorf("after the undo, the dead-letter queue has %+v", back)
		}
	}
}

func TestOneMoveTaskRunsForEachQueue(t *testing.T) {
	d := newTaskDriver(t)
	d.expectCode(&command.StartMove{Ref: driverChannel, Name: "operator", Queue: "dead", Way: command.WayHome}, OK, "")
	d.expectCode(&command.CancelMoveTask{Ref: driverSession, Name: "operator"}, NotFound, "no move task")
	d.expectCode(startTask("m", ""), OK, "")
	d.expectCode(startTask("m", ""), OK, "")
	d.expectCode(startTask("n", ""), Conflict, "already running")
	d.expectCode(&command.CancelMoveTask{Ref: driverSession, Name: "m"}, OK, "")
	d.expectCode(startTask("n", ""), OK, "")
	if tasks, _ := d.state.MoveTasks(inRoot(""), "dead"); len(tasks) != 2 || tasks[0].Expected != 1 || tasks[1].State != MoveCancelled {
		t.Errorf("the tasks are %+v", tasks)
	}
}

func TestMoveTasksNeedPermissions(t *testing.T) {
	d := newTaskDriver(t)
	d.switchUser("ada", ".*", ".*")
	d.expectCode(startTask("m", "other"), OK, "")
	d.switchUser("eve", "", "^dead$")
	d.expectCode(&command.CancelMoveTask{Ref: driverSession, Name: "m"}, AccessRefused, "write access")
	if m, _ := d.state.Move("/", "m"); m.State != MoveRunning {
		t.Errorf("the task is in state %d, want MoveRunning", m.State)
	}
	d.expectCode(startTask("n", "other"), AccessRefused, "write access")
	d.switchUser("eve", ".*", "")
	if tasks, denied := d.state.MoveTasks(inRoot("eve"), "dead"); len(tasks) > 0 || !strings.Contains(denied, "read access") {
		t.Errorf("MoveTasks() = %+v, %q, want only a refusal", tasks, denied)
	}
}

// startAndCancelTasks is a worst case of longestEntries.
func (l *entryTimer) startAndCancelTasks() {
	l.prepare(1, func(int) command.Command {
		return &command.DeclareQueue{Ref: driverChannel, Name: "dead", Durable: true}
	})
	l.fill(func(i int) command.Command {
		if i%2 == 0 {
			return startTask(fmt.Sprint(i), "")
		}
		return &command.CancelMoveTask{Ref: driverSession, Name: fmt.Sprint(i - 1)}
	})
}
