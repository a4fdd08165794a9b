// Package kernel provides the services that all objects of the state machine share: the clock, the
// feature level, serials, the digest, timers, the count of work, refusals and checks.
//
// It knows no kind of object. Package fsm owns the one [Env] of a replica, and gives the packages
// of the objects a pointer to it. Like all of fsm, it is deterministic and not safe for concurrent
// use.
package kernel

// Env is the part of the state that every kind of object uses.
type Env struct {
	// These fields are replicated.
	NowMillis  int64
	Pause      Pause
	Level      uint32 // the feature level
	LastSerial uint64 // last serial given to an object of any kind; serials are never reused

	// These fields describe the entry that is being applied.
	Budget int // bulk work left for this entry; the last operation may overdraw it
	Work   int // work done for the current origin, in steps of roughly ten nanoseconds

	// These fields are derived from the objects.
	Timers TimerHeap // objects that have a deadline
	Digest Digest
}

// Moving, dead-lettering or routing a stored message reads all of it, possibly from disk, to verify
// its checksum. From level 4 on, these bytes are charged to the entry's budget. An entry therefore
// reads about 10 MiB at most, and leaves the rest to later entries.
const (
	ContentBytesPerUnit = 1 << 10
	WorkPerContentUnit  = 200
)

// These are costs that several packages charge to Env.Work.
const (
	WorkCopy        = 8  // to enqueue a message in one queue
	WorkDestination = 4  // to follow a binding
	WorkPattern     = 25 // to match a name against a policy
	WorkObject      = 30 // per object, to find the objects that a change affects
)

// NextSerial returns the serial for a new object.
func (e *Env) NextSerial() uint64 {
	e.LastSerial++
	return e.LastSerial
}

// Charge charges a cost, in units of ContentBytesPerUnit, to the entry's budget and to the current
// origin's work.
func (e *Env) Charge(cost int) {
	e.Budget -= cost
	e.Work += WorkPerContentUnit * cost
}
