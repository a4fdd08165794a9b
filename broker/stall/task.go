// Package stall tells whether a node is making progress. A call to a disk that hangs cannot be
// interrupted, and neither can a page fault, so no timeout on a single call can notice them all.
// Each long-running job of a node instead reports its steps to a [Task], and one [Watch] looks for
// a task that has work but completes no step. Package cluster acts on the result (stall.go).
//
// The package has no goroutines or locks. A Task consists of atomic counters, so a blocked
// goroutine can never block the Watch.
package stall

import "sync/atomic"

// Task counts the steps of one kind of work. Its methods are safe for concurrent use. A step must
// be small and bounded, so that even a slow disk completes it within seconds.
type Task struct {
	// Name describes the work in messages, as in "writing a snapshot".
	Name string
	// Urgent is set if every confirm waits for the task.
	Urgent bool

	running   atomic.Int32
	steps     atomic.Uint64
	sizeBytes atomic.Int64
}

// Begin reports that work has begun. The caller must call End.
func (t *Task) Begin() { t.running.Add(1) }

// BeginSized is like Begin, but allows more time for work on a large amount of data. Only one
// goroutine at a time may work on a task that uses it.
func (t *Task) BeginSized(sizeBytes int) {
	t.sizeBytes.Store(int64(sizeBytes))
	t.Begin()
}

// Extend allows more time for the work that BeginSized has begun, because it handles more data.
func (t *Task) Extend(sizeBytes int) { t.sizeBytes.Add(int64(sizeBytes)) }

// Step reports that the work has advanced.
func (t *Task) Step() { t.steps.Add(1) }

// End reports that the work has finished, which counts as a step.
func (t *Task) End() {
	t.Step()
	t.running.Add(-1)
}
