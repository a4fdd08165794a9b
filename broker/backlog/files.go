package backlog

import (
	"errors"
	"fmt"
	"io"
	"runtime/debug"
	"sync"

	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/store"
)

// Files are the data files that one state reads: those of the snapshot that it was last saved to, or loaded from. The zero value has none.
//
// Save, Follow and Close are called one at a time; the rest by any goroutine.
type Files struct {
	mapped store.Files
	last   uint32 // the greatest number that the state has seen

	mu      sync.Mutex // guards what follows
	folder  datafile.Folder
	spoilt  map[uint32]bool // damaged in parts that nobody needs any more: the next snapshot does without them
	untidy  bool            // see Untidy
	noLinks error           // see NoLinks
}

// Load reads a snapshot, with files or without. Contents are not read. Damage to files wraps datafile.ErrDamaged.
func Load(o fsm.Options, r io.Reader, folder datafile.Folder) (*fsm.State, *Files, error) {
	return load(folder, func(files store.Files) (*fsm.State, error) { return fsm.Load(o, files, r) })
}

// load maps the files of a folder and lets read build a state on them.
func load(folder datafile.Folder, read func(store.Files) (*fsm.State, error)) (state *fsm.State, f *Files, err error) {
	f = new(Files)
	if err := f.Follow(folder, func(store.Files) {}); err != nil {
		return nil, nil, err
	}
	err = Reading(func() (err error) {
		state, err = read(f.mapped)
		return err
	})
	if err != nil {
		f.Close()
		return nil, nil, err
	}
	return state, f, nil
}

// LoadVerified is Load, and reads every content too.
func LoadVerified(o fsm.Options, r io.Reader, folder datafile.Folder) (*fsm.State, *Files, error) {
	state, f, err := Load(o, r, folder)
	if err != nil {
		return nil, nil, err
	}
	if err := Reading(state.Contents().Verify); err != nil {
		state.Discard()
		f.Close()
		return nil, nil, err
	}
	return state, f, nil
}

// Reading runs what reads mapped files. A page that the disk cannot give is a fault of the processor; that, and a wrong checksum, become datafile.ErrDamaged.
func Reading(read func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			if err = store.AsChanged(p); err == nil {
				panic(p)
			}
		}
		if errors.Is(err, store.ErrChanged) {
			err = fmt.Errorf("%w: %w", datafile.ErrDamaged, err)
		}
	}()
	return read()
}

// Follow goes over to the files of a snapshot that is complete. use must have the state read these and no others; on an error it is not called, and all is as before.
func (f *Files) Follow(folder datafile.Folder, use func(store.Files)) error {
	next := make(store.Files, len(folder.Files))
	for _, file := range folder.Files {
		memory, ok := f.mapped[file.Number]
		if !ok {
			var err error
			if memory, err = folder.Map(file); err != nil {
				unmap(next, f.mapped)
				return err
			}
		}
		next[file.Number], f.last = memory, max(f.last, file.Number)
	}
	use(next)
	leftBytes := unmap(f.mapped, next)
	f.mapped = next

	f.mu.Lock()
	defer f.mu.Unlock()
	f.folder, f.untidy = folder, leftBytes >= fileBytesMin
	for number := range f.spoilt {
		f.untidy = true
		if next[number] == nil {
			delete(f.spoilt, number)
		}
	}
	return nil
}

// unmap gives up the files that are not among those kept, and returns their size.
func unmap(files, kept store.Files) (sizeBytes int64) {
	for number, memory := range files {
		if kept[number] == nil {
			sizeBytes += int64(len(memory))
			datafile.Unmap(memory)
		}
	}
	return sizeBytes
}

// Close gives up all files, once nobody reads them.
func (f *Files) Close() {
	_ = f.Follow(datafile.Folder{}, func(store.Files) {}) // only mapping can fail
}

// Folder is where the files are. It is removed some time after Follow has left it.
func (f *Files) Folder() datafile.Folder {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.folder
}

// Untidy tells whether another snapshot would do good although the state has not changed: the one before the last has files that nobody needs, or one is to be replaced.
func (f *Files) Untidy() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.untidy
}

// NoLinks is nil until the file system has refused to make hard links. Without them every Save copies everything.
func (f *Files) NoLinks() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.noLinks
}
