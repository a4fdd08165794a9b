package backlog

import (
	"context"
	"errors"
	"io/fs"
	"os"

	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/store"
)

// Replica is the state that reads some Files, for a Repair.
type Replica interface {
	// With runs f where Apply does not run, unless another state has taken this one's place.
	With(f func(fsm.Contents))
	// Fetch gets a message's content from another node, nil where none has it whole.
	Fetch(ctx context.Context, m store.Stranded) []byte
}

// Repair takes the messages out of the damaged parts of a file: those that are whole from the file, the others from other nodes. Once none is left, the next snapshot
// does without the file. It reads by system calls alone: a page that is mapped and cannot be read would end the process.
func (f *Files) Repair(ctx context.Context, file datafile.File, r Replica) (fetched int, left []store.Stranded, err error) {
	open, err := os.Open(f.Folder().PathOf(file))
	if errors.Is(err, fs.ErrNotExist) { // what is mapped needs no name
		f.spoil(file)
		return 0, nil, nil
	}
	if err != nil {
		return 0, nil, err
	}
	defer open.Close()
	for _, m := range strandedIn(open, file, r) {
		rewrite := func(data []byte) (ok bool) {
			ok = true // Nothing is left to repair if another state has taken this one's place.
			r.With(func(c fsm.Contents) { ok = c.Rewrite(m, data) })
			return ok
		}
		switch {
		case rewrite(readBlock(open, m.Block)):
		case rewrite(r.Fetch(ctx, m)):
			fetched++
		default:
			left = append(left, m)
		}
	}
	if len(left) == 0 {
		f.spoil(file)
	}
	return fetched, left, ctx.Err()
}

func strandedIn(open *os.File, file datafile.File, r Replica) (stranded []store.Stranded) {
	var blocks, damaged []store.Block
	r.With(func(c fsm.Contents) { blocks = c.BlocksIn(file.Number) })
	for _, b := range blocks {
		if data := readBlock(open, b); data == nil || !b.Matches(data) {
			damaged = append(damaged, b)
		}
	}
	if len(damaged) > 0 {
		r.With(func(c fsm.Contents) { stranded = c.Quarantine(damaged) })
	}
	return stranded
}

// readBlock returns nil if the block cannot be read.
func readBlock(file *os.File, b store.Block) []byte {
	data := make([]byte, b.Bytes)
	if _, err := file.ReadAt(data, int64(b.Offset)); err != nil {
		return nil
	}
	return data
}

func (f *Files) spoil(file datafile.File) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.spoilt == nil {
		f.spoilt = map[uint32]bool{}
	}
	f.spoilt[file.Number], f.untidy = true, true
}
