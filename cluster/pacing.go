package cluster

import (
	"net"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/triagemq/triagemq/cluster/bulk"
)

// connPacer limits the bytes in flight on a connection, so that they do not fill the network queue
// in front of a slow link. Heartbeats and their responses wait in that same queue. It splits the
// data into chunks, and a bulk.Pacer decides when each chunk may be written.
//
// For example, 20 clients on each of two followers published 30 KB messages over a 10 Mbit/s link.
// Without pacing, each follower had half a second of data in flight to the leader. The leader's
// lease expired and it stepped down, and so did its successor.
type connPacer struct {
	distant bool          // the connection leads to another site
	wake    chan struct{} // signaled when bytes have arrived; capacity 1

	mu      sync.Mutex // guards the fields below
	pacer   bulk.Pacer
	written uint64 // total bytes written to the connection
	// chunkEnds holds the end offset of each chunk in flight. All of them are multiples of
	// bulk.MinChunkBytes, because the leader reports its progress at those offsets.
	chunkEnds []uint64
}

// begin starts a transfer. It is called with mu held.
func (p *connPacer) begin(now time.Time) {
	if p.distant {
		p.pacer.BeginDistant(now)
	} else {
		p.pacer.Begin(now)
	}
}

// newConnPacer returns a pacer for a connection. written is the number of bytes that have already
// been sent on it.
func newConnPacer(written int) *connPacer {
	return &connPacer{wake: make(chan struct{}, 1), written: uint64(written)}
}

// write writes all of b to c at the speed of the link. A nil pacer writes without pacing. Only one
// goroutine may call write.
func (p *connPacer) write(c net.Conn, b []byte, done <-chan struct{}) error {
	if p == nil {
		_, err := c.Write(b)
		return err
	}
	for len(b) > 0 {
		size := p.nextChunk(len(b))
		if size == 0 {
			select {
			case <-p.wake:
			case <-done:
				return net.ErrClosed
			}
			continue
		}
		if _, err := c.Write(b[:size]); err != nil {
			return err
		}
		b = b[size:]
	}
	return nil
}

// nextChunk returns how many bytes may be written now, or 0 if earlier chunks must arrive first.
// left is the number of bytes that remain to be written. Data that does not reach the next multiple
// of bulk.MinChunkBytes is not paced, because the receiver would not acknowledge it.
func (p *connPacer) nextChunk(left int) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	toBoundary := bulk.MinChunkBytes - int(p.written%bulk.MinChunkBytes)
	if left < toBoundary {
		p.written += uint64(left)
		return left
	}
	now := time.Now()
	if len(p.chunkEnds) == 0 {
		p.begin(now)
	}
	size := p.pacer.Next(left)
	if size == 0 {
		return 0
	}
	size = max(toBoundary, size-int((p.written+uint64(size))%bulk.MinChunkBytes))
	p.pacer.Sent(size, now)
	p.written += uint64(size)
	p.chunkEnds = append(p.chunkEnds, p.written)
	return size
}

// observeUnacked records that the given number of written bytes has not arrived yet. lastChecked is
// the time of the previous observation. It reports whether a chunk has arrived since then.
func (p *connPacer) observeUnacked(bytes int, lastChecked time.Time) (progressed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.markArrivedLocked(p.written-min(p.written, uint64(bytes)), lastChecked, time.Now())
}

// markAllArrived records that everything has arrived at an unknown time, so it takes no timing
// sample.
func (p *connPacer) markAllArrived() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.chunkEnds = p.chunkEnds[:0]
}

// markArrived records the receiver's report that it has read total bytes.
func (p *connPacer) markArrived(total uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	p.markArrivedLocked(total, now, now)
	signal(p.wake)
}

func (p *connPacer) markArrivedLocked(total uint64, after, by time.Time) (progressed bool) {
	for len(p.chunkEnds) > 0 && p.chunkEnds[0] <= total {
		p.pacer.Arrived(after, by)
		p.chunkEnds, progressed = p.chunkEnds[:copy(p.chunkEnds, p.chunkEnds[1:])], true
	}
	return progressed
}

const (
	unackedPollInterval = time.Millisecond
	// unackedStallTimeout ends the pacing of a write if the receiver has stopped reading. The
	// connection's deadline then applies.
	unackedStallTimeout = time.Second
)

// Write paces Raft's traffic, mainly snapshots, so that it does not fill the queue in front of a
// slow link (see connPacer). Raft's protocol has no progress reports, so Write asks the kernel how
// many bytes TCP has not acknowledged yet. If the kernel cannot report that, the write is not
// paced.
func (c *trackedConn) Write(b []byte) (written int, err error) {
	if c.pacer == nil {
		return c.Conn.Write(b)
	}
	if unacked, ok := unackedBytes(c.Conn.Conn); ok && unacked == 0 {
		c.pacer.markAllArrived()
	}
	for lastProgress := time.Now(); written < len(b); {
		size := c.pacer.nextChunk(len(b) - written)
		if size == 0 {
			lastChecked := time.Now()
			time.Sleep(unackedPollInterval)
			unacked, ok := unackedBytes(c.Conn.Conn)
			if ok && c.pacer.observeUnacked(unacked, lastChecked) {
				lastProgress = time.Now()
			}
			if ok && time.Since(lastProgress) < unackedStallTimeout {
				continue
			}
			size = len(b) - written
		}
		n, err := c.Conn.Write(b[written : written+size])
		if written += n; err != nil {
			return written, err
		}
	}
	return written, nil
}

// unackedBytes returns the number of bytes that have been written to c but not yet acknowledged by
// the peer.
func unackedBytes(c net.Conn) (bytes int, ok bool) {
	if session, ok := c.(interface{ NetConn() net.Conn }); ok {
		c = session.NetConn()
	}
	if c, ok := c.(interface{ Unacked() int }); ok { // a simulated connection; see mux.Network
		return c.Unacked(), true
	}
	t, ok := c.(*net.TCPConn)
	if !ok {
		return 0, false
	}
	raw, err := t.SyscallConn()
	if err != nil {
		return 0, false
	}
	var ioctlErr error
	err = raw.Control(func(fd uintptr) { bytes, ioctlErr = unix.IoctlGetInt(int(fd), unix.TIOCOUTQ) })
	return bytes, err == nil && ioctlErr == nil
}
