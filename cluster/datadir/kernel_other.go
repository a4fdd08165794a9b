//go:build !linux

package datadir

import "errors"

// dropCached does nothing: other kernels have no call for it, and what a failed fsync left in memory is read again.
func dropCached(int) error { return nil }

// allocate has no equal elsewhere: there is no reserve.
func allocate(int, int64) error { return errors.ErrUnsupported }

// StartWriteback has no equal elsewhere: the disk begins at the next fsync.
func StartWriteback(uintptr) {}
