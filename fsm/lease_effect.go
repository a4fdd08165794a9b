package fsm

import (
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/store"
)

// Lease describes the message of a Leased effect. Times are Unix milliseconds on the replicated
// clock. A redrive is the move to a dead-letter queue after too many receives.
type Lease struct {
	Handle command.Handle
	// Origin is the ID that the message had before any redrive. It is unique in the cluster.
	Origin store.ID
	// Receives counts the deliveries of the message, including this one and those before a redrive.
	Receives           uint32
	FirstReceiveMillis int64
	// SentMillis is when the message entered its queue, or the queue that it was redriven from. It
	// may be slightly early (see timeIndex).
	SentMillis int64
	// SinceLevel5 reports whether Origin was assigned at feature level 5 or later.
	SinceLevel5 bool
}

// LeaseOutcome is the result of a Settle or an Extend for one handle.
type LeaseOutcome uint8

// With any outcome but LeaseDone, nothing has changed.
const (
	// LeaseDone means that the message was deleted, or that its deadline was changed.
	LeaseDone LeaseOutcome = iota + 1
	// LeaseGone means that the message is no longer in the queue, or that a later delivery has
	// voided the handle (see State.findClaim).
	LeaseGone
	// LeaseExpired means that the lease has ended and that the message is still in its FIFO queue.
	LeaseExpired
	// LeaseTooLong means that the deadline would be more than command.LeaseMillisMax after the
	// Receive.
	LeaseTooLong
	// LeaseForeign means that the handle belongs to another queue, which may be a deleted queue of
	// the same name.
	LeaseForeign
)

// LeasesMax is the maximum number of leases of a queue. At the limit, a Receive is refused with
// ResourceError.
const LeasesMax = 120_000
