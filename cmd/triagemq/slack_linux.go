package main

import (
	"syscall"
	"time"
)

// timerSlack is how much later the kernel may end a sleep of this process. Go's monitor thread sleeps for 20 µs at a time while goroutines make system calls, which
// takes an eighth of a busy node's processor time. No timer of ours is meant to be more precise than a millisecond.
const timerSlack = 500 * time.Microsecond

// relaxTimers sets it for all threads; later ones inherit it. A build with cgo refuses, and only costs more.
func relaxTimers() {
	_, _, _ = syscall.AllThreadsSyscall(syscall.SYS_PRCTL, syscall.PR_SET_TIMERSLACK, uintptr(timerSlack), 0)
}
