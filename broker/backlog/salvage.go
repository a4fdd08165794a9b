package backlog

import (
	"bytes"
	"errors"
	"hash/crc32"
	"io"
	"os"
	"slices"

	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/store"
)

// Salvage is like Load for a recovery, where data files may be missing, cut, too long or changed.
// It leaves them as they are, and builds a folder at scratch in which every file has its length and
// the pages of records are repaired as far as possible. The state reads that folder. Damaged
// contents are still in the state, for fsm.Options.Damaged and State.DropDamaged.
func Salvage(o fsm.Options, from io.Reader, folder datafile.Folder, scratch string) (state *fsm.State, f *Files, done fsm.Salvaged, err error) {
	damaged, err := folder.Damaged()
	if err != nil {
		return nil, nil, done, err
	}
	if len(damaged) == 0 {
		state, f, err = Load(o, from, folder)
		return state, f, done, err
	}
	snapshot, err := io.ReadAll(from) // It is small, because the messages are in the files.
	if err != nil {
		return nil, nil, done, err
	}
	pages, err := fsm.RecordBlocks(bytes.NewReader(snapshot))
	if err != nil {
		return nil, nil, done, err
	}
	r := reconstruction{from: folder, to: datafile.Folder{Path: scratch, Files: folder.Files}}
	if err := r.build(damaged, pages); err != nil {
		return nil, nil, done, err
	}
	if state, f, err = Load(o, bytes.NewReader(snapshot), r.to); err == nil {
		return state, f, done, nil
	}
	// Only a load that succeeds has compared the digest, which is what confirms a correction.
	if err := r.undoCorrections(); err != nil {
		return nil, nil, done, err
	}
	state, f, err = load(r.to, func(files store.Files) (state *fsm.State, err error) {
		state, done, err = fsm.Salvage(o, files, snapshot)
		return state, err
	})
	return state, f, done, err
}

// reconstruction builds a folder that can be mapped from one with damaged files.
type reconstruction struct {
	from, to  datafile.Folder
	corrected []store.Block
}

func (r *reconstruction) build(damaged []datafile.File, pages []store.Block) error {
	if err := errors.Join(os.RemoveAll(r.to.Path), os.Mkdir(r.to.Path, 0o700)); err != nil {
		return err
	}
	for _, file := range r.from.Files {
		var err error
		if !slices.Contains(damaged, file) {
			err = r.from.Share(file, r.to)
		} else if err = r.from.Reconstruct(file, r.to); err == nil {
			err = r.patch(file.Number, func(out *os.File) error { return r.repairPages(out, file, pages) })
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// patch lets change write to a reconstructed file. The new snapshot may link it, so it is synced.
func (r *reconstruction) patch(number uint32, change func(*os.File) error) error {
	out, err := os.OpenFile(r.to.PathOf(datafile.File{Number: number}), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return errors.Join(change(out), out.Sync(), out.Close())
}

func (r *reconstruction) repairPages(out *os.File, file datafile.File, pages []store.Block) error {
	copies := r.from.RecordCopies(file)
	for _, b := range pages {
		if b.File != file.Number {
			continue
		}
		page := make([]byte, b.Bytes)
		if _, err := out.ReadAt(page, int64(b.Offset)); err != nil {
			return err
		}
		if b.Matches(page) {
			continue
		}
		candidates := copies[spanOf(b)]
		if i := slices.IndexFunc(candidates, b.Matches); i >= 0 {
			page = candidates[i]
		} else if correctByte(page, b.CRC) {
			r.corrected = append(r.corrected, b)
		}
		if _, err := out.WriteAt(page, int64(b.Offset)); err != nil {
			return err
		}
	}
	return nil
}

func (r *reconstruction) undoCorrections() (err error) {
	for _, b := range r.corrected {
		err = errors.Join(err, r.patch(b.File, func(out *os.File) error {
			_, err := out.WriteAt(make([]byte, b.Bytes), int64(b.Offset))
			return err
		}))
	}
	return err
}

func spanOf(b store.Block) datafile.Span { return datafile.Span{Offset: b.Offset, Bytes: b.Bytes} }

// correctByte changes one byte of data so that it has the CRC-32C want, if there is such a byte.
// A CRC is linear: the difference of the two checksums is the checksum of the error alone. Running
// the CRC backwards from it reaches a value below 256 at the wrong byte. For other damage to a page
// this happens by chance about once in a thousand times, so the result needs a second check.
func correctByte(data []byte, want uint32) bool {
	difference := crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli)) ^ want
	for i := len(data) - 1; i >= 0; i-- {
		for range 8 {
			carry := difference >> 31
			difference = (difference^carry*crc32.Castagnoli)<<1 | carry
		}
		if difference < 256 {
			data[i] ^= byte(difference)
			return true
		}
	}
	return false
}
