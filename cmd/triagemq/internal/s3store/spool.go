package s3store

import (
	"errors"
	"fmt"
	"io"
	"os"
)

// spoolMemoryBytesMax is the largest part that is kept in memory. It suffices for backups of about
// 140 GiB.
const spoolMemoryBytesMax = 16 << 20

// spool holds one part of an upload.
type spool interface {
	io.WriterAt
	io.ReaderAt
	io.Closer
}

// newSpool returns a buffer in memory, or else a file in dir that has no name, so that it does not
// outlive the process.
func newSpool(sizeBytes int64, dir string) (spool, error) {
	if sizeBytes <= spoolMemoryBytesMax {
		return make(memorySpool, sizeBytes), nil
	}
	f, err := os.CreateTemp(dir, ".backup-part-")
	if err != nil {
		return nil, fmt.Errorf("cannot create a temporary file for the parts of the upload: %w", err)
	}
	if err := os.Remove(f.Name()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// memorySpool is a spool whose callers stay within its length.
type memorySpool []byte

func (m memorySpool) WriteAt(b []byte, offset int64) (int, error) { return copy(m[offset:], b), nil }
func (m memorySpool) ReadAt(b []byte, offset int64) (int, error)  { return copy(b, m[offset:]), nil }
func (m memorySpool) Close() error                                { return nil }
