// Package batch counts the members of batches of jobs, and decides when a batch ends.
//
// A batch is open until its completion job is published, which seals it. A sealed batch ends when
// no member is pending. Its name is then remembered for a day, so that a resent completion job does
// not run a second time.
//
// The package does not access messages. Package fsm links each stored member to its batch, reports
// every change of such a link, and holds back the completion job (see batch.go there). Start
// reading at [Batch], and then [Table.Count] and [Table.NextComplete].
package batch

import (
	"container/list"

	"github.com/triagemq/triagemq/fsm/internal/auth"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/store"
)

// Batch is a set of jobs. It stores only their counts.
type Batch struct {
	kernel.DigestState
	kernel.Timer
	Info
	Job Place // where the completion job waits; zero unless the batch is sealed and has not ended

	// QueuedUpToIndex is set if no search follows the cancellation. The pending members that were
	// enqueued up to that log entry are then canceled when they would be delivered.
	QueuedUpToIndex uint64

	element *list.Element // in the open or the ended list of its virtual host
	listed  bool          // it is in Table.changed
}

// Info holds what users can see of a batch.
type Info struct {
	Serial      uint64
	VHost, Name string
	Creator     auth.Actor // the user whose publish created it
	MemberQueue string     // the first queue that stored a member, or ""
	JobQueue    string     // the queue of the completion job, or "" until the batch is sealed

	// The counts stop changing when the batch ends.
	Counts
	// Dead counts the failed members that are stored as dead letters now, even after the end.
	Dead int64
	// LastError is the error of the latest member that failed without leaving a dead letter.
	LastError string
	Late      int64 // members that were published after the end, and ran as ordinary jobs
	Repeated  int64 // extra completion jobs, which were dropped

	CreatedMillis int64
	ChangedMillis int64 // when the counts last changed, or the batch was sealed

	Sealed bool
	Seal

	CanceledMillis int64 // 0 unless the batch has been canceled
	CanceledBy     string

	Outcome     Outcome
	EndedMillis int64
}

// Counts holds the number of members in each state. Each member is in exactly one count.
type Counts struct{ Pending, Succeeded, Failed, Canceled int64 }

// Total returns the number of members.
func (c Counts) Total() int64 { return c.Pending + c.Succeeded + c.Failed + c.Canceled }

// Seal holds the settings that come with the completion job.
type Seal struct {
	SealedMillis    int64
	TimeoutMillis   int64 // the time at which the job runs even if members are pending
	NotBeforeMillis int64 // the job's own due time
	AwaitReplay     bool  // dead letters keep the batch from ending
}

// Place locates a queued message on every replica.
type Place struct {
	Generation uint64 // the serial of its store.Queue
	ID         store.ID
}

// Outcome says how a batch has ended. Snapshots store the numbers.
type Outcome uint8

// These are the outcomes.
const (
	NotEnded   Outcome = iota
	Succeeded          // every member has succeeded
	Incomplete         // some members have failed or were canceled
	TimedOut
	Forced    // an operator has run the completion job early
	Abandoned // the completion job was deleted

	outcomeCount
)

// String returns the value of the header x-batch-outcome, or "" for NotEnded.
func (o Outcome) String() string {
	return [outcomeCount]string{"", "succeeded", "incomplete", "timed-out", "forced", "abandoned"}[o]
}

// State is the state of a member that is stored in a queue. Snapshots store the numbers.
type State uint8

// These are the states.
const (
	NoMember    State = iota
	Pending           // it waits or runs
	Dead              // it is a dead letter, and counts as failed
	Deleted           // it was pending, its deletion can be undone, and it counts as canceled
	DeletedDead       // it was a dead letter, its deletion can be undone, and it counts as failed

	StateCount
)

// Result says how a pending member has left the broker.
type Result uint8

// These are the results.
const (
	Success Result = iota + 1
	Failure
	Cancellation
	Supersession // another member does its work, so it is no longer counted
)

// SerialNumber implements kernel.HasSerial.
func (b *Batch) SerialNumber() uint64 { return b.Serial }

// HasEnded reports whether the batch has an outcome.
func (b *Info) HasEnded() bool { return b.Outcome != NotEnded }

// IsCanceled reports whether the batch cancels the members that are published from now on.
func (b *Info) IsCanceled() bool { return b.CanceledMillis != 0 }

// IsComplete reports whether the batch is sealed and has nothing left to wait for.
func (b *Info) IsComplete() bool {
	return b.Sealed && !b.HasEnded() && b.Pending == 0 && (!b.AwaitReplay || b.Dead == 0)
}

// OutcomeNow returns the outcome with which a sealed batch ends. If the batch is not complete, the
// result is the argument early.
func (b *Info) OutcomeNow(early Outcome) Outcome {
	switch {
	case !b.IsComplete():
		return early
	case b.Failed+b.Canceled > 0 || b.IsCanceled():
		return Incomplete
	}
	return Succeeded
}

// counter returns the count that includes the stored members in the given state.
func (c *Counts) counter(state State) *int64 {
	switch state {
	case Pending:
		return &c.Pending
	case Deleted:
		return &c.Canceled
	}
	return &c.Failed
}
