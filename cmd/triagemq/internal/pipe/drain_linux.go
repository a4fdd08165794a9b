package pipe

import (
	"context"
	"io"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// waitUntilRead waits until the reader has drained w, if w is a pipe. Unread data is lost when the
// reader exits, so a message must not be acknowledged before then.
func waitUntilRead(ctx context.Context, w io.Writer) error {
	f, isFile := w.(*os.File)
	if !isFile {
		return nil
	}
	info, err := f.Stat()
	if err != nil || info.Mode()&os.ModeNamedPipe == 0 {
		return err
	}
	fd := int(f.Fd())
	// Poll, because the kernel has no event for an empty pipe.
	for wait := 10 * time.Microsecond; ; wait = min(2*wait, 10*time.Millisecond) {
		// This order matters, because the reader may read the rest and exit between the two calls.
		state := []unix.PollFd{{Fd: int32(fd)}}
		_, pollErr := unix.Poll(state, 0)
		readerExited := pollErr == nil && state[0].Revents&unix.POLLERR != 0
		unread, err := unix.IoctlGetInt(fd, unix.TIOCINQ)
		if err != nil || unread == 0 {
			return err
		}
		if readerExited {
			return syscall.EPIPE
		}
		t := syscall.NsecToTimespec(wait.Nanoseconds())
		// Go's timers take at least a millisecond in an idle process. An error means that a signal
		// cut the sleep short, which is harmless.
		_ = syscall.Nanosleep(&t, nil)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
}
