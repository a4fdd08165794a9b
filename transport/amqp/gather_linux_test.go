package amqp

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"
)

func socketPair(t *testing.T) (client, socket net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client, err = net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	socket, err = l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	socket = detachable(socket)
	t.Cleanup(func() { socket.Close() })
	return client, socket
}

// TestGatheringHoldsNothingBack: the last byte of a burst is read, one that comes later wakes the reader again, and deadlines and the end are told.
func TestGatheringHoldsNothingBack(t *testing.T) {
	client, socket := socketPair(t)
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

// TestABurstIsExpectedAfterOne, for as long as the client has not shown that it waits for its answers.
func TestABurstIsExpectedAfterOne(t *testing.T) {
	client, socket := socketPair(t)
	g := gatherer{since: time.Now().Add(time.Hour)}
	g.steady.restEnd = g.since
	message := func() {
		t.Helper()
		_, _ = client.Write([]byte{1}) // the read tells
		if n, err := g.read(socket, make([]byte, 100)); n != 1 {
			t.Fatalf("%d bytes and %v", n, err)
		}
		g.count()
	}
	silence := func() { g.gather(socket, make([]byte, 100)) }
	for range gatherReads + 2*burstLong {
		message()
	}
	silence()
	g.reads = gatherReads // no run of reads begins one from here on
	for i, want := range []string{"waited", "waited", "gathers", "gathers", "wakes", "wakes"} {
		before := g.burst
		message()
		got := "wakes"
		if g.gathering {
			got = "gathers"
		} else if g.burst < before {
			got = "waited" // and found nothing more
		}
		if silence(); got != want {
			t.Errorf("lone message %d: the reader %s, want %s", i, got, want)
		}
	}
}

// TestOneWriteIsNoBurst, however many messages it has.
func TestOneWriteIsNoBurst(t *testing.T) {
	client, socket := socketPair(t)
	g := gatherer{since: time.Now().Add(time.Hour), burst: gatherReads}
	g.steady.restEnd = g.since
	_, _ = client.Write([]byte{1}) // the read tells
	if n, err := g.read(socket, make([]byte, 100)); n != 1 || !g.gathering {
		t.Fatalf("%d bytes and %v, gathering %v", n, err, g.gathering)
	}
	for range burstLong {
		g.count()
	}
	if g.gather(socket, make([]byte, 100)); g.burst >= gatherReads {
		t.Errorf("a burst of %d is expected", g.burst)
	}
}

// TestAFloodIsDetached from its second read on, and the next one at once; that ends when the client has become quiet.
func TestAFloodIsDetached(t *testing.T) {
	client, socket := socketPair(t)
	g := gatherer{since: time.Now().Add(time.Hour)}
	g.steady.restEnd = g.since
	b := make([]byte, 2*wakeWhenFull)
	gathered := func(size int) (detached bool) {
		t.Helper()
		g.gathering = true
		_, _ = client.Write(b[:size]) // the read tells
		awaitUnread(t, socket, size)
		if n := g.gather(socket, b); n != size {
			t.Fatalf("%d of %d bytes", n, size)
		}
		return isDetached(socket)
	}
	lone := func() {
		t.Helper()
		g.gather(socket, b) // finds nothing
		_, _ = client.Write(b[:1])
		if n, err := g.read(socket, b); n != 1 || isDetached(socket) {
			t.Fatalf("%d bytes and %v, detached: %v", n, err, isDetached(socket))
		}
	}
	if gathered(wakeWhenFull-1) || gathered(1) || gathered(1) || gathered(len(b)-1) || !gathered(len(b)-1) {
		t.Fatal("not detached after the first read beyond the mark, or before")
	}
	if !gathered(len(b)) {
		t.Fatal("polled again within a flood")
	}
	if lone(); !gathered(1) {
		t.Fatal("the next flood is not expected")
	}
	if lone(); gathered(1) {
		t.Fatal("detached for a quiet client")
	}
}

// TestAFloodIsDetachedThroughSmallReads, such as those of crypto/tls.
func TestAFloodIsDetachedThroughSmallReads(t *testing.T) {
	client, socket := socketPair(t)
	g := gatherer{gathering: true}
	g.steady.restEnd = time.Now().Add(time.Hour)
	for _, size := range []int{wakeWhenFull + 1, 1} {
		_, _ = client.Write(make([]byte, size)) // the read tells
		awaitUnread(t, socket, size)
		for range size/1024 + 1 {
			g.gather(socket, make([]byte, 1024))
		}
	}
	if !isDetached(socket) {
		t.Error("polled")
	}
}

func TestAConnectionCanGather(t *testing.T) {
	s := serve(t, ForNode(newNode(t)), testConfig())
	connect(t, s)
	s.mu.Lock()
	defer s.mu.Unlock()
	can := 0
	for c := range s.connections {
		if setWaking(c.socket.(*pacedSocket).Conn, wakeAlways) {
			can++
		}
	}
	if can != 1 {
		t.Errorf("%d connections can", can)
	}
}
