package datafile

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// ErrDamaged is wrapped where a file is not what was written.
var ErrDamaged = errors.New("a data file is damaged")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// File describes a data file.
type File struct {
	Number uint32 // from 1
	Bytes  uint32
	CRC    uint32 // CRC-32C of all of it
}

// Name is the file's within its folder.
func (f File) Name() string { return fmt.Sprintf("data-%08d", f.Number) }

// Folder is a snapshot's, with its files by ascending number. The zero Folder has none.
type Folder struct {
	Path  string
	Files []File
}

// Bytes is the size of all files.
func (d Folder) Bytes() (sum int64) {
	for _, f := range d.Files {
		sum += int64(f.Bytes)
	}
	return sum
}

// PathOf is where a file is.
func (d Folder) PathOf(f File) string { return filepath.Join(d.Path, f.Name()) }

// open opens a file that has its length.
func (d Folder) open(f File, flags int) (*os.File, error) {
	file, err := os.OpenFile(d.PathOf(f), os.O_RDONLY|flags, 0)
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	if err != nil {
		return nil, err
	}
	info, err := file.Stat()
	if err == nil && info.Size() != int64(f.Bytes) {
		err = fmt.Errorf("%w: %s has %d bytes, %d were written", ErrDamaged, file.Name(), info.Size(), f.Bytes)
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

func (d Folder) mismatch(f File) error {
	return fmt.Errorf("%w: %s does not match its checksum", ErrDamaged, d.PathOf(f))
}

// verifyBytes is what Verify reads at a time. The heap aligns so much to pages, as reading past the cache demands.
const verifyBytes = 1 << 20

// Verify compares a file with its checksum. Where it can it reads past the system's cache, which would hide what the disk has, and has better things to keep.
func (d Folder) Verify(f File) error {
	err := d.verify(f, uncached)
	if err != nil && !errors.Is(err, ErrDamaged) {
		return d.verify(f, 0)
	}
	return err
}

func (d Folder) verify(f File, flags int) error {
	file, err := d.open(f, flags)
	if err != nil {
		return err
	}
	defer file.Close()
	sum, buffer := uint32(0), make([]byte, verifyBytes)
	for left := int(f.Bytes); left > 0; {
		n, err := file.Read(buffer)
		if err == io.EOF {
			break
		}
		if err != nil {
			return err
		}
		sum, left = crc32.Update(sum, castagnoli, buffer[:n]), left-n
	}
	if sum != f.CRC {
		return d.mismatch(f)
	}
	return nil
}

// suspicion lies beside the folders of all snapshots, since these share their files.
func (d Folder) suspicion() string { return filepath.Join(filepath.Dir(d.Path), "suspect") }

// Suspect notes that somebody has met damage, for who checks the files in this process, or starts with them in the next. A note that is lost costs time only: the damage is met again.
func (d Folder) Suspect() { _ = os.WriteFile(d.suspicion(), nil, 0o600) }

// Suspected tells whether there is such a note, and files to which it may apply.
func (d Folder) Suspected() bool {
	if len(d.Files) == 0 {
		return false
	}
	_, err := os.Lstat(d.suspicion())
	return err == nil
}

// Acquit removes the note. One that stays has the files checked again.
func (d Folder) Acquit() { _ = os.Remove(d.suspicion()) }
