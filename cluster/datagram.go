package cluster

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/triagemq/triagemq/fsm/piecewise"
	"github.com/triagemq/triagemq/transport/mux"
)

// Datagrams are messages between nodes that bypass the log, for data that may be lost and is not
// worth an entry. The first datagram to a server opens a connection, which is closed again when it
// has been idle for a while. Each datagram is a big-endian uint32 length followed by its bytes.
//
// Datagrams from one sender arrive in order and at most once. They are lost if the receiver is down
// or stops reading.
const (
	// DatagramMax is the maximum size of a datagram in bytes. Like ItemMax, the limit for a
	// proposal, it allows for the largest message with its properties.
	DatagramMax = ItemMax

	// maxSendQueueBytes limits the data that is queued for one server. Post blocks above the limit,
	// but a single datagram may exceed it.
	maxSendQueueBytes   = 4 << 20
	postTimeout         = 3 * time.Second
	datagramIdleTimeout = 2 * time.Minute
	datagramChunkBytes  = 256 << 10 // bytes written under one deadline
)

// ErrNotTaken means that a server is not accepting datagrams, because it is unreachable or its send
// queue is not draining.
var ErrNotTaken = errors.New("the other node does not accept datagrams")

// sendQueues holds a sendQueue for each server that this node has posted to. Only known servers get
// a queue, which bounds their number.
type sendQueues struct {
	mu       sync.Mutex
	byServer map[string]*sendQueue
}

// sendQueue holds the datagrams for one server. Its goroutine runs while it has a connection or is
// dialing one.
type sendQueue struct {
	g      *Group
	server string
	wake   chan struct{} // wakes the goroutine; capacity 1

	mu      sync.Mutex // guards the fields below
	pending [][]byte
	bytes   int // size of pending and of the datagram being written
	running bool
	room    chan struct{} // closed and replaced when bytes decreases
}

// Post sends a datagram to another member in the background, where Machine.Posted receives it. A
// nil error does not guarantee that the datagram arrives. The caller must not modify the datagram
// afterward. Post is safe for concurrent use.
//
// Post blocks while the server's send queue is full, and returns ErrNotTaken after postTimeout. It
// can also return replicated.ErrNoSuchServer, ErrClosed or the context's error.
func (g *Group) Post(ctx context.Context, server string, datagram []byte) error {
	if len(datagram) > DatagramMax {
		return fmt.Errorf("a datagram of %d bytes exceeds the limit of %d", len(datagram), DatagramMax)
	}
	if server == g.self {
		g.machine.Posted(g.self, datagram)
		return nil
	}
	queue, err := g.sendQueueFor(server)
	if err != nil {
		return err
	}
	timeout := time.NewTimer(postTimeout)
	defer timeout.Stop()
	for {
		room, err := queue.tryEnqueue(datagram)
		if room == nil || err != nil {
			return err
		}
		select {
		case <-room:
		case <-timeout.C:
			return ErrNotTaken
		case <-ctx.Done():
			return ctx.Err()
		case <-g.ctx.Done():
			return ErrClosed
		}
	}
}

// sendQueueFor returns the queue for a server, and creates it if necessary. It rejects unknown
// servers, because the server ID can come from a client.
func (g *Group) sendQueueFor(server string) (*sendQueue, error) {
	g.datagrams.mu.Lock()
	defer g.datagrams.mu.Unlock()
	if queue := g.datagrams.byServer[server]; queue != nil {
		return queue, nil
	}
	if _, err := g.peerAddress(server); err != nil {
		return nil, err
	}
	queue := &sendQueue{g: g, server: server, wake: make(chan struct{}, 1), room: make(chan struct{})}
	g.datagrams.byServer[server] = queue
	return queue, nil
}

// tryEnqueue queues the datagram and returns a nil channel. If the queue is full, it instead
// returns a channel that is closed when there may be room.
func (q *sendQueue) tryEnqueue(datagram []byte) (room <-chan struct{}, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.bytes > 0 && q.bytes+len(datagram) > maxSendQueueBytes {
		return q.room, nil
	}
	if !q.running {
		if err := q.g.spawn(q.run); err != nil {
			return nil, err
		}
		q.running = true
	}
	q.pending = append(q.pending, datagram)
	q.bytes += len(datagram)
	signal(q.wake)
	return nil, nil
}

// run connects to the server and writes datagrams until an error occurs or the queue has been idle
// for datagramIdleTimeout.
func (q *sendQueue) run() {
	for {
		c, err := q.g.dial(q.g.ctx, q.server, mux.ProtocolPost)
		if err != nil {
			q.dropPending(err)
			return
		}
		done, err := q.writeLoop(c)
		c.Close()
		if err != nil {
			q.dropPending(err)
		}
		if done || err != nil {
			return
		}
	}
}

// writeLoop writes queued datagrams to c. If the peer closed c while the queue was idle, it returns
// false and no error, so that the caller redials. Otherwise, the first datagram after the peer's
// restart would be lost.
func (q *sendQueue) writeLoop(c *mux.Conn) (done bool, err error) {
	idle := time.NewTimer(datagramIdleTimeout)
	defer idle.Stop()
	for {
		for datagram := q.dequeue(); datagram != nil; datagram = q.dequeue() {
			err := writeDatagram(c, datagram)
			q.release(len(datagram))
			if err != nil {
				return true, err
			}
			idle.Reset(datagramIdleTimeout)
		}
		select {
		case <-q.wake:
			if !c.Quiet() {
				return false, nil
			}
		case <-idle.C:
			if q.stopIfIdle() {
				return true, nil
			}
			idle.Reset(datagramIdleTimeout)
		case <-q.g.ctx.Done():
			return true, ErrClosed
		}
	}
}

// dequeue removes and returns the oldest datagram, or nil if the queue is empty.
func (q *sendQueue) dequeue() []byte {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.pending) == 0 {
		return nil
	}
	datagram := q.pending[0]
	q.pending[0] = nil
	if q.pending = q.pending[1:]; len(q.pending) == 0 {
		q.pending = nil
	}
	return datagram
}

// release frees the queue space of a datagram that has been written.
func (q *sendQueue) release(size int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.bytes -= size
	q.signalRoomLocked()
}

func (q *sendQueue) signalRoomLocked() {
	close(q.room)
	q.room = make(chan struct{})
}

// stopIfIdle marks the goroutine as stopped and returns true, unless a datagram has just been
// queued.
func (q *sendQueue) stopIfIdle() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.running = len(q.pending) > 0
	return !q.running
}

// dropPending discards the queued datagrams because the server is unreachable. The next datagram
// starts a new connection attempt.
func (q *sendQueue) dropPending(err error) {
	q.reset()
	q.g.log.Debug("dropped datagrams for another node", "server", q.server, "error", err)
	q.g.machine.PostsLost(q.server)
}

func (q *sendQueue) reset() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.pending, q.bytes, q.running = nil, 0, false
	q.signalRoomLocked()
}

// writeDatagram writes a large datagram in chunks. Each chunk has its own deadline, because the
// total time depends on the network.
func writeDatagram(c net.Conn, datagram []byte) error {
	header := binary.BigEndian.AppendUint32(make([]byte, 0, 4), uint32(len(datagram)))
	if len(datagram) <= datagramChunkBytes { // one write, because a separate 4-byte packet is slow
		return writeWithTimeout(c, writeTimeout, piecewise.Append(header, datagram))
	}
	if err := writeWithTimeout(c, writeTimeout, header); err != nil {
		return err
	}
	for len(datagram) > 0 {
		chunk := datagram[:min(len(datagram), datagramChunkBytes)]
		datagram = datagram[len(chunk):]
		if err := writeWithTimeout(c, writeTimeout, chunk); err != nil {
			return err
		}
	}
	return nil
}

// acceptDatagrams receives datagrams from other nodes until the listener is closed.
func (g *Group) acceptDatagrams(l *mux.Listener) {
	for {
		c, err := l.AcceptConn()
		if err != nil {
			return
		}
		g.wg.Go(func() {
			defer c.Close()
			r := bufio.NewReaderSize(c, 64<<10)
			for g.ctx.Err() == nil {
				if err := g.readDatagram(c, r); err != nil {
					return // the sender disconnected or sent a malformed datagram
				}
			}
		})
	}
}

func (g *Group) readDatagram(c *mux.Conn, r io.Reader) error {
	if err := c.SetReadDeadline(time.Now().Add(2 * datagramIdleTimeout)); err != nil {
		return err
	}
	var header [4]byte
	if _, err := io.ReadFull(r, header[:]); err != nil {
		return err
	}
	size := binary.BigEndian.Uint32(header[:])
	if size > DatagramMax {
		return errMalformedFrame
	}
	pooled, datagram := g.getBuffer(int(size))
	if _, err := io.ReadFull(r, datagram); err != nil {
		return err
	}
	g.machine.Posted(c.Peer.Server, datagram)
	if pooled != nil {
		g.buffers.Put(pooled)
	}
	return nil
}
