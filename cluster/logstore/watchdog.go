package logstore

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// WriteBoundDefault is the default timeout for one write to a store.
const WriteBoundDefault = 5 * time.Second

// ErrHung reports that a write did not finish within its timeout.
var ErrHung = errors.New("a disk write timed out")

// watchdog calls fatal, which exits the process, when a write fails or hangs.
//
// Raft tolerates both cases, which is unsafe:
//
//   - A leader whose disk hangs stays the leader, because heartbeats bypass the log store. Nothing
//     commits, and no election starts.
//   - A leader whose write fails steps down, but can be elected again with the same disk.
//   - After a failed fsync, the kernel marks the pages as clean. The next fsync succeeds although
//     the data is lost.
//   - A hung write may complete after raft has truncated or rewritten that part of the log.
//
// In each case, the only reliable state is the one that a new process reads from disk.
//
// The timeout counts only time during which the process ran. A process that was paused during a
// write (by SIGSTOP, or in a suspended virtual machine) has a healthy disk, so it continues and
// catches up with the cluster.
//
// The write runs on the caller's goroutine, so a normal write costs only a timer. If fatal returns,
// as it does in tests, the first failure is permanent. The current write reports an error if it
// ever completes, and no later write is attempted.
type watchdog struct {
	timeout time.Duration
	fatal   func(error)
	once    sync.Once
	failed  atomic.Pointer[error]
}

func newWatchdog(timeout time.Duration, fatal func(error)) *watchdog {
	return &watchdog{timeout: timeout, fatal: fatal}
}

// do runs write, and returns nil if it succeeded within the timeout. op describes the write in
// error messages.
func (w *watchdog) do(op string, write func() error) error {
	if err := w.err(); err != nil {
		return err
	}
	// The write and the timer race to set decided, so a write counts as either finished or hung,
	// but never both.
	var decided atomic.Bool
	stop := w.watch(&decided, op)
	defer stop()
	err := write()
	if !decided.CompareAndSwap(false, true) {
		// This waits for the timer's call of fatal. Raft panics if it cannot store a term, so an
		// error must not reach it while the process exits.
		w.fail(w.hungError(op))
		return w.hungError(op)
	}
	if err != nil {
		err = fmt.Errorf("cannot %s: %w", op, err)
		w.fail(err)
	}
	return err
}

func (w *watchdog) hungError(op string) error {
	return fmt.Errorf("%w: %s took longer than %v", ErrHung, op, w.timeout)
}

// timeoutSlices is the number of intervals in which the timeout is measured.
const timeoutSlices = 20

// watch starts a timer that fails the store with ErrHung once the process has run for the timeout,
// unless decided is set first. stop cancels the timer.
func (w *watchdog) watch(decided *atomic.Bool, op string) (stop func() bool) {
	age := runningTime{slice: w.timeout / timeoutSlices, last: time.Now()}
	var mu sync.Mutex // makes the callback wait until timer is assigned
	mu.Lock()
	defer mu.Unlock()
	var timer *time.Timer
	timer = time.AfterFunc(age.slice, func() {
		mu.Lock()
		defer mu.Unlock()
		switch elapsed := age.advance(time.Now()); {
		case elapsed < w.timeout:
			if !decided.Load() {
				timer.Reset(age.slice)
			}
		case decided.CompareAndSwap(false, true):
			w.fail(w.hungError(op))
		}
	})
	return timer.Stop
}

// runningTime measures how long the process has been running, from samples that are one slice
// apart. A gap of more than two slices means that the whole process was paused, and counts as only
// two slices.
type runningTime struct {
	slice, elapsed time.Duration
	last           time.Time
}

// advance takes a sample and returns the total running time.
func (r *runningTime) advance(now time.Time) time.Duration {
	r.elapsed += min(now.Sub(r.last), 2*r.slice)
	r.last = now
	return r.elapsed
}

// fail records the first failure and calls fatal with it.
func (w *watchdog) fail(err error) {
	w.once.Do(func() {
		w.failed.Store(&err)
		w.fatal(err)
	})
}

// err returns the first failure, or nil if there has been none.
func (w *watchdog) err() error {
	if p := w.failed.Load(); p != nil {
		return *p
	}
	return nil
}
