package broker

import (
	"github.com/triagemq/triagemq/broker/internal/notify"
	"github.com/triagemq/triagemq/fsm"
)

// leaderTask is work that the leader does in a goroutine of its own.
type leaderTask struct {
	// loop does the work. It must return when the term ends. It must read the state before it first
	// waits for woken, because the entries of earlier terms do not wake it.
	loop func(woken <-chan struct{})
	// wakeIf reports whether the state may have new work for the loop. It is called after every
	// entry with applyMu held, so it must take constant time and must not allocate.
	wakeIf func(s *fsm.State) bool

	woken chan struct{} // capacity 1; set by newTasks
}

// newTasks returns the table of the leader's tasks for one term.
func (l *leaderState) newTasks() []leaderTask {
	tasks := []leaderTask{
		{loop: l.exitCheckLoop, wakeIf: never},
		{loop: l.levelLoop, wakeIf: never},
		{loop: l.moveLoop, wakeIf: hasIncreased((*fsm.State).MovesRunning)},
		{loop: l.groupLoop, wakeIf: never},
		{loop: l.scheduleLoop, wakeIf: never},
		{loop: l.feedLoop, wakeIf: (*fsm.State).HasFeeds},
		{loop: l.compactionLoop, wakeIf: never},
		{loop: l.erasureLoop, wakeIf: never},
	}
	for i := range tasks {
		tasks[i].woken = make(chan struct{}, 1)
	}
	return tasks
}

// never is the condition of a task that waits only for its own timer or queue.
func never(*fsm.State) bool { return false }

// hasIncreased returns a condition that holds if count is higher than at the previous call. The
// first call compares it with zero.
func hasIncreased(count func(s *fsm.State) int) func(s *fsm.State) bool {
	previous := 0
	return func(s *fsm.State) bool {
		current := count(s)
		increased := current > previous
		previous = current
		return increased
	}
}

// wakeTasks wakes the tasks whose conditions hold. It does not block, and is called with applyMu
// held.
func (l *leaderState) wakeTasks(s *fsm.State) {
	for i := range l.tasks {
		if task := &l.tasks[i]; task.wakeIf(s) {
			notify.Signal(task.woken)
		}
	}
}
