package discard

import (
	"os"

	"golang.org/x/sys/unix"
)

// punchHole frees the blocks of a file and keeps its length. The range extends past the end of the
// file, because the kernel frees only the blocks that the range covers completely.
func punchHole(f *os.File, sizeBytes int64) error {
	const blockBytesMax = 1 << 20
	err := unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, 0, sizeBytes+blockBytesMax)
	return os.NewSyscallError("fallocate", err)
}
