package broker

import (
	"fmt"
	"io"
	"runtime/debug"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/broker/backlog"
	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/store"
)

// compactBytes is what one entry's apply may copy of sparse body memory.
const compactBytes = 64 << 10

// replica owns the State and says who may touch it.
type replica struct {
	options fsm.Options
	policy  backlog.Policy
	logger  hclog.Logger
	fatal   func(error)
	flooded chan struct{} // capacity 1: contents should go to files now

	// contentsMu is held with mu for writing, and alone to copy contents for another node. Apply
	// releases it while it waits for a copy itself, or nodes that meet damage in the same entry would
	// wait for each other.
	contentsMu sync.Mutex
	applying   bool // used only by the goroutine that calls Apply and Restore

	mu     sync.RWMutex // guards what follows: Apply, Freeze, Thaw and Restore write, views and probes read
	state  *fsm.State
	files  *backlog.Files // that it reads
	saved  backlog.Saved
	frozen *frozenState // until it is released
	local  command.Origin
}

func newReplica(cfg *Config, options fsm.Options) *replica {
	return &replica{
		options: options, policy: cfg.Backlog, logger: cfg.Logger, fatal: cfg.Fatal, flooded: make(chan struct{}, 1),
		state: fsm.New(options), files: new(backlog.Files), saved: backlog.Saved{At: time.Now()},
	}
}

// apply applies an entry; effects go to the sink meanwhile. It returns the state's earliest deadline.
func (r *replica) apply(index uint64, entry []byte) (deadlineMillis int64, due bool) {
	r.change(func(s *fsm.State) {
		r.applying = true
		s.Apply(index, entry)
		r.applying = false
		s.Compact(compactBytes)
		if r.frozen == nil && r.policyLocked().Flooded(s.Stats(), r.saved) {
			notify(r.flooded)
		}
		deadlineMillis, due = s.NextDeadline()
	})
	return deadlineMillis, due
}

// memoryBytes is what the messages of the state take.
func (r *replica) memoryBytes() (sizeBytes int64) {
	r.view(func(s *fsm.State) { sizeBytes = s.MemoryBytes() })
	return sizeBytes
}

func (r *replica) view(f func(*fsm.State)) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	defer r.endOnDamage(debug.SetPanicOnFault(true))
	f(r.state)
}

func (r *replica) change(f func(*fsm.State)) {
	r.lock()
	defer r.unlock()
	defer r.endOnDamage(debug.SetPanicOnFault(true))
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

// whileServingContents runs wait, which is called from within Apply or Restore, and lets readContents
// proceed meanwhile.
func (r *replica) whileServingContents(wait func()) {
	if r.applying {
		r.contentsMu.Unlock()
		defer r.contentsMu.Lock()
	}
	wait()
}

// endOnDamage is deferred by whoever may read contents. Where one cannot be read, or is damaged and no other node has it any more, the node
// ends, and its next start reads all contents before it trusts the folder.
func (r *replica) endOnDamage(panickedOnFault bool) {
	debug.SetPanicOnFault(panickedOnFault)
	p := recover()
	if p == nil {
		return
	}
	if err, folder := store.AsChanged(p), r.files.Folder(); err != nil && len(folder.Files) > 0 {
		folder.Suspect()
		r.fatal(fmt.Errorf("the disk has damaged a waiting message in %s; start this node again, and it gets its state from the others (one that is alone: triagemq recover): %w", folder.Path, err))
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

// empty gives the state's memory back before a snapshot takes its place.
func (r *replica) empty() { r.replace(fsm.New(r.options), new(backlog.Files)) }

// restore builds a State from a snapshot aside; swap then puts it in the place of the old one.
func (r *replica) restore(from io.Reader, folder datafile.Folder) (swap func() uint64, err error) {
	load := backlog.Load
	if folder.Suspected() {
		load = backlog.LoadVerified
	}
	state, files, err := load(r.options, from, folder)
	if err != nil {
		return nil, err
	}
	index := state.Applied()
	return func() uint64 {
		r.replace(state, files)
		return index
	}, nil
}

// replace puts another state in the place of the present one.
func (r *replica) replace(state *fsm.State, files *backlog.Files) {
	r.lock()
	old := r.files
	beingSaved := r.frozen != nil && r.frozen.files == old // that snapshot stays readable, and closes them
	r.state.Discard()
	r.state, r.files, r.saved = state, files, backlog.Saved{At: time.Now(), MappedBytes: state.Stats().MappedBytes}
	r.state.SetLocal(r.local)
	r.unlock()
	if !beingSaved {
		old.Close()
	}
}
