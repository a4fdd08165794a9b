package segment

import (
	"os"

	"golang.org/x/sys/unix"
)

// uncached is the flag that makes reads bypass the page cache.
const uncached = unix.O_DIRECT

// startWriteback starts writing a range of a file to the disk, and does not wait for it. The next
// fsync reports any error.
func startWriteback(f *os.File, position, sizeBytes int64) {
	_ = unix.SyncFileRange(int(f.Fd()), position, sizeBytes, unix.SYNC_FILE_RANGE_WRITE)
}
