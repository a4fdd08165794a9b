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

// Files is the set of data files that one state reads. They belong to the snapshot that the state
// was last saved to or loaded from. The zero value is an empty set.
//
// Save, Follow and Close must not be called concurrently with one another. The other methods are
// safe for concurrent use.
type Files struct {
	mapped     store.Files
	lastNumber uint32 // the highest file number that the state has seen

	mu     sync.Mutex // guards the following fields
	folder datafile.Folder
	// Files whose corrupt parts are no longer needed; the next snapshot drops them.
	corrupt map[uint32]bool
	untidy  bool  // see Untidy
	noLinks error // see NoLinks

	unwanted []datafile.File // see ReplaceSomeOf
}

// Load reads a snapshot and maps its data files, if it has any. It does not read the message
// contents. An error about a corrupt file wraps datafile.ErrDamaged.
func Load(o fsm.Options, r io.Reader, folder datafile.Folder) (*fsm.State, *Files, error) {
	return load(folder, func(files store.Files) (*fsm.State, error) { return fsm.Load(o, files, r) })
}

// load maps the files of a snapshot directory and calls read to build a state from them.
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

// LoadVerified is like Load, but also verifies every message content.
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

// Reading calls read, which may access mapped files. It converts a memory fault from an unreadable
// page, or a checksum mismatch, into an error that wraps datafile.ErrDamaged.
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

// Follow switches to the data files of a completed snapshot. It maps them, calls use, and unmaps
// the old files. use must make the state read only the new files. If Follow returns an error, it
// has not called use and nothing has changed.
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
		next[file.Number], f.lastNumber = memory, max(f.lastNumber, file.Number)
	}
	use(next)
	droppedBytes := unmap(f.mapped, next)
	f.mapped = next

	f.mu.Lock()
	defer f.mu.Unlock()
	f.folder, f.untidy = folder, droppedBytes >= fileBytesMin
	for number := range f.corrupt {
		f.untidy = true
		if next[number] == nil {
			delete(f.corrupt, number)
		}
	}
	return nil
}

// unmap unmaps the files that are not in kept, and returns their total size.
func unmap(files, kept store.Files) (sizeBytes int64) {
	for number, memory := range files {
		if kept[number] == nil {
			sizeBytes += int64(len(memory))
			datafile.Unmap(memory)
		}
	}
	return sizeBytes
}

// Close unmaps all files. They must no longer be in use.
func (f *Files) Close() {
	_ = f.Follow(datafile.Folder{}, func(store.Files) {}) // only mapping can fail
}

// Folder returns the snapshot directory that contains the files. The directory is deleted some time
// after Follow has switched to another.
func (f *Files) Folder() datafile.Folder {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.folder
}

// Untidy reports whether another snapshot is worthwhile even if the state has not changed. That is
// the case if the second-newest snapshot keeps files that are no longer needed, or if a corrupt
// file has to be replaced.
func (f *Files) Untidy() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.untidy
}

// NoLinks returns the error with which the file system refused a hard link, or nil if it never has.
// Without hard links, every Save copies all contents.
func (f *Files) NoLinks() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.noLinks
}

// BytesLeftOf returns the size of those files of an earlier snapshot that are still in the set.
func (f *Files) BytesLeftOf(old datafile.Folder) int64 {
	return datafile.Folder{Files: f.leftOf(old)}.Bytes()
}

// ReplaceSomeOf makes the next Save copy the live messages out of some of the files that are left
// of an earlier snapshot. It affects only that one call, so that a disk that has no room for the
// copies does not make all snapshots fail.
func (f *Files) ReplaceSomeOf(old datafile.Folder) {
	left := f.leftOf(old)
	count := 0
	for sizeBytes := int64(0); count < len(left) && sizeBytes < datafile.FileBytes; count++ {
		sizeBytes += int64(left[count].Bytes)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.unwanted = left[:count]
}

// leftOf relies on the files being sorted by number, and on new files having higher numbers.
func (f *Files) leftOf(old datafile.Folder) (left []datafile.File) {
	if len(old.Files) == 0 {
		return nil
	}
	for _, file := range f.Folder().Files {
		if file.Number <= old.Files[len(old.Files)-1].Number {
			left = append(left, file)
		}
	}
	return left
}
