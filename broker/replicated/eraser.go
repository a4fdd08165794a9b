package replicated

import "context"

// Eraser is a Log that keeps its entries and snapshots in files, and can erase old ones on request.
type Eraser interface {
	// TakeSnapshot takes a snapshot, even if the last one has the same entries.
	TakeSnapshot(ctx context.Context) error
	// EraseHistory removes from this node's disk all snapshots that exist, and the log up to
	// Erasure.Index. New snapshots replace them. It retries until it succeeds or ctx ends. Calls
	// must not overlap.
	EraseHistory(ctx context.Context, e Erasure) error
	// SetAside returns the paths of the directories in which this node keeps data that it no longer
	// uses, for example after a recovery. EraseHistory does not touch them.
	SetAside() ([]string, error)
}

// Erasure describes one call of Eraser.EraseHistory.
type Erasure struct {
	// Index is the last entry to erase. The Machine must have applied it.
	Index uint64
	// AddEntry adds an entry that has no effect to the log, and waits until it has been applied.
	// The log always keeps its last few entries, so an idle cluster needs new ones.
	AddEntry func(ctx context.Context) error
	// Report receives a description of what the erasure is doing or waiting for.
	Report func(activity string)
}
