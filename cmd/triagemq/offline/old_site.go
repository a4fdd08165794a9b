package offline

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"sync"

	"github.com/triagemq/triagemq/broker/arena"
	"github.com/triagemq/triagemq/broker/backlog"
	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/inspect"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/forkcopy"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/skip"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

// oldSite is the state of a superseded cluster, loaded from the data directory of one of its nodes.
type oldSite struct {
	forkcopy.Old
	replica   *replica
	scratch   string          // a temporary directory
	last      inspect.EntryID // the last entry that was loaded
	endsEarly error           // why other nodes may have more, or nil
}

// loadOldSite loads a snapshot and replays the log. It writes nothing to dir.
func loadOldSite(
	ctx context.Context, dir string, fork replicated.Fork, requested skip.List, warnings io.Writer,
) (*oldSite, error) {
	folder, err := inspect.ReadFolder(dir, false)
	if err != nil {
		return nil, err
	}
	return loadOldFolder(ctx, &folder, fork, requested, warnings)
}

func loadOldFolder(
	ctx context.Context, folder *inspect.Folder, fork replicated.Fork, requested skip.List, warnings io.Writer,
) (*oldSite, error) {
	skips, err := skip.Load(folder.Path, requested)
	if err != nil {
		return nil, err
	}
	scratch, err := os.MkdirTemp("", "triagemq-copy-")
	if err != nil {
		return nil, err
	}
	chunks := arena.NewSpill(scratch, func(err error) {
		output.Printf(warnings, "WARNING: keeping all messages in memory: %v\n", err)
	})
	chunks.SetHeadroom(contentBytesMax)
	segments := newSegmentFiles(scratch)
	options := fsm.Options{Chunks: chunks, Streams: segments, Skips: skips.Skips()}
	o := &oldSite{scratch: scratch}
	o.replica = &replica{state: fsm.New(options), files: new(backlog.Files), segments: segments, skips: skips}
	o.Shared, o.SegmentPath = lastSharedIndex(folder, fork), segments.path
	err = o.restore(folder, options)
	if err == nil {
		o.State = o.replica.state
		err = o.replay(ctx, folder, fork)
	}
	if err != nil {
		o.close()
		return nil, err
	}
	return o, nil
}

func (o *oldSite) close() {
	o.replica.state.Discard()
	o.replica.files.Close()
	_ = o.replica.segments.closeAll()
	_ = os.RemoveAll(o.scratch)
}

// lastSharedIndex returns the index of the last entry that both clusters have. The standby may have
// received entries that a later leader of the old site replaced. Those have a higher term than the
// fork, and are not shared whatever their index is.
func lastSharedIndex(folder *inspect.Folder, fork replicated.Fork) uint64 {
	shared := fork.Index
	for _, s := range folder.Snapshots {
		if s.Term > fork.Term {
			shared = min(shared, s.Index-1)
		}
	}
	// The replay reports a log that cannot be read.
	_, _ = inspect.ReadLog(folder.Path, 0, shared, func(e *inspect.Entry) error {
		if e.Term > fork.Term {
			shared = min(shared, e.Index-1)
		}
		return nil
	})
	return shared
}

// isDisputed reports whether a leader after the fork's may have replaced entries up to shared. An
// entry of the fork's term at that index or later rules this out.
func isDisputed(folder *inspect.Folder, fork replicated.Fork, shared uint64) bool {
	disputed := folder.Last.Term > fork.Term
	for _, s := range folder.Snapshots {
		if s.Index >= shared && s.Term == fork.Term {
			return false
		}
	}
	first := max(shared, folder.Log.First)
	// The replay reports a log that cannot be read.
	_, _ = inspect.ReadLog(folder.Path, first, first, func(e *inspect.Entry) error {
		disputed = disputed && e.Term != fork.Term
		return nil
	})
	return disputed
}

// hasNoMoves reports whether a log has all entries from first to last, and none of them moves,
// restores or edits a message.
func hasNoMoves(dir string, first, last uint64) bool {
	next := first
	// An entry that cannot be read is not counted.
	_, _ = inspect.ReadLog(dir, first, last, func(e *inspect.Entry) error {
		if e.Index == next && e.Fault == nil && (e.Type != "command" || !mayMove(e.Data)) {
			next++
		}
		return nil
	})
	return next > last
}

func mayMove(entry []byte) bool {
	_, items, err := command.OpenEntry(entry)
	for more := true; more && err == nil; {
		var item command.Item
		item, more, err = items.Next()
		for rest := item.Commands; len(rest) > 0 && err == nil; {
			var kind command.Kind
			kind, _, _, rest, err = command.DecodeHead(rest)
			if kind == command.KindMoveMessages || kind == command.KindStepMove || kind == command.KindReplayEdited {
				return true
			}
		}
	}
	return err != nil
}

// chooseSnapshot returns the snapshot from which to replay, or nil to replay the whole log. If
// possible, the replay passes the fork, because the state at that point shows which messages the
// new cluster already has.
func chooseSnapshot(folder *inspect.Folder, shared uint64) *inspect.Snapshot {
	for i, s := range folder.Snapshots {
		if s.Index <= shared && (i == 0 || folder.Log.First > 0 && folder.Log.First <= s.Index+1) {
			return &folder.Snapshots[i]
		}
	}
	if folder.Log.First == 1 || len(folder.Snapshots) == 0 {
		return nil
	}
	return &folder.Snapshots[0]
}

func (o *oldSite) restore(folder *inspect.Folder, options fsm.Options) error {
	snapshot := chooseSnapshot(folder, o.Shared)
	if snapshot == nil {
		return nil
	}
	from, info, err := inspect.OpenState(filepath.Join(folder.Path, "snapshots", snapshot.ID))
	if err != nil {
		return err
	}
	defer from.Close()
	state, files, err := backlog.LoadVerified(options, from, info.Files)
	if err != nil {
		return err
	}
	o.replica.replace(state, files, info.Files)
	o.last = inspect.EntryID{Index: info.Index, Term: info.Term}
	return nil
}

var errStaleEntry = errors.New("the node had fallen behind, and its last entries were never committed")

// replay applies the log. If it cannot read an entry, it keeps what it has and sets endsEarly.
func (o *oldSite) replay(ctx context.Context, folder *inspect.Folder, fork replicated.Fork) error {
	// If the logs part before the fork's index, the fork's time is not that of a shared entry.
	isTimeUnknown := o.Shared < fork.Index && o.last.Index > o.Shared
	disputed := isTimeUnknown || isDisputed(folder, fork, o.Shared)
	follow := sync.OnceFunc(func() {
		unmoved := !disputed && hasNoMoves(folder.Path, o.Shared+1, o.last.Index)
		o.Follow(forkcopy.Start{Index: o.last.Index, ForkMillis: fork.ClockMillis, Disputed: disputed, Unmoved: unmoved})
	})
	var fatal error
	_, err := inspect.ReadLog(folder.Path, o.last.Index+1, math.MaxUint64, func(e *inspect.Entry) error {
		if err := o.checkNext(e, fork); err != nil {
			return err
		}
		if e.Index > o.Shared {
			follow()
			if e.Term != o.last.Term {
				o.EndTerm(o.last.Term, o.last.Index)
			}
		}
		fatal = ctx.Err()
		if fatal == nil && e.Type == "command" {
			fatal = o.replica.Apply(e.Index, e.Term, e.Data)
		}
		o.last = inspect.EntryID{Index: e.Index, Term: e.Term}
		return fatal
	})
	switch {
	case fatal != nil:
		return fatal
	case err != nil:
		o.endsEarly = fmt.Errorf("the log ends early, after entry %d: %w", o.last.Index, err)
	case o.last.Index < o.Shared:
		o.endsEarly = fmt.Errorf("the log ends early, at entry %d, which is before the promotion", o.last.Index)
	}
	follow()
	o.EndTerm(o.last.Term, o.last.Index)
	return o.replica.segments.closeAll()
}

// checkNext returns an error if an entry does not continue the replay.
func (o *oldSite) checkNext(e *inspect.Entry, fork replicated.Fork) error {
	switch {
	case e.Index != o.last.Index+1:
		return fmt.Errorf("entry %d is missing", o.last.Index+1)
	case e.Fault != nil:
		return e.Fault
	case e.Index > o.Shared && e.Term < fork.Term:
		return errStaleEntry
	}
	return nil
}
