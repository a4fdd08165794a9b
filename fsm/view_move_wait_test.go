package fsm

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
)

func TestMoveWaitsForAnAlarmOnlyIfThatLosesNothing(t *testing.T) {
	d := newLevel5Driver(t)
	d.declare("from", nil)
	d.declare("empty", nil)
	d.declare("backlog", nil)
	d.declare("expiring", table("x-expires", int32(60_000)))
	d.publishMany("backlog", alarmBacklogMax)
	d.publishMany("expiring", alarmBacklogMax)
	d.apply(publishTo("from", 0, "job"))
	d.moveFirst("from", command.WayTrash, "")
	if d.state.MoveWaitsForAlarm("/", "from", "backlog") {
		t.Error("a move waits without an alarm")
	}
	d.setResources(command.Resources{DiskAlarm: true})
	if !d.state.MoveWaitsForAlarm("/", "from", "backlog") {
		t.Error("a move does not wait for a disk alarm")
	}
	d.setResources(command.Resources{MemoryAlarm: true})
	for name, c := range map[string]struct {
		vhost, from, to string
		want            bool
	}{
		"to a backlog":             {"/", "from", "backlog", true},
		"to an empty queue":        {"/", "from", "empty", false},
		"deleted messages":         {"/", DeletedQueue, "backlog", false},
		"source that expires":      {"/", "expiring", "backlog", false},
		"destination that expires": {"/", "from", "expiring", false},
		"unknown source":           {"/", "missing", "backlog", false},
		"unknown destination":      {"/", "from", "missing", false},
		"unknown virtual host":     {"missing", "from", "backlog", false},
	} {
		if got := d.state.MoveWaitsForAlarm(c.vhost, c.from, c.to); got != c.want {
			t.Errorf("%s: MoveWaitsForAlarm() = %t, want %t", name, got, c.want)
		}
	}
}
