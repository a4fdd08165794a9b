package cursor

import (
	"github.com/triagemq/triagemq/fsm/command"
)

// Progress tracks the offset that a named consumer stores, which is the lowest one that it has not
// processed. For a consumer without a name, it tracks nothing.
type Progress struct {
	// last is the last commit that was sent to the state machine. Its Epoch is 0 if no offset is
	// stored, or if the offset has been reset since.
	last        command.CommitOffset
	next        uint64            // all lower offsets have been delivered or skipped
	unprocessed RunList[struct{}] // the offsets below next that are unacked or requeued
}

// NewProgress returns the progress of a consumer. start names its stored offset, and has the offset
// at which it starts.
func NewProgress(start command.CommitOffset) Progress {
	return Progress{last: start, next: start.Offset}
}

// Stored reports whether the consumer stores an offset.
func (p *Progress) Stored() bool { return p.last.Epoch != 0 }

// Abandon stops the tracking, because an operator has reset the offset.
func (p *Progress) Abandon() { *p = Progress{} }

// Delivered records the first delivery of a message. Offsets must ascend.
func (p *Progress) Delivered(offset uint64) {
	if p.Stored() {
		p.unprocessed.Add(offset, offset, struct{}{})
	}
}

// Processed records that a delivered message need not be delivered again.
func (p *Progress) Processed(offset uint64) { p.unprocessed.Take(offset) }

// Advance records that all offsets below next have been delivered or skipped.
func (p *Progress) Advance(next uint64) { p.next = next }

// Commit returns the command that stores the offset. due is false if there is nothing new to store.
func (p *Progress) Commit() (commit command.CommitOffset, due bool) {
	commit = p.last
	commit.Offset = p.unprocessed.Lowest(p.next)
	return commit, p.Stored() && commit.Offset > p.last.Offset
}

// Committed records that a commit has been sent to the state machine.
func (p *Progress) Committed(offset uint64) { p.last.Offset = max(p.last.Offset, offset) }

// Clone returns an independent copy, with which a transaction can compute its commit.
func (p *Progress) Clone() *Progress {
	return &Progress{last: p.last, next: p.next, unprocessed: *p.unprocessed.clone()}
}
