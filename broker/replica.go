package broker

import (
	"fmt"
	"io"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/broker/backlog"
	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/broker/internal/notify"
	"github.com/triagemq/triagemq/broker/segment"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
)

// compactBytes limits how much fragmented message memory is copied after each entry.
const compactBytes = 64 << 10

// replica owns this node's copy of the state and the locks that guard it.
type replica struct {
	options    fsm.Options
	streams    *segment.Store  // outlives the states that write to it
	discarding *discardingSink // nil unless Config.Discarded lists a stream
	policy     backlog.Policy
	logger     hclog.Logger
	fatal      func(error)
	offloadNow chan struct{} // signals that contents should move to files now; capacity 1
	replaced   atomic.Uint64 // how often the state has been replaced, which resets its counters
	erasure    erasureProgress

	// contentsMu is held together with mu to modify the state, and alone to copy message contents
	// for another node. Apply releases it while it fetches a copy itself. Otherwise nodes that find
	// corruption in the same entry would deadlock.
	contentsMu sync.Mutex
	applying   bool // used only by the goroutine that calls Apply and Restore

	// mu guards the following fields. Apply, Freeze, Thaw and Restore write. Views and probes read.
	mu     sync.RWMutex
	state  *fsm.State
	files  *backlog.Files // the data files that state reads
	saved  backlog.Saved
	frozen *frozenState // the snapshot in progress, or nil
	local  command.Origin
}

func newReplica(cfg *Config, streams *segment.Store, options fsm.Options) *replica {
	r := &replica{
		streams: streams, policy: cfg.Backlog, logger: cfg.Logger, fatal: cfg.Fatal, offloadNow: make(chan struct{}, 1),
		files: new(backlog.Files), saved: backlog.Saved{At: time.Now()},
	}
	options.Streams = streams
	if len(cfg.Discarded) > 0 {
		r.discarding = newDiscardingSink(r, cfg.Discarded)
		options.Streams = r.discarding
	}
	r.options, r.state = options, fsm.New(options)
	return r
}

// apply applies an entry, which emits its effects to the sink. It returns the state's earliest
// timer deadline, whether there is one, and how much the entry has appended to streams.
func (r *replica) apply(index uint64, entry []byte) (deadlineMillis int64, due bool, streamBytes int64) {
	r.update(func(s *fsm.State) {
		before := s.StreamBytesWritten()
		r.applying = true
		s.Apply(index, entry)
		r.applying = false
		streamBytes = int64(s.StreamBytesWritten() - before)
		s.Compact(compactBytes)
		if r.frozen == nil && r.policyLocked().Flooded(s.Stats(), r.saved) {
			notify.Signal(r.offloadNow)
		}
		deadlineMillis, due = s.NextDeadline()
	})
	return deadlineMillis, due, streamBytes
}

// memoryBytes returns the memory that the state's messages use.
func (r *replica) memoryBytes() (sizeBytes int64) {
	r.view(func(s *fsm.State) { sizeBytes = s.MemoryBytes() })
	return sizeBytes
}

// liveBytes implements Node.LiveBytes.
func (r *replica) liveBytes() (sizeBytes int64) {
	r.view(func(s *fsm.State) { sizeBytes = s.LiveBytes() })
	return sizeBytes + r.streams.Usage().CopyBytes
}

// clockLag returns the lag that the log has recorded. ok is false if the feature level is too low
// to record it.
func (r *replica) clockLag() (lag command.ClockLag, ok bool) {
	r.view(func(s *fsm.State) { lag, ok = s.ClockLag(), s.FeatureLevel() >= feature.Level3 })
	return lag, ok
}

// view calls f with the state locked for reading.
func (r *replica) view(f func(*fsm.State)) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	defer r.exitOnCorruption(debug.SetPanicOnFault(true))
	f(r.state)
}

// update calls f with the state locked for writing.
func (r *replica) update(f func(*fsm.State)) {
	r.lock()
	defer r.unlock()
	defer r.exitOnCorruption(debug.SetPanicOnFault(true))
	f(r.state)
}

// lock takes the locks that are needed to change the state or to replace it.
func (r *replica) lock() {
	r.mu.Lock()
	r.contentsMu.Lock()
}

func (r *replica) unlock() {
	r.contentsMu.Unlock()
	r.mu.Unlock()
}

// readContents runs f, which may only copy contents, while the state does not change.
func (r *replica) readContents(f func(fsm.Contents)) {
	r.contentsMu.Lock()
	defer r.contentsMu.Unlock()
	f(r.state.Contents())
}

// whileServingContents calls wait and lets readContents proceed meanwhile. It must be called from
// within Apply or Restore.
func (r *replica) whileServingContents(wait func()) {
	if r.applying {
		r.contentsMu.Unlock()
		defer r.contentsMu.Lock()
	}
	wait()
}

// exitOnCorruption must be deferred by any function that may read message contents. It makes the
// node exit if a content is unreadable, or is corrupt and no other node has a copy. The next start
// then verifies all contents before it trusts the data files.
func (r *replica) exitOnCorruption(panickedOnFault bool) {
	debug.SetPanicOnFault(panickedOnFault)
	p := recover()
	if p == nil {
		return
	}
	if err, folder := store.AsChanged(p), r.files.Folder(); err != nil && len(folder.Files) > 0 {
		folder.Suspect()
		r.fatal(fmt.Errorf("a message in %s is corrupt; restart this node so that it gets its state from the other nodes (on a standalone node, run triagemq recover): %w", folder.Path, err))
	}
	panic(p)
}

func (r *replica) dataFiles() *backlog.Files {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.files
}

func (r *replica) setLocal(o command.Origin) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.local = o
	r.state.SetLocal(o)
}

// reset replaces the state with an empty one, which frees its memory.
func (r *replica) reset() { r.replace(fsm.New(r.options), new(backlog.Files)) }

// restore builds a new state from a snapshot without touching the current one, and switches the
// streams to the snapshot's segments. swap installs the new state and returns its log index.
func (r *replica) restore(from io.Reader, folder datafile.Folder) (swap func() uint64, err error) {
	load := backlog.Load
	if folder.Suspected() {
		load = backlog.LoadVerified
	}
	state, files, err := load(r.options, from, folder)
	if err != nil {
		return nil, err
	}
	if r.discarding != nil {
		r.discarding.match(state)
	}
	if err := r.streams.Reset(state.Streams(), folder); err != nil {
		state.Discard()
		files.Close()
		return nil, err
	}
	index := state.Applied()
	return func() uint64 {
		r.replace(state, files)
		return index
	}, nil
}

// replace installs another state and discards the current one.
func (r *replica) replace(state *fsm.State, files *backlog.Files) {
	r.lock()
	old := r.files
	beingSaved := r.frozen != nil && r.frozen.files == old // if so, Release closes the files
	r.replaced.Add(1)
	r.state.Discard()
	r.state, r.files, r.saved = state, files, backlog.Saved{At: time.Now(), MappedBytes: state.Stats().MappedBytes}
	r.state.SetLocal(r.local)
	r.unlock()
	if !beingSaved {
		old.Close()
	}
}

// takeMoved reads the counters of up to max objects whose counters have changed, and reports
// whether more remain. It takes the write lock and so excludes views, which is why each call must
// be short.
func (r *replica) takeMoved(into []fsm.Moved, max int) ([]fsm.Moved, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.state.TakeMoved(into, max)
}
