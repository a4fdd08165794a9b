package datafile

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Segment describes a file of a stream as one snapshot needs it. Unlike a data file, the newest
// segment of a stream keeps growing after a snapshot has linked it. The file may therefore be
// longer than Bytes, and whatever follows is not part of the snapshot.
type Segment struct {
	Name  string
	Bytes uint32
	CRC   uint32 // CRC-32C of the first Bytes
}

const (
	segmentPrefix       = "stream-"
	segmentNameBytesMax = 64
)

// IsSegmentName reports whether a name consists of "stream-" followed by digits and hyphens. Such a
// name cannot leave its directory, or collide with any other file of a snapshot.
func IsSegmentName(name string) bool {
	rest, ok := strings.CutPrefix(name, segmentPrefix)
	return ok && rest != "" && len(name) <= segmentNameBytesMax && strings.Trim(rest, "0123456789-") == ""
}

// Check returns an error that wraps ErrDamaged if the name is invalid or the segment is empty.
func (s Segment) Check() error {
	if !IsSegmentName(s.Name) || s.Bytes == 0 {
		return fmt.Errorf("%w: invalid segment %q of %d bytes", ErrDamaged, s.Name, s.Bytes)
	}
	return nil
}

// SegmentPath returns the path of a segment.
func (d Folder) SegmentPath(name string) string { return filepath.Join(d.Path, name) }

// SegmentBytes returns the total size of the segments.
func (d Folder) SegmentBytes() (sum int64) {
	for _, s := range d.Segments {
		sum += int64(s.Bytes)
	}
	return sum
}

// checkLength returns an error that wraps ErrDamaged if the file at path is missing or too short.
func (s Segment) checkLength(path string) error {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	case err == nil && info.Size() < int64(s.Bytes):
		return fmt.Errorf("%w: %s has %d bytes, expected at least %d", ErrDamaged, path, info.Size(), s.Bytes)
	}
	return err
}

// VerifySegment checks a segment against its checksum, in the same way as Verify.
func (d Folder) VerifySegment(s Segment) error { return s.VerifyAt(d.SegmentPath(s.Name)) }

// VerifyAt is like Folder.VerifySegment for a copy at any path.
func (s Segment) VerifyAt(path string) error {
	if err := cmp.Or(s.Check(), s.checkLength(path)); err != nil {
		return err
	}
	sum, err := checksum(func(flags int) (*os.File, error) { return os.OpenFile(path, os.O_RDONLY|flags, 0) }, s.Bytes)
	if err == nil && sum != s.CRC {
		return mismatch(path)
	}
	return err
}

// DamagedSegments reads all segments and lists those that are missing, too short or corrupt.
func (d Folder) DamagedSegments() ([]Segment, error) { return damaged(d.Segments, d.VerifySegment) }

// Copies returns the paths of the distinct files that have a name in any of the directories, in the
// order of those. Hard links to the same file count once.
func Copies(name string, dirs []string) (paths []string) {
	var found []os.FileInfo
	for _, dir := range dirs {
		path := filepath.Join(dir, name)
		info, err := os.Stat(path)
		if err == nil && info.Mode().IsRegular() && !slices.ContainsFunc(found, func(other os.FileInfo) bool { return os.SameFile(info, other) }) {
			paths, found = append(paths, path), append(found, info)
		}
	}
	return paths
}

// LinkSegment adds the segment at path to the directory, with a hard link or else as a copy. The
// caller must have fsynced the file, and must never change its first s.Bytes. If the file is
// missing or too short, the error wraps ErrDamaged, and the Writer remains usable.
func (w *Writer) LinkSegment(path string, s Segment) error {
	defer w.Step()
	if err := cmp.Or(s.Check(), s.checkLength(path)); err != nil {
		return err
	}
	err := os.Link(path, w.folder.SegmentPath(s.Name))
	if err != nil && !errors.Is(err, fs.ErrExist) {
		w.copiedSegments = true
		err = w.copySegment(path, s)
	}
	if err == nil {
		w.folder.Segments = append(w.folder.Segments, s)
	}
	return err
}

// CopiedSegments reports whether LinkSegment had to copy a file, because it could not link it.
func (w *Writer) CopiedSegments() bool { return w.copiedSegments }

func (w *Writer) copySegment(path string, s Segment) error {
	in, err := os.Open(path)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := w.create(w.folder.SegmentPath(s.Name))
	if err != nil {
		return err
	}
	_, err = io.CopyN(out, in, int64(s.Bytes))
	return errors.Join(err, out.Close())
}

// BeginSegment implements Receiver for a directory that holds no part of any segment.
func (w *Writer) BeginSegment(held Segment) (io.WriteCloser, error) {
	if held.Bytes > 0 {
		return nil, fmt.Errorf("%w: the stream omits the start of %s", ErrDamaged, held.Name)
	}
	return w.create(w.folder.SegmentPath(held.Name))
}

// EndSegment implements Receiver.
func (w *Writer) EndSegment(s Segment, omitted bool) error {
	if omitted {
		return fmt.Errorf("%w: the stream omits %s", ErrDamaged, s.Name)
	}
	w.folder.Segments = append(w.folder.Segments, s)
	return nil
}
