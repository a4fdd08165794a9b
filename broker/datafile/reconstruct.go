package datafile

import (
	"errors"
	"io"
	"os"
	"path/filepath"
)

// Damaged reads all files and lists those that are missing, have another length or have changed.
func (d Folder) Damaged() (damaged []File, err error) {
	for _, f := range d.Files {
		if err := d.Verify(f); errors.Is(err, ErrDamaged) {
			damaged = append(damaged, f)
		} else if err != nil {
			return nil, err
		}
	}
	return damaged, nil
}

// Share makes an intact file one of another folder too.
func (d Folder) Share(f File, to Folder) error {
	if os.Link(d.PathOf(f), to.PathOf(f)) == nil {
		return nil
	}
	return copyFile(d.PathOf(f), to.PathOf(f), f.Bytes)
}

// Reconstruct gives another folder the best copy of a damaged file that any snapshot of the node
// has. The copy has the right length, with zeros for what is missing, and may be written to.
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

// copyFile makes a durable copy that is cut or padded to sizeBytes.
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
