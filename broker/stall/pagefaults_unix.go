//go:build unix

package stall

import "syscall"

// majorPageFaults returns how many page faults of this process have finished reading from a disk.
func majorPageFaults() uint64 {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // It fails only for invalid arguments.
	return uint64(usage.Majflt)
}
