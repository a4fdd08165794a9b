package amqp

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// detachableSocket is a TCP socket that can be taken from Go's poller, which else wakes a thread for each packet, whether a goroutine waits for it or not. Go lets go of a
// descriptor only when that is closed, so the socket lives on in a duplicate:
//
//	polled ── detach, unless a Read or Write waits ──▶ detached ── Read, a Write that has to wait, or Close ──▶ polled
//
// Any goroutine. It has to be closed: no finalizer does that while it is detached.
type detachableSocket struct {
	local, remote net.Addr

	fdMu   sync.RWMutex // keeps fd open, for system calls that do not wait; taken before mu
	fd     int          // changed under both locks
	closed bool

	mu              sync.Mutex   // guards what follows
	polled          polledSocket // owns fd; nil while detached
	users           int          // of polled
	readBy, writeBy time.Time
}

// polledSocket is the net.TCPConn that was accepted, or the os.File of a duplicate.
type polledSocket interface {
	io.ReadWriteCloser
	SetReadDeadline(time.Time) error
	SetWriteDeadline(time.Time) error
}

// detachable takes a socket over, if it is an open one of TCP.
func detachable(socket net.Conn) net.Conn {
	tcp, ok := socket.(*net.TCPConn)
	if !ok {
		return socket
	}
	s := &detachableSocket{local: tcp.LocalAddr(), remote: tcp.RemoteAddr(), polled: tcp}
	if raw, err := tcp.SyscallConn(); err != nil || raw.Control(func(fd uintptr) { s.fd = int(fd) }) != nil {
		return socket
	}
	return s
}

// detach does nothing where the socket is in use or closed, or the process has no descriptor left.
func (s *detachableSocket) detach() {
	s.fdMu.Lock()
	defer s.fdMu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || s.polled == nil || s.users > 0 {
		return
	}
	if duplicate, err := unix.FcntlInt(uintptr(s.fd), unix.F_DUPFD_CLOEXEC, 0); err == nil {
		_ = s.polled.Close() // the descriptor alone
		s.polled, s.fd = nil, duplicate
	}
}

// use has the socket polled until done is called.
func (s *detachableSocket) use() polledSocket {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.polled == nil {
		s.polled = os.NewFile(uintptr(s.fd), "socket") // which is polled, because it does not block
		_ = s.polled.SetReadDeadline(s.readBy)         // where it is not, a call that would wait fails
		_ = s.polled.SetWriteDeadline(s.writeBy)
	}
	s.users++
	return s.polled
}

func (s *detachableSocket) done() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.users--
}

func (s *detachableSocket) Read(b []byte) (int, error) {
	defer s.done()
	n, err := s.use().Read(b)
	return n, s.netError(err)
}

// readNow reads what is there, however little. It leaves the end, errors and deadlines to the next Read.
func (s *detachableSocket) readNow(b []byte) int {
	s.mu.Lock()
	inTime := !hasPassed(s.readBy)
	s.mu.Unlock()
	if !inTime {
		return 0
	}
	return s.transfer(unix.Read, b)
}

func (s *detachableSocket) Write(b []byte) (written int, err error) {
	s.mu.Lock()
	direct := s.polled == nil && !hasPassed(s.writeBy)
	s.mu.Unlock()
	if direct {
		if written = s.transfer(unix.Write, b); written == len(b) {
			return written, nil
		}
	}
	defer s.done()
	n, err := s.use().Write(b[written:])
	return written + n, s.netError(err)
}

// netError makes the error of a file that of a socket: crypto/tls reads on after a time-out only if that is a net.Error.
func (s *detachableSocket) netError(err error) error {
	ofFile, ok := errors.AsType[*os.PathError](err)
	if !ok {
		return err
	}
	if err = ofFile.Err; errors.Is(err, os.ErrClosed) {
		err = net.ErrClosed
	}
	return &net.OpError{Op: ofFile.Op, Net: "tcp", Source: s.local, Addr: s.remote, Err: err}
}

func hasPassed(deadline time.Time) bool { return !deadline.IsZero() && time.Until(deadline) <= 0 }

// transfer reads or writes past the poller. After an error the next call fails too, or finds the end.
func (s *detachableSocket) transfer(call func(fd int, b []byte) (int, error), b []byte) (n int) {
	_ = s.control(func(fd int) (err error) {
		n, err = call(fd, b)
		return err
	})
	return max(n, 0)
}

// control makes a system call that does not wait.
func (s *detachableSocket) control(call func(fd int) error) error {
	s.fdMu.RLock()
	defer s.fdMu.RUnlock()
	if s.closed {
		return net.ErrClosed
	}
	return call(s.fd)
}

// CloseWrite is net.TCPConn's.
func (s *detachableSocket) CloseWrite() error {
	return s.control(func(fd int) error { return unix.Shutdown(fd, unix.SHUT_WR) })
}

// SetLinger is net.TCPConn's.
func (s *detachableSocket) SetLinger(seconds int) error {
	var linger unix.Linger
	if seconds >= 0 {
		linger = unix.Linger{Onoff: 1, Linger: int32(seconds)}
	}
	return s.control(func(fd int) error { return unix.SetsockoptLinger(fd, unix.SOL_SOCKET, unix.SO_LINGER, &linger) })
}

func (s *detachableSocket) Close() error {
	s.fdMu.Lock()
	s.closed = true
	s.fdMu.Unlock()
	defer s.done()
	return s.netError(s.use().Close())
}

func (s *detachableSocket) SetReadDeadline(t time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.readBy = t; s.polled == nil {
		return nil
	}
	return s.polled.SetReadDeadline(t)
}

func (s *detachableSocket) SetWriteDeadline(t time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.writeBy = t; s.polled == nil {
		return nil
	}
	return s.polled.SetWriteDeadline(t)
}

func (s *detachableSocket) SetDeadline(t time.Time) error {
	return errors.Join(s.SetReadDeadline(t), s.SetWriteDeadline(t))
}

func (s *detachableSocket) LocalAddr() net.Addr  { return s.local }
func (s *detachableSocket) RemoteAddr() net.Addr { return s.remote }
