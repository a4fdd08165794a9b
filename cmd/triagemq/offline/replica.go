package offline

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/triagemq/triagemq/broker/arena"
	"github.com/triagemq/triagemq/broker/backlog"
	"github.com/triagemq/triagemq/broker/backup"
	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/cluster/refound"
	"github.com/triagemq/triagemq/cluster/storage"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/skip"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

// replica runs the state machine outside a node. It implements refound.Replica.
type replica struct {
	state    *fsm.State
	files    *backlog.Files
	segments *segmentFiles
	fence    tokenFloor
	skips    skip.Plan // those of the state's options

	onlyVHost string // the only virtual host that Refound keeps, or "" for all

	readOnly bool // The state is only inspected, so the segments of a backup are not stored.
}

var _ refound.Replica = (*replica)(nil)

func (r *replica) options() fsm.Options { return fsm.Options{Chunks: arena.New(), Streams: r.segments} }

// skipFlag registers --skip-entry for a command that replays a log.
func skipFlag(fs *flag.FlagSet) *skip.List {
	requested := new(skip.List)
	fs.Var(requested, "skip-entry", "log `entries` to skip because they cannot be applied, as the error names them; can be repeated. "+
		"The entries that the node has already skipped need no flag")
	return requested
}

// newReplica returns an empty replica. dataDir is needed only if it appends to streams.
func newReplica(dataDir string) *replica {
	r := &replica{files: new(backlog.Files), segments: newSegmentFiles(dataDir)}
	r.state = fsm.New(r.options())
	return r
}

// Restore implements refound.Replica. Unlike a node, it verifies every message, because there are
// no peers from which to repair one later.
func (r *replica) Restore(from io.Reader, folder datafile.Folder) error {
	for _, s := range folder.Segments {
		if err := folder.VerifySegment(s); err != nil {
			return err
		}
	}
	return r.load(from, folder)
}

// load is like Restore, but does not read the segments.
func (r *replica) load(from io.Reader, folder datafile.Folder) error {
	state, files, err := backlog.LoadVerified(r.options(), from, folder)
	if err != nil {
		return err
	}
	r.replace(state, files, folder)
	return checkListed(state.Streams(), folder)
}

func (r *replica) replace(state *fsm.State, files *backlog.Files, folder datafile.Folder) {
	r.state.Discard()
	r.files.Close()
	r.state, r.files, r.segments.loaded = state, files, folder
}

// unpack restores the state from a backup, and reads the backup to its end. If the backup has data
// files or segments, it creates the directory scratch and writes them there.
func (r *replica) unpack(from io.Reader, scratch string) error {
	in := bufio.NewReaderSize(from, 256<<10)
	head, err := in.Peek(64)
	if err != nil && err != io.EOF {
		return err
	}
	var state io.Reader = in
	files := datafile.NewWriter(scratch, func(path string) (io.WriteCloser, error) {
		f, err := storage.NewFile(path)
		return syncedFile{f}, err
	})
	if _, packed := datafile.StateOf(head); packed {
		if err := os.Mkdir(scratch, 0o700); err != nil {
			return err
		}
		var b bytes.Buffer
		to := datafile.NewUnpacker(&b, files)
		if r.readOnly {
			to.Segments = listedSegments{files}
		}
		_, err := io.Copy(to, in)
		if err := cmp.Or(err, to.End(), to.Close(), files.Close()); err != nil {
			return err
		}
		state = &b
	}
	// The Unpacker has verified the segments.
	if err := r.load(state, files.Folder()); err != nil {
		return err
	}
	if n, err := io.Copy(io.Discard, state); err != nil || n > 0 {
		return fmt.Errorf("the state does not end where it should (%d bytes follow): %w", n, errors.Join(err, backup.ErrDamaged))
	}
	return nil
}

// syncedFile syncs on Close. The file must be durable, because the first snapshot of the new
// cluster links to it.
type syncedFile struct{ storage.File }

func (f syncedFile) Close() error { return errors.Join(f.Sync(), f.File.Close()) }

// Apply implements refound.Replica. It turns a panic of the state machine into an error. The state
// machine panics on an entry that is corrupt, comes from a newer version or runs into a bug.
func (r *replica) Apply(index, _ uint64, entry []byte) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = skip.OfflineError(index, p)
		}
	}()
	if err := r.skips.Check(index, r.state.FeatureLevel()); err != nil {
		return err
	}
	r.state.Apply(index, entry)
	return r.segments.err
}

// Refound implements refound.Replica. It turns the state into the initial state of a new cluster,
// which repeats none of the old cluster's identifiers.
func (r *replica) Refound(index uint64) error {
	if err := r.fence.apply(r.state, time.Now()); err != nil {
		return errors.Join(err, r.segments.closeAll())
	}
	var seed command.Seed
	_, _ = rand.Read(seed[:]) // rand.Read never fails.
	index = r.state.RenewIdentifiers(index, seed)
	if r.onlyVHost == "" {
		r.state.Refound(index)
	} else {
		r.state.RefoundOnly(index, r.onlyVHost)
	}
	return r.segments.closeAll()
}

// Applied tells package refound at which index Refound has started the new cluster.
func (r *replica) Applied() uint64 { return r.state.Applied() }

// Save implements refound.Replica. A state that was loaded with data files is saved with data
// files.
func (r *replica) Save(state io.Writer, files *datafile.Writer) (err error) {
	snapshot := r.state.Freeze()
	defer r.state.Thaw(snapshot)
	if err := r.segments.save(snapshot.Streams(), files); err != nil {
		return err
	}
	switch {
	case len(r.files.Folder().Files) == 0:
		_, err = snapshot.WriteTo(state)
	case r.onlyVHost != "":
		// The backup's data files mix the messages of all virtual hosts.
		err = backlog.Rewrite(snapshot, state, files)
	default:
		_, err = r.files.Save(snapshot, state, files, 0)
	}
	return err
}
