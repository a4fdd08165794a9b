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

// A file is kept as long as any part of it is needed. The unneeded bytes of all files may add up to
// a quarter of the needed bytes, or to wasteBytesMin if that is more. This tolerates the file at
// the head of a draining queue, which is sparse for a while and then disappears by itself. Beyond
// that limit, the contents of the sparsest files are copied to new files.
const (
	wasteDivisor  = 4
	wasteBytesMin = 2 * datafile.FileBytes
	fileBytesMin  = 8 << 20 // smaller files count as this size, so they get merged
	// copyBytesMax limits the copying in one snapshot, because new messages stay in memory until
	// the snapshot is complete.
	copyBytesMax = 2 * datafile.FileBytes
)

// Save writes a snapshot of the state that reads these files. It returns the number of bytes
// written to state, which excludes the data files.
func (f *Files) Save(sn *fsm.Snapshot, state io.Writer, to *datafile.Writer, pace Pace) (stateBytes int64, err error) {
	folder := f.Folder()
	w := &fileWriter{to: to, linked: map[uint32]bool{}, pacer: pacer{pace: pace, began: time.Now()}}
	for _, file := range filesToKeep(f.takeLinkable(), sn.FileUse()) {
		switch err := to.Link(folder, file); {
		case err == nil:
			w.linked[file.Number] = true
		case errors.Is(err, errors.ErrUnsupported), errors.Is(err, syscall.EPERM):
			f.mu.Lock()
			f.noLinks = err
			f.mu.Unlock()
		case !errors.Is(err, fs.ErrNotExist): // a deleted file is still mapped, and is copied
			return 0, err
		}
	}
	to.NumberAfter(f.lastNumber)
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
	return stateBytes, to.CopyRecords(folder, recordPages(sn))
}

// Rewrite writes a snapshot whose data files are all new, and contain no remnants of messages that
// the state has removed. The state cannot switch to these files.
func Rewrite(sn *fsm.Snapshot, state io.Writer, to *datafile.Writer) error {
	err := Reading(func() error {
		_, err := sn.Rewrite(state, to)
		return err
	})
	if err != nil {
		return err
	}
	return to.CopyRecords(datafile.Folder{}, recordPages(sn))
}

// recordPages lists the pages of records of a saved snapshot, by file number.
func recordPages(sn *fsm.Snapshot) map[uint32][]datafile.Span {
	pages := map[uint32][]datafile.Span{}
	for _, b := range sn.RecordBlocks() {
		pages[b.File] = append(pages[b.File], spanOf(b))
	}
	return pages
}

// fileWriter implements store.FileWriter for a snapshot that has linked some existing files.
type fileWriter struct {
	pacer
	to     *datafile.Writer
	linked map[uint32]bool
}

func (w *fileWriter) Append(block []byte) (file, offset uint32, err error) {
	defer w.wrote(len(block))
	return w.to.Append(block)
}

func (w *fileWriter) Has(file uint32) bool { return w.linked[file] }

// takeLinkable lists the files that are neither corrupt nor unwanted, and forgets the latter mark.
func (f *Files) takeLinkable() []datafile.File {
	f.mu.Lock()
	defer f.mu.Unlock()
	unwanted := f.unwanted
	f.unwanted = nil
	return slices.DeleteFunc(slices.Clone(f.folder.Files), func(file datafile.File) bool {
		return f.corrupt[file.Number] || slices.Contains(unwanted, file)
	})
}

// filesToKeep selects the files that the next snapshot links, given the needed bytes of each file.
// It modifies files.
func filesToKeep(files []datafile.File, use map[uint32]int64) []datafile.File {
	files = slices.DeleteFunc(files, func(f datafile.File) bool { return use[f.Number] == 0 })
	size := func(f datafile.File) int64 { return max(int64(f.Bytes), fileBytesMin) }
	var needed, waste int64
	for _, f := range files {
		needed, waste = needed+use[f.Number], waste+size(f)-use[f.Number]
	}
	slices.SortFunc(files, func(a, b datafile.File) int { return cmp.Compare(use[a.Number]*size(b), use[b.Number]*size(a)) })
	allowed := max(wasteBytesMin, needed/wasteDivisor)
	if waste > allowed {
		waste += fileBytesMin // the new file for the copies may itself be small
	}
	for copied := int64(0); waste > allowed && copied < copyBytesMax; files = files[1:] {
		sparsest := files[0]
		copied, waste = copied+use[sparsest.Number], waste-size(sparsest)+use[sparsest.Number]
	}
	slices.SortFunc(files, func(a, b datafile.File) int { return cmp.Compare(a.Number, b.Number) })
	return files
}
