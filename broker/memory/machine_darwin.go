package memory

import "golang.org/x/sys/unix"

// physicalBytes asks the kernel for the size of the machine's memory. It returns 0 on failure.
func physicalBytes() int64 {
	size, err := unix.SysctlUint64("hw.memsize")
	if err != nil {
		return 0
	}
	return int64(size)
}
