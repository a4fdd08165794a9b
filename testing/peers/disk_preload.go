package main

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
)

// delayLibrary is the C source of a library that sleeps after each fsync of the C library.
const delayLibrary = `
#include <errno.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static int delayed(long call, int fd) {
	int result = syscall(call, fd);
	int saved = errno;
	struct timespec left = {DELAY_NANOS / 1000000000, DELAY_NANOS % 1000000000};
	while (nanosleep(&left, &left) != 0 && errno == EINTR) {}
	errno = saved;
	return result;
}

int fsync(int fd) { return delayed(SYS_fsync, fd); }
int fdatasync(int fd) { return delayed(SYS_fdatasync, fd); }
`

// openDynamicProcesses is like openProcesses, for servers that call fsync through the C library. A
// preloaded library delays their fsyncs, because strace costs RabbitMQ far more than the delay.
//
// Go programs bypass the C library, so they stay under strace. Its overhead makes their disk
// slightly slower than this one.
func openDynamicProcesses(ctx context.Context, dir string, d disk) (*processes, error) {
	if d.Delay > 0 {
		d.library = filepath.Join(dir, "delay.so")
		delay := fmt.Sprintf("-DDELAY_NANOS=%dL", d.Delay.Nanoseconds())
		cc := exec.CommandContext(ctx, "cc", "-shared", "-fPIC", delay, "-o", d.library, "-x", "c", "-")
		cc.Stdin = strings.NewReader(delayLibrary)
		out, err := cc.CombinedOutput()
		if err != nil {
			return nil, fmt.Errorf("compiling the library that delays fsync: %w\n%s", err, out)
		}
	}
	return openProcesses(dir, d)
}
