package datadir

import "golang.org/x/sys/unix"

// dropCached has the kernel forget the pages of a file that are written.
func dropCached(fd int) error { return unix.Fadvise(fd, 0, 0, unix.FADV_DONTNEED) }

// allocate takes blocks for a file.
func allocate(fd int, size int64) error { return unix.Fallocate(fd, 0, 0, size) }

// StartWriteback has the disk begin with what was written to a file, and does not wait. It is advice: the next fsync tells of errors.
func StartWriteback(fd uintptr) { _ = unix.SyncFileRange(int(fd), 0, 0, unix.SYNC_FILE_RANGE_WRITE) }
