// Package skip decides which log entries a node or an offline command skips because a bug keeps
// them from being applied. It combines --skip-entry with the skips that the data directory records,
// and words the advice for an entry that fails.
//
// A skip is recorded only once it has been carried out, so a value that names no entry or does not
// help leaves no trace. The package starts no goroutines. Start reading at [Load].
package skip

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/triagemq/triagemq/cluster"
	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/feature"
)

// Procedure is the section of the manual about an entry that cannot be applied.
const Procedure = "docs/operations/repair.md#skip-a-log-entry-that-cannot-be-applied"

// ErrMistaken is wrapped by the error for a --skip-entry that would change what the node has
// already applied, and so could lose confirmed messages.
var ErrMistaken = errors.New("wrong --skip-entry")

// record is the content of the file datadir.Skipped.
type record struct {
	Skipped List `json:"skipped,omitempty"`
	// Failed is the last entry at which the node has exited. It had got past all earlier ones.
	Failed fsm.Skip `json:"failed,omitzero"`
}

// Plan holds the skips for one data directory. The zero value skips nothing. It is not safe for
// concurrent use.
type Plan struct {
	path   string
	stored record
	all    List // the recorded skips and the requested ones
	// applied is an entry that the node is known to have applied before this start.
	applied uint64
}

// Load reads the skips that a data directory records, and adds the requested ones.
func Load(dataDir string, requested List) (Plan, error) {
	p := Plan{path: filepath.Join(dataDir, datadir.Skipped)}
	var err error
	if p.stored, err = datadir.ReadJSON[record](p.path); err != nil {
		return Plan{}, fmt.Errorf("cannot read the list of skipped log entries; "+
			"copy it from another node: %w", err)
	}
	p.all, p.applied = p.stored.Skipped, cluster.RecordedCommit(dataDir)
	for _, skip := range requested {
		stored, isStored := p.stored.Skipped.find(skip.Index)
		if !isStored {
			p.all = p.all.with(skip)
		} else if stored.Keep != skip.Keep {
			return Plan{}, fmt.Errorf("%w %v: this node has already skipped that entry as %v, which %s records",
				ErrMistaken, skip, stored, p.path)
		}
	}
	return p, nil
}

// Skips returns the value for fsm.Options.Skips.
func (p *Plan) Skips() []fsm.Skip { return p.all }

// Has reports whether the entry at index is skipped.
func (p *Plan) Has(index uint64) bool {
	_, ok := p.all.find(index)
	return ok
}

// Check must be called before the entry at index is applied, with the state's feature level. It
// refuses a new skip of an entry that the node is known to have applied. Load cannot do that,
// because the skip is harmless if the node got that entry as part of a snapshot.
func (p *Plan) Check(index uint64, level uint32) error {
	const applied = "this node has already applied that entry, and skipping it could lose confirmed messages"
	skip, ok := p.all.find(index)
	switch {
	case !ok || index == p.stored.Failed.Index || slices.Contains(p.stored.Skipped, skip):
		return nil
	case index < p.stored.Failed.Index:
		return fmt.Errorf("%w %v: %s. The entry that failed needs --skip-entry %v, as %s records",
			ErrMistaken, skip, applied, p.stored.Failed, p.path)
	case skip.IndexOnly && level < feature.SkipsPauseTimers:
		return nil // An older version may have skipped the entry, without recording that.
	case index <= p.applied:
		return fmt.Errorf("%w %v: %s. Remove that value. If the other nodes have skipped the entry, copy their %s instead",
			ErrMistaken, skip, applied, datadir.Skipped)
	}
	return nil
}

// RecordSkip durably records that the entry at index, which the plan has, was skipped.
func (p *Plan) RecordSkip(index uint64) error {
	skip, _ := p.all.find(index)
	if slices.Contains(p.stored.Skipped, skip) {
		return nil
	}
	p.stored.Skipped = p.stored.Skipped.with(skip)
	return datadir.WriteJSON(p.path, p.stored)
}

// RecordFailure durably records an entry that could not be applied.
func (p *Plan) RecordFailure(e *fsm.EntryError) error {
	p.stored.Failed = e.Skip
	return datadir.WriteJSON(p.path, p.stored)
}

const noSkipHelps = "The entry is already skipped, so only a version that fixes the bug can get past it."

// NodeError returns the error with which a node exits, including the next step.
func NodeError(e *fsm.EntryError) error {
	next := fmt.Sprintf("If all nodes exit at this entry, start a version that fixes the bug, "+
		"or start ALL nodes with --skip-entry %v --repair-mode.", e.Skip)
	if e.Skipped {
		next = noSkipHelps
	}
	return fmt.Errorf("%w. No data has been lost, so keep all data directories. %s See %s", e, next, Procedure)
}

// OfflineError returns the error of an offline command whose replay of the log has panicked with
// the given value.
func OfflineError(index uint64, recovered any) error {
	e, ok := recovered.(*fsm.EntryError)
	if !ok {
		return fmt.Errorf("entry %d cannot be applied: %v", index, recovered)
	}
	next := fmt.Sprintf("Use a version that fixes the bug, or run the command again with --skip-entry %v.", e.Skip)
	if e.Skipped {
		next = noSkipHelps
	}
	return fmt.Errorf("%w. %s See %s", e, next, Procedure)
}
