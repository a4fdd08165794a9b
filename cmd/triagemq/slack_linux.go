package main

import (
	"runtime"
	"sync"
	"syscall"
	"time"
)

// How much later the kernel may end a thread's sleep. Go's monitor thread sleeps for 20 µs at a time while goroutines make system calls: left alone, it has more
// turns on a processor than all other threads together. What it does can wait: it ends turns of goroutines after 10 ms, and finds other work for a processor whose
// thread waits for the disk, which is urgent only where there is no second one.
const (
	timerSlack   = 500 * time.Microsecond // no timer of ours is meant to be more precise than a millisecond
	monitorSlack = 4 * time.Millisecond
)

// spareThreads is how many threads may wait in system calls before the monitor has to make one, which would inherit its slack.
const spareThreads = 24

// relaxTimers sets the slack of all threads. It comes before any goroutine holds a thread. A build with cgo refuses, and only costs more.
//
// Without privileges a thread can only set its own, and no goroutine runs on the monitor's. So all get the monitor's first, and goroutines take it back on all that they
// can run on.
func relaxTimers() {
	processors := runtime.GOMAXPROCS(0)
	if processors == 1 {
		setSlack(syscall.AllThreadsSyscall, timerSlack)
		return
	}
	if setSlack(syscall.AllThreadsSyscall, monitorSlack) {
		onThreads(processors+spareThreads, func() { setSlack(syscall.RawSyscall, timerSlack) })
	}
}

func setSlack(call func(trap, a1, a2, a3 uintptr) (r1, r2 uintptr, err syscall.Errno), slack time.Duration) (ok bool) {
	_, _, err := call(syscall.SYS_PRCTL, syscall.PR_SET_TIMERSLACK, uintptr(slack), 0)
	return err == 0
}

// onThreads calls f on so many different threads. The runtime takes those that it has before it makes more, and keeps all.
func onThreads(count int, f func()) {
	var called, ended sync.WaitGroup
	called.Add(count)
	for range count {
		ended.Go(func() {
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			f()
			called.Done()
			called.Wait()
		})
	}
	ended.Wait()
}
