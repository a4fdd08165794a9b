package datafile

import (
	"errors"
	"io"
	"os"
	"path/filepath"
)

// Damaged reads all files and lists those that are missing, have the wrong length or are corrupt.
func (d Folder) Damaged() ([]File, error) { return damaged(d.Files, d.Verify) }

func damaged[T any](files []T, verify func(T) error) (found []T, err error) {
	for _, f := range files {
		if err := verify(f); errors.Is(err, ErrDamaged) {
			found = append(found, f)
		} else if err != nil {
			return nil, err
		}
	}
	return found, nil
}

// Share links an intact file into another directory, or copies it if that fails.
func (d Folder) Share(f File, to Folder) error {
	if os.Link(d.PathOf(f), to.PathOf(f)) == nil {
		return nil
	}
	return copyFile(d.PathOf(f), to.PathOf(f), f.Bytes)
}

// Reconstruct looks for the best copy of a corrupt file in all of the node's snapshots, and copies
// it to another directory. The result has the right length, with zeros for missing data, and may be
// modified.
func (d Folder) Reconstruct(f File, to Folder) error {
	best, bestBytes := os.DevNull, int64(0)
	for _, path := range d.inAllSnapshots(f.Name()) {
		if (Folder{Path: filepath.Dir(path)}).Verify(f) == nil {
			best = path
			break
		}
		if info, err := os.Stat(path); err == nil && min(info.Size(), int64(f.Bytes)) > bestBytes {
			best, bestBytes = path, info.Size()
		}
	}
	return copyFile(best, to.PathOf(f), f.Bytes)
}

// copyFile makes a durable copy that is truncated or padded to sizeBytes.
func copyFile(from, to string, sizeBytes uint32) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, io.LimitReader(in, int64(sizeBytes)))
	return errors.Join(err, out.Truncate(int64(sizeBytes)), out.Sync(), out.Close())
}
