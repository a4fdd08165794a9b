package amqp

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func isDetached(socket net.Conn) bool {
	s := socket.(*detachableSocket)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.polled == nil
}

func detachedPair(t *testing.T) (client, socket net.Conn) {
	t.Helper()
	client, socket = socketPair(t)
	_ = client.SetDeadline(time.Now().Add(time.Minute))
	if detach(socket); !isDetached(socket) {
		t.Fatal("an idle socket is not detached")
	}
	return client, socket
}

func awaitUnread(t *testing.T, socket net.Conn, size int) {
	t.Helper()
	waitFor(t, "what was written", func() bool {
		unread := 0
		err := socket.(*detachableSocket).control(func(fd int) (err error) {
			unread, err = unix.IoctlGetInt(fd, unix.SIOCINQ)
			return err
		})
		return err == nil && unread == size
	})
}

// inKernel tells how many descriptors this process has of a socket, and whether a poller has one of them.
func inKernel(t *testing.T, socket net.Conn) func() (descriptors int, polled bool) {
	t.Helper()
	var stat unix.Stat_t
	if err := socket.(*detachableSocket).control(func(fd int) error { return unix.Fstat(fd, &stat) }); err != nil {
		t.Fatal(err)
	}
	return func() (descriptors int, polled bool) {
		all, _ := filepath.Glob("/proc/self/fd/*") // those that fail have been closed meanwhile
		for _, name := range all {
			switch target, _ := os.Readlink(name); target {
			case fmt.Sprintf("socket:[%d]", stat.Ino):
				descriptors++
			case "anon_inode:[eventpoll]":
				info, _ := os.ReadFile("/proc/self/fdinfo/" + filepath.Base(name))
				polled = polled || bytes.Contains(info, fmt.Appendf(nil, " ino:%x ", stat.Ino))
			}
		}
		return descriptors, polled
	}
}

// TestDetachedSocketIsNotPolled, and has one descriptor at any time.
func TestDetachedSocketIsNotPolled(t *testing.T) {
	client, socket := socketPair(t)
	look := inKernel(t, socket)
	if _, polled := look(); !polled {
		t.Skip("this kernel does not tell what is polled")
	}
	b := make([]byte, 1)
	for _, step := range []struct {
		name        string
		do          func()
		descriptors int
		polled      bool
	}{
		{"detached", func() { detach(socket) }, 1, false},
		{"detached twice", func() { detach(socket) }, 1, false},
		{"written", func() { _, _ = socket.Write(b) }, 1, false},
		{"read", func() { _, _ = client.Write(b); _, _ = socket.Read(b) }, 1, true},
		{"detached again", func() { detach(socket) }, 1, false},
		{"closed", func() { socket.Close() }, 0, false},
		{"detached after that", func() { detach(socket) }, 0, false},
	} {
		step.do()
		if descriptors, polled := look(); descriptors != step.descriptors || polled != step.polled {
			t.Fatalf("%s: %d descriptors, polled: %v", step.name, descriptors, polled)
		}
	}
}

// TestAClosedSocketLeavesItsNumberAlone: the next one has it.
func TestAClosedSocketLeavesItsNumberAlone(t *testing.T) {
	_, socket := detachedPair(t)
	nextClient, next := socketPair(t)
	socket.Close()
	s := socket.(*detachableSocket)
	s.fd = next.(*detachableSocket).fd
	b := make([]byte, 1)
	_, _ = nextClient.Write(b)
	awaitUnread(t, next, 1)
	detach(socket)
	if _, err := socket.Write(b); err == nil || readNow(socket, b) != 0 || setWaking(socket, wakeAlways) || s.CloseWrite() == nil || socket.Close() == nil {
		t.Error("a closed socket is still in use")
	}
}

// TestDeadlinesOutlastDetaching, whether they are set before or meanwhile.
func TestDeadlinesOutlastDetaching(t *testing.T) {
	for name, pair := range map[string]func(*testing.T) (client, socket net.Conn){"before": socketPair, "meanwhile": detachedPair} {
		t.Run(name, func(t *testing.T) {
			client, socket := pair(t)
			b := make([]byte, 1)
			_, _ = client.Write(b)
			awaitUnread(t, socket, 1)
			_ = socket.SetDeadline(time.Now())
			if detach(socket); readNow(socket, b) != 0 {
				t.Error("read after the deadline")
			}
			for _, call := range []func([]byte) (int, error){socket.Read, socket.Write} {
				detach(socket)
				if n, err := call(b); n != 0 || !isTimeout(err) || !errors.As(err, new(*net.OpError)) {
					t.Errorf("%d bytes and %v", n, err)
				}
			}
			_ = socket.SetDeadline(time.Time{})
			if detach(socket); readNow(socket, b) != 1 {
				t.Error("nothing is read without a deadline")
			}
		})
	}
}

// TestAWriteThatWaitsIsNotDetached, and Close ends it.
func TestAWriteThatWaitsIsNotDetached(t *testing.T) {
	_, socket := detachedPair(t)
	ended := make(chan error, 1)
	go func() {
		_, err := socket.Write(make([]byte, 256<<20)) // more than a kernel takes
		ended <- err
	}()
	waitFor(t, "a write that waits", func() bool { return !isDetached(socket) })
	if detach(socket); isDetached(socket) {
		t.Error("detached under a write")
	}
	socket.Close()
	if err := <-ended; !errors.Is(err, net.ErrClosed) {
		t.Errorf("after Close: %v", err)
	}
}

// TestDetachingLosesNothing in either direction, nor the end of either.
func TestDetachingLosesNothing(t *testing.T) {
	client, socket := detachedPair(t)
	_ = socket.SetDeadline(time.Now().Add(time.Minute))
	sent := make([]byte, 16<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(sent)
	var running sync.WaitGroup
	defer running.Wait()
	for _, c := range []net.Conn{client, socket} {
		running.Go(func() {
			for at, size := 0, 1; at < len(sent); at, size = at+size, size*3%(1<<20) {
				piece := sent[at:min(at+size, len(sent))]
				if n, err := c.Write(piece); n != len(piece) || err != nil {
					t.Errorf("%d of %d bytes written: %v", n, len(piece), err)
					return
				}
				detach(socket)
			}
			_ = c.(interface{ CloseWrite() error }).CloseWrite() // the other end tells
		})
	}
	running.Go(func() {
		if got, err := io.ReadAll(client); err != nil || !bytes.Equal(got, sent) {
			t.Errorf("the client has %d bytes: %v", len(got), err)
		}
	})
	var got []byte
	var err error
	for b := make([]byte, 10_000); err == nil; {
		detach(socket)
		n := readNow(socket, b)
		if n == 0 {
			n, err = socket.Read(b)
		}
		got = append(got, b[:n]...)
	}
	if err != io.EOF || !bytes.Equal(got, sent) {
		t.Errorf("the socket has %d bytes: %v", len(got), err)
	}
}
