package guard

import (
	"github.com/hashicorp/raft-wal/types"
	"golang.org/x/sys/unix"
)

// uncache has the kernel forget the pages of a file up to an offset, as far as they are written. It is advice: no error matters.
func uncache(file types.WritableFile, to int64) {
	if f, ok := file.(interface{ Fd() uintptr }); ok {
		_ = unix.Fadvise(int(f.Fd()), 0, to, unix.FADV_DONTNEED)
	}
}
