package amqp

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"
)

// TestGatheringHoldsNothingBack: the last byte of a burst is read, one that comes later wakes the reader again, and deadlines and the end are told.
func TestGatheringHoldsNothingBack(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	socket, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	var g gatherer
	write := func() { _, _ = client.Write([]byte{1}) } // the read tells
	read := func(within time.Duration, want error) {
		t.Helper()
		_ = socket.SetReadDeadline(time.Now().Add(within))
		if n, err := g.read(socket, make([]byte, 100)); !errors.Is(err, want) || (n == 1) != (want == nil) {
			t.Fatalf("%d bytes and %v, want %v", n, err, want)
		}
	}
	burst := func() {
		g = gatherer{since: time.Now().Add(time.Hour)} // however slow this machine is
		for range gatherReads {
			write()
			read(10*time.Second, nil)
		}
		if !g.gathering {
			t.Fatal("a burst is not gathered")
		}
	}
	burst()
	write()
	read(10*time.Second, nil)
	time.AfterFunc(50*time.Millisecond, write)
	read(10*time.Second, nil)
	burst()
	read(-time.Second, os.ErrDeadlineExceeded)
	burst()
	client.Close()
	read(10*time.Second, io.EOF)
}
