package main

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"syscall"
	"time"
)

// kernelTimes are the processorTimes of Linux.
type kernelTimes struct{}

func systemTimes() processorTimes { return kernelTimes{} }

func (kernelTimes) used() time.Duration {
	var r syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &r) // fails only for wrong arguments
	return time.Duration(r.Utime.Nano() + r.Stime.Nano())
}

func (kernelTimes) idle() (d time.Duration, ok bool) {
	f, err := os.Open("/proc/stat")
	if err != nil {
		return 0, false
	}
	defer f.Close()
	return idleIn(bufio.NewReader(f))
}

// idleIn reads the first line of /proc/stat, which counts hundredths of a second (proc_stat(5)). A processor whose thread waits for a disk is idle too. Sandboxes that do not
// tell have zeros there.
func idleIn(stat io.Reader) (d time.Duration, ok bool) {
	var user, nice, system, idle, iowait int64
	_, err := fmt.Fscanf(stat, "cpu %d %d %d %d %d", &user, &nice, &system, &idle, &iowait)
	return time.Duration(idle+iowait) * 10 * time.Millisecond, err == nil && idle > 0
}
