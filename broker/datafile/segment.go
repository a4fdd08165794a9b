package datafile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// Segment describes a file of a stream as one snapshot needs it. Unlike a data file, the newest
// segment of a stream keeps growing after a snapshot has linked it. The file may therefore be longer
// than Bytes, and whatever follows is not part of the snapshot.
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

func (s Segment) check() error {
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

// LinkSegment adds the segment at path to the directory, with a hard link or else as a copy. The
// caller must have fsynced the file, and must never change its first s.Bytes. If the file is missing
// or too short, the error wraps ErrDamaged, and the Writer remains usable.
func (w *Writer) LinkSegment(path string, s Segment) error {
	if err := s.check(); err != nil {
		return err
	}
	if err := s.checkLength(path); err != nil {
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
