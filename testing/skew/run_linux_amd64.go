package skew

import (
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// ErrRefused means that the kernel or a sandbox does not allow the tracing of child processes.
var ErrRefused = errors.New("skew: refused by the kernel")

// Run runs the program at the given path under the clock, and returns its exit status. The program
// inherits the standard streams and the environment. SIGTERM and SIGINT are forwarded to it, and it
// dies with this process.
func Run(clock *Clock, program string, args []string) (status int, err error) {
	// Only the thread that started the program may trace it, and the kernel treats the exit of that
	// thread as the death of the program's parent.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	// Catch signals before the program starts. Otherwise, an early signal would kill this process.
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, unix.SIGTERM, unix.SIGINT)
	defer signal.Stop(signals)
	pid, err := start(clock, program, args)
	if err != nil {
		return 0, err
	}
	return supervise(pid, signals)
}

// start forks from this thread, installs the clock in the new program, and lets it run.
func start(clock *Clock, program string, args []string) (pid int, err error) {
	file, err := os.Open(clock.path)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	pid, err = syscall.ForkExec(program, append([]string{program}, args...), &syscall.ProcAttr{
		Env: os.Environ(), Files: []uintptr{0, 1, 2, clockFD: file.Fd()},
		Sys: &syscall.SysProcAttr{Ptrace: true, Pdeathsig: syscall.SIGKILL},
	})
	if err != nil {
		return 0, fmt.Errorf("%w: starting %s: %w", ErrRefused, program, err)
	}
	if err = prepareAtExec(tracee(pid)); err != nil {
		// The child is stopped or gone, and nothing else would reap it.
		_ = syscall.Kill(pid, syscall.SIGKILL)
		_, _ = wait(pid)
	}
	return pid, err
}

// prepareAtExec waits until the program stops at its first instruction, installs the clock, and
// detaches.
func prepareAtExec(t tracee) error {
	if err := t.awaitTrap(); err != nil {
		return err
	}
	if err := installClock(t); err != nil {
		return err
	}
	return os.NewSyscallError("ptrace detach", unix.PtraceDetach(int(t)))
}

func wait(pid int) (w unix.WaitStatus, err error) {
	for {
		if _, err = unix.Wait4(pid, &w, 0, nil); err != unix.EINTR {
			return w, os.NewSyscallError("wait4", err)
		}
	}
}

// supervise forwards signals to the program until it exits, and returns its exit status.
func supervise(pid int, signals <-chan os.Signal) (status int, err error) {
	exited := make(chan struct{})
	var forwarding sync.WaitGroup
	forwarding.Go(func() {
		for {
			select {
			case s := <-signals:
				_ = unix.Kill(pid, s.(unix.Signal)) // The program may have exited already.
			case <-exited:
				return
			}
		}
	})
	w, err := wait(pid)
	close(exited)
	forwarding.Wait()
	if w.Signaled() {
		return 128 + int(w.Signal()), err
	}
	return w.ExitStatus(), err
}
