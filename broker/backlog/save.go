package backlog

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"slices"
	"syscall"
	"time"

	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/fsm"
)

// A file stays while any of it is needed. What is not needed of all files may come to a quarter of what is, or wasteBytesMin where that is more: the file at the front
// of a queue that drains is sparse for a while, and goes by itself. Beyond that the sparsest are copied.
const (
	wastePart     = 4
	wasteBytesMin = 2 * datafile.FileBytes
	fileBytesMin  = 8 << 20                // what a file counts for at least, so that small ones are joined
	copyBytesMax  = 2 * datafile.FileBytes // for one snapshot: new messages stay in memory meanwhile
)

// Save writes a snapshot of the state that reads these files, and returns the size of what went to state.
func (f *Files) Save(sn *fsm.Snapshot, state io.Writer, to *datafile.Writer, pace Pace) (stateBytes int64, err error) {
	folder := f.Folder()
	w := &linked{to: to, has: map[uint32]bool{}, pacer: pacer{pace: pace, began: time.Now()}}
	for _, file := range toKeep(f.sound(), sn.FileUse()) {
		switch err := to.Link(folder, file); {
		case err == nil:
			w.has[file.Number] = true
		case errors.Is(err, errors.ErrUnsupported), errors.Is(err, syscall.EPERM):
			f.mu.Lock()
			f.noLinks = err
			f.mu.Unlock()
		case !errors.Is(err, fs.ErrNotExist): // one that has lost its name is mapped still, and is copied
			return 0, err
		}
	}
	to.NumberAfter(f.last)
	err = Reading(func() (err error) {
		stateBytes, err = sn.Save(state, w)
		return err
	})
	if errors.Is(err, datafile.ErrDamaged) {
		folder.Suspect()
	}
	if err != nil {
		return stateBytes, err
	}
	pages := map[uint32][]datafile.Span{}
	for _, b := range sn.RecordBlocks() {
		pages[b.File] = append(pages[b.File], spanOf(b))
	}
	return stateBytes, to.CopyRecords(folder, pages)
}

// linked is a store.FileWriter.
type linked struct {
	pacer
	to  *datafile.Writer
	has map[uint32]bool
}

func (l *linked) Append(block []byte) (file, offset uint32, err error) {
	defer l.wrote(len(block))
	return l.to.Append(block)
}

func (l *linked) Has(file uint32) bool { return l.has[file] }

// sound lists the files that are not spoilt.
func (f *Files) sound() []datafile.File {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(f.folder.Files), func(file datafile.File) bool { return f.spoilt[file.Number] })
}

// toKeep chooses among files, given how many bytes of each are needed. It changes its argument.
func toKeep(files []datafile.File, use map[uint32]int64) []datafile.File {
	files = slices.DeleteFunc(files, func(f datafile.File) bool { return use[f.Number] == 0 })
	size := func(f datafile.File) int64 { return max(int64(f.Bytes), fileBytesMin) }
	var needed, waste int64
	for _, f := range files {
		needed, waste = needed+use[f.Number], waste+size(f)-use[f.Number]
	}
	slices.SortFunc(files, func(a, b datafile.File) int { return cmp.Compare(use[a.Number]*size(b), use[b.Number]*size(a)) })
	allowed := max(wasteBytesMin, needed/wastePart)
	if waste > allowed {
		waste += fileBytesMin // the file that takes the copies may be small itself
	}
	for copied := int64(0); waste > allowed && copied < copyBytesMax; files = files[1:] {
		sparsest := files[0]
		copied, waste = copied+use[sparsest.Number], waste-size(sparsest)+use[sparsest.Number]
	}
	slices.SortFunc(files, func(a, b datafile.File) int { return cmp.Compare(a.Number, b.Number) })
	return files
}
