package memory

import "golang.org/x/sys/unix"

// physicalBytes asks the kernel for the size of the machine's memory. It returns 0 on failure.
func physicalBytes() int64 {
	var info unix.Sysinfo_t
	if unix.Sysinfo(&info) != nil {
		return 0
	}
	return int64(info.Totalram) * int64(info.Unit)
}
