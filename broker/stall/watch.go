package stall

import "time"

const (
	// Interval is how often Watch.Sample must be called.
	Interval = 100 * time.Millisecond

	// urgentLimit is how long one step of an urgent task may take. It normally takes milliseconds.
	urgentLimit = time.Second

	// timePerMiB is the extra time for large work. It corresponds to 12 MiB per second, which a
	// healthy but shared disk or CPU achieves.
	timePerMiB = 80 * time.Millisecond
)

// SizeAllowance returns how much longer a step may take because of its size.
func SizeAllowance(sizeBytes int) time.Duration { return time.Duration(sizeBytes>>20) * timePerMiB }

// Report is the result of a sample.
type Report struct {
	// Stalled is the name of a task whose current step is overdue, or "" if there is none. The node
	// may be merely slow, so the only responses to this should be harmless ones.
	Stalled string
	// Stuck is set if that task has also shown no sign of life for much longer.
	Stuck bool
	// Delay is how long the stalled task has been at its step. Without a stalled task, it is the
	// longest such time of an urgent task.
	Delay time.Duration
}

// Watch samples tasks. It is not safe for concurrent use.
//
// It counts only the time during which the process ran. A process that was paused, or that got no
// CPU time, has a healthy disk and can catch up.
type Watch struct {
	tasks      []watchedTask
	stepLimit  time.Duration
	pageFaults func() uint64

	sampledAt time.Time
	activity  uint64 // the steps of all tasks and the page faults, at the last sample
}

type watchedTask struct {
	*Task
	seenSteps uint64
	waited    time.Duration // since the task's last step
	silent    time.Duration // since its last sign of life
}

// NewWatch returns a Watch for the tasks. stepLimit is how long a step may take if the task is not
// urgent. A task is stuck once it has been overdue for twice that time.
func NewWatch(stepLimit time.Duration, tasks ...*Task) *Watch {
	w := &Watch{stepLimit: stepLimit, pageFaults: majorPageFaults}
	for _, t := range tasks {
		w.tasks = append(w.tasks, watchedTask{Task: t})
	}
	return w
}

// Reset forgets how long the tasks have waited.
func (w *Watch) Reset() {
	for i := range w.tasks {
		w.tasks[i].waited, w.tasks[i].silent = 0, 0
	}
}

// Sample looks at all tasks, and reports the one that is worst off.
func (w *Watch) Sample(now time.Time) Report {
	ran := min(now.Sub(w.sampledAt), 2*Interval)
	w.sampledAt = now
	active := w.sampleActivity()
	var worst Report
	for i := range w.tasks {
		t := &w.tasks[i]
		t.advance(ran, active)
		if r := w.judge(t); r.isWorseThan(worst) {
			worst = r
		}
	}
	return worst
}

// sampleActivity reports whether any task has completed a step, or the process has read a page from
// disk, since the last sample.
func (w *Watch) sampleActivity() bool {
	before := w.activity
	w.activity = w.pageFaults()
	for i := range w.tasks {
		w.activity += w.tasks[i].steps.Load()
	}
	return w.activity != before
}

// advance adds the time since the last sample.
//
// One step of an urgent task can wait for many steps of another task, or for many page faults. For
// example, an entry can append to streams on a slow disk. Any activity of the node is therefore a
// sign of life for an urgent task. The other tasks wait only for the disk.
func (t *watchedTask) advance(ran time.Duration, nodeIsActive bool) {
	steps := t.steps.Load()
	if t.running.Load() == 0 || steps != t.seenSteps {
		t.seenSteps, t.waited, t.silent = steps, 0, 0
		return
	}
	t.waited += ran
	t.silent += ran
	if t.Urgent && nodeIsActive {
		t.silent = 0
	}
}

func (w *Watch) judge(t *watchedTask) Report {
	allowance := SizeAllowance(int(t.sizeBytes.Load()))
	delay, limit := t.waited-allowance, w.stepLimit
	if t.Urgent {
		limit = urgentLimit
	}
	switch {
	case delay >= limit:
		return Report{Stalled: t.Name, Stuck: t.silent-allowance >= limit+2*w.stepLimit, Delay: delay}
	case t.Urgent:
		return Report{Delay: delay}
	}
	return Report{}
}

func (r Report) isWorseThan(other Report) bool {
	if r.Stuck != other.Stuck {
		return r.Stuck
	}
	if isStalled := r.Stalled != ""; isStalled != (other.Stalled != "") {
		return isStalled
	}
	return r.Delay > other.Delay
}
