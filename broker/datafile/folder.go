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

// ErrDamaged is wrapped by errors about a missing or corrupt data file or segment.
var ErrDamaged = errors.New("a data file is corrupt")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// File describes a data file.
type File struct {
	Number uint32 // starts at 1
	Bytes  uint32
	CRC    uint32 // CRC-32C of the whole file
}

// Name returns the file's name within its directory.
func (f File) Name() string { return fmt.Sprintf("data-%08d", f.Number) }

// Folder is a snapshot's directory, with its data files and the segments of its streams. The zero
// value has neither.
type Folder struct {
	Path     string
	Files    []File // sorted by number
	Segments []Segment
}

// Bytes returns the total size of the data files.
func (d Folder) Bytes() (sum int64) {
	for _, f := range d.Files {
		sum += int64(f.Bytes)
	}
	return sum
}

// PathOf returns the path of a file.
func (d Folder) PathOf(f File) string { return filepath.Join(d.Path, f.Name()) }

// open opens a file and checks its length.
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
		err = fmt.Errorf("%w: %s has %d bytes, expected %d", ErrDamaged, file.Name(), info.Size(), f.Bytes)
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

func mismatch(path string) error {
	return fmt.Errorf("%w: %s does not match its checksum", ErrDamaged, path)
}

// The size of the buffer for a verification is a multiple of verifyBytesMin, up to verifyBytes. The
// Go heap aligns such a buffer to pages, which direct I/O requires.
const (
	verifyBytesMin = 64 << 10
	verifyBytes    = 1 << 20
)

// Verify checks a file against its checksum. It bypasses the page cache if possible, because the
// cache would hide corruption on the disk and has more useful data to keep.
func (d Folder) Verify(f File) error {
	sum, err := checksum(func(flags int) (*os.File, error) { return d.open(f, flags) }, f.Bytes)
	if err == nil && sum != f.CRC {
		return mismatch(d.PathOf(f))
	}
	return err
}

// checksum returns the CRC-32C of the first sizeBytes of a file, as they are on the disk.
func checksum(open func(flags int) (*os.File, error), sizeBytes uint32) (uint32, error) {
	sum, err := readChecksum(open, uncached, sizeBytes)
	if err != nil && !errors.Is(err, ErrDamaged) {
		return readChecksum(open, 0, sizeBytes)
	}
	return sum, err
}

func readChecksum(open func(flags int) (*os.File, error), flags int, sizeBytes uint32) (sum uint32, err error) {
	file, err := open(flags)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	buffer := make([]byte, min(verifyBytes, (int(sizeBytes)/verifyBytesMin+1)*verifyBytesMin))
	for left := int(sizeBytes); left > 0; {
		n, err := file.Read(buffer)
		if err == io.EOF {
			return 0, mismatch(file.Name())
		}
		if err != nil {
			return 0, err
		}
		sum, left = crc32.Update(sum, castagnoli, buffer[:min(n, left)]), left-n
	}
	return sum, nil
}

// markerPath returns the path of the marker file that Suspect creates. The marker is in the parent
// directory of all snapshots, because they share their data files.
func (d Folder) markerPath() string { return filepath.Join(filepath.Dir(d.Path), "suspect") }

// Suspect creates a marker file to record that corruption was found. The marker makes this process,
// or the next one at startup, verify the files. Losing it only costs time, because the corruption
// will be found again.
func (d Folder) Suspect() { _ = os.WriteFile(d.markerPath(), nil, 0o600) }

// Suspected reports whether the marker from Suspect exists and the directory has data files or
// segments.
func (d Folder) Suspected() bool {
	if len(d.Files)+len(d.Segments) == 0 {
		return false
	}
	_, err := os.Lstat(d.markerPath())
	return err == nil
}

// Acquit clears the suspicion of corruption by removing the marker file that Suspect created. A
// failure is harmless, because it only causes the files to be verified again.
func (d Folder) Acquit() { _ = os.Remove(d.markerPath()) }
