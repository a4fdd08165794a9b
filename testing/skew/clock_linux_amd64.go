package skew

import (
	"os"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Clock holds the offset of a process's wall clock from the machine's. It is safe for concurrent
// use, even by several processes.
type Clock struct {
	path   string
	memory []byte
	nanos  *atomic.Int64 // points into memory
}

const clockBytes = 8

// OpenClock maps a clock file into memory. If the file does not exist, it is created with an offset
// of 0.
func OpenClock(path string) (*Clock, error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if err := f.Truncate(clockBytes); err != nil {
		return nil, err
	}
	memory, err := unix.Mmap(int(f.Fd()), 0, clockBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return nil, os.NewSyscallError("mmap", err)
	}
	return &Clock{path: path, memory: memory, nanos: (*atomic.Int64)(unsafe.Pointer(&memory[0]))}, nil
}

// Ahead returns the offset, which is negative if the clock is behind.
func (c *Clock) Ahead() time.Duration { return time.Duration(c.nanos.Load()) }

// SetAhead sets the offset, which makes the clock jump.
func (c *Clock) SetAhead(d time.Duration) { c.nanos.Store(int64(d)) }

// JumpTo sets the clock to t. The clock keeps running from there.
func (c *Clock) JumpTo(t time.Time) { c.SetAhead(time.Until(t)) }

// Close unmaps the file. The clock must not be used afterward.
func (c *Clock) Close() error { return unix.Munmap(c.memory) }
