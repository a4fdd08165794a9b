package offline

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"

	"github.com/triagemq/triagemq/broker/arena"
	"github.com/triagemq/triagemq/broker/backlog"
	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/inspect"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/forkcopy"
	"github.com/triagemq/triagemq/fsm"
)

// oldSite is the state of a superseded cluster, loaded from the data directory of one of its nodes.
type oldSite struct {
	forkcopy.Old
	replica   *replica
	scratch   string // a temporary directory
	last      uint64 // the index of the last entry that was loaded
	endsEarly error  // why other nodes may have more, or nil
}

// loadOldSite loads a snapshot and replays the log. It writes nothing to dir.
func loadOldSite(ctx context.Context, dir string, fork replicated.Fork, warnings io.Writer) (*oldSite, error) {
	folder, err := inspect.ReadFolder(dir, false)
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
	options := fsm.Options{Chunks: chunks, Streams: segments}
	o := &oldSite{scratch: scratch}
	o.replica = &replica{state: fsm.New(options), files: new(backlog.Files), segments: segments}
	o.Shared, o.SegmentPath = lastSharedIndex(&folder, fork), segments.path
	err = o.restore(&folder, options)
	if err == nil {
		err = o.replay(ctx, dir, fork)
	}
	if err != nil {
		o.close()
		return nil, err
	}
	o.State = o.replica.state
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
	o.last = info.Index
	return nil
}

var errStaleEntry = errors.New("the node had fallen behind, and its last entries were never committed")

// replay applies the log. If it cannot read an entry, it keeps what it has and sets endsEarly.
func (o *oldSite) replay(ctx context.Context, dir string, fork replicated.Fork) error {
	var fatal error
	_, err := inspect.ReadLog(dir, o.last+1, math.MaxUint64, func(e *inspect.Entry) error {
		switch {
		case e.Index != o.last+1:
			return fmt.Errorf("entry %d is missing", o.last+1)
		case e.Fault != nil:
			return e.Fault
		case e.Index > o.Shared && e.Term < fork.Term:
			return errStaleEntry
		}
		if o.last == o.Shared {
			o.AtFork = forkcopy.NewBaseline(o.replica.state)
		}
		fatal = ctx.Err()
		if fatal == nil && e.Type == "command" {
			fatal = o.replica.Apply(e.Index, e.Term, e.Data)
		}
		o.last = e.Index
		return fatal
	})
	switch {
	case fatal != nil:
		return fatal
	case err != nil:
		o.endsEarly = fmt.Errorf("the log ends early, after entry %d: %w", o.last, err)
	case o.last < o.Shared:
		o.endsEarly = fmt.Errorf("the log ends early, at entry %d, which is before the promotion", o.last)
	}
	if o.AtFork == nil && o.last <= o.Shared {
		o.AtFork = forkcopy.NewBaseline(o.replica.state)
	}
	return o.replica.segments.closeAll()
}
