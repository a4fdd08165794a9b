package cluster

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/transport/mux"
)

// inboundStream is the leader's end of a Stream. It receives the proposals that one node, the
// origin, forwards, and puts them into the leader's queue. A proposal is data for the log, normally
// a batch of client commands. Each origin has at most one inboundStream, and a newer one replaces
// the older.
type inboundStream struct {
	origin string
	leader *leaderState
	done   chan struct{} // closed when the stream closes

	closed bool   // guarded by leader.mu
	cause  string // guarded by leader.mu

	enqueued atomic.Uint64 // total bytes of enqueued proposals
	// arrived counts the bytes read from the connection. It is nil if the origin does not want
	// frameArrived.
	arrived *atomic.Uint64
	// progress is signaled when enqueued or arrived has advanced enough to be reported. Its
	// capacity is 1.
	progress chan struct{}
}

const (
	// leaderReadyTimeout is how long a new stream waits for a leader that has been elected but has
	// not applied its barrier yet.
	leaderReadyTimeout = 2 * time.Second
	writeTimeout       = 3 * time.Second // for one write to another node
	closeFrameTimeout  = 500 * time.Millisecond
)

// attachStream registers a new inbound stream for origin and closes its previous one.
func (ls *leaderState) attachStream(origin string) (*inboundStream, error) {
	in := &inboundStream{origin: origin, leader: ls, done: make(chan struct{}), progress: make(chan struct{}, 1)}
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if !ls.ready {
		return nil, ErrNotLeader
	}
	if ls.removing[origin] {
		return nil, fmt.Errorf("%w: %s", replicated.ErrNoSuchServer, origin)
	}
	if old := ls.streams[origin]; old != nil {
		old.closeLocked("replaced by a newer stream from the same node")
	}
	ls.streams[origin] = in
	return in, nil
}

// close closes the stream, so that it enqueues no more proposals. Only the first cause is kept.
func (in *inboundStream) close(cause string) {
	in.leader.mu.Lock()
	defer in.leader.mu.Unlock()
	in.closeLocked(cause)
}

func (in *inboundStream) closeLocked(cause string) {
	if in.closed {
		return
	}
	in.closed, in.cause = true, cause
	close(in.done)
	if in.leader.streams[in.origin] == in {
		delete(in.leader.streams, in.origin)
	}
}

func (in *inboundStream) closeCause() string {
	in.leader.mu.Lock()
	defer in.leader.mu.Unlock()
	return in.cause
}

// enqueue validates a proposal and adds it to the leader's queue. It blocks while the queue is
// full. An invalid proposal closes the stream, because it must not reach the log and shows that the
// origin is faulty.
func (in *inboundStream) enqueue(p proposal) error {
	g := in.leader.g
	if err := g.machine.CheckItem(p.data); err != nil {
		g.log.Error("closing the stream of a node that sent an invalid proposal", "origin", in.origin, "bytes", len(p.data), "error", err)
		in.close("invalid proposal: " + err.Error())
		return ErrStreamOver
	}
	p.origin = in.origin
	return in.leader.enqueue(in.done, in, p)
}

// acceptStreams serves the streams on which followers forward their proposals, until the listener
// is closed.
func (g *Group) acceptStreams(l *mux.Listener) {
	for {
		c, err := l.AcceptConn()
		if err != nil {
			return
		}
		g.wg.Go(func() {
			defer c.Close()
			if err := g.serveStream(c); err != nil {
				g.log.Debug("a stream from another node closed", "origin", c.Peer.Server, "cause", err)
			}
		})
	}
}

// serveStream performs the handshake with a follower and then receives its proposals until the
// stream closes.
func (g *Group) serveStream(c *mux.Conn) error {
	frames := newFrameReader(c)
	kind, payload, err := frames.next(nil)
	if err != nil {
		return err
	}
	hello, err := decodeForwardHello(kind, payload)
	if err != nil {
		return err
	}
	in, err := g.acceptHello(c.Peer.Server, hello)
	if err != nil {
		return errors.Join(err, writeWithTimeout(c, closeFrameTimeout, appendFrame(nil, frameClose, []byte(err.Error()))))
	}
	if err := writeWithTimeout(c, writeTimeout, appendFrame(nil, frameWelcome, []byte{1})); err != nil {
		in.close(err.Error())
		return err
	}
	if hello.wantsArrived {
		in.arrived, frames.source.onProgress = &frames.source.arrived, in.signalProgress
	}
	writerDone := make(chan struct{})
	go func() {
		defer close(writerDone)
		in.writeLoop(c)
		c.Close() // unblocks readLoop if it is waiting for a frame
	}()
	err = in.readLoop(frames)
	in.close(err.Error())
	<-writerDone
	select {
	case <-in.leader.done:
	default:
		g.machine.Lost(in.origin)
	}
	return errors.New(in.closeCause())
}

// acceptHello opens an inbound stream if this node leads the term that the origin asked for. It
// waits briefly if the node may be about to become ready.
func (g *Group) acceptHello(origin string, h forwardHello) (*inboundStream, error) {
	timeout := time.NewTimer(leaderReadyTimeout)
	defer timeout.Stop()
	for {
		l, changed := g.Leadership()
		if ls := g.readyLeader(); ls != nil && ls.term == h.term {
			if !ls.isMember(origin) {
				return nil, fmt.Errorf("%w: %s", replicated.ErrNoSuchServer, origin)
			}
			return ls.attachStream(origin)
		}
		if l.Term > h.term {
			return nil, fmt.Errorf("%w: term %d has ended, the current term is %d", ErrNotLeader, h.term, l.Term)
		}
		select {
		case <-changed:
		case <-timeout.C:
			return nil, fmt.Errorf("%w in term %d", ErrNotLeader, h.term)
		case <-g.ctx.Done():
			return nil, ErrClosed
		}
	}
}

// readLoop reads forwarded proposals and enqueues them until the stream closes. It stops reading
// while the queue is full, which applies backpressure to the origin.
func (in *inboundStream) readLoop(frames *frameReader) error {
	g := in.leader.g
	var reported uint64
	var buffer *[]byte
	allocate := func(size int) (b []byte) {
		buffer, b = g.getBuffer(size)
		return b
	}
	for {
		kind, payload, err := frames.next(allocate)
		if err != nil {
			return err
		}
		in.leader.recordContact(in.origin)
		if kind == frameProposalRef {
			ref, rest, err := decodeProposalRef(payload)
			if err != nil {
				return err
			}
			kind, buffer, payload = frameProposal, nil, g.aheadCache.Join(ref, rest)
			if payload == nil {
				return errors.New("the data that the node sent in advance is no longer available")
			}
		}
		switch kind {
		case frameProposal:
			if err := in.enqueue(proposal{data: payload, buffer: buffer}); err != nil {
				return err
			}
			if total := in.enqueued.Add(uint64(len(payload))); total-reported >= streamWindowBytes/4 {
				reported = total
				in.signalProgress()
			}
		case frameHeartbeat:
			g.machine.Heard(in.origin, payload)
		case frameClose:
			return fmt.Errorf("closed by the sending node: %s", payload)
		default:
			return fmt.Errorf("%w: kind %d", errMalformedFrame, kind)
		}
	}
}

func (in *inboundStream) signalProgress() {
	select {
	case in.progress <- struct{}{}:
	default:
	}
}

// writeLoop reports progress to the origin and sends it heartbeats. The heartbeats continue while
// readLoop waits for room in the queue.
func (in *inboundStream) writeLoop(c net.Conn) {
	tick := time.NewTicker(streamHeartbeatInterval)
	defer tick.Stop()
	var out []byte
	for {
		select {
		case <-in.progress:
			out = out[:0]
		case <-tick.C:
			out = appendFrame(out[:0], frameHeartbeat, in.leader.g.heartbeatPayload())
		case <-in.done:
			// This is best effort. The origin also notices when the connection closes.
			_ = writeWithTimeout(c, closeFrameTimeout, appendFrame(out[:0], frameClose, []byte(in.closeCause())))
			return
		}
		if in.arrived != nil {
			out = binary.BigEndian.AppendUint64(appendFrameHeader(out, frameArrived, 8), in.arrived.Load())
		}
		out = binary.BigEndian.AppendUint64(appendFrameHeader(out, frameEnqueued, 8+4), in.enqueued.Load())
		out = binary.BigEndian.AppendUint32(out, in.leader.share.Load())
		if err := writeWithTimeout(c, writeTimeout, out); err != nil {
			in.close(err.Error())
			return
		}
	}
}

func writeWithTimeout(c net.Conn, timeout time.Duration, b []byte) error {
	if err := c.SetWriteDeadline(time.Now().Add(timeout)); err != nil {
		return err
	}
	_, err := c.Write(b)
	return err
}

// heartbeatPayload returns the Machine's heartbeat payload, truncated to maxHeartbeatBytes.
func (g *Group) heartbeatPayload() []byte {
	b := g.machine.Beacon()
	return b[:min(len(b), maxHeartbeatBytes)]
}

// getBuffer returns a buffer of the given size. The first result is the pointer to return to
// g.buffers, or nil if the buffer is too large to be pooled.
func (g *Group) getBuffer(size int) (*[]byte, []byte) {
	if size > maxPooledBytes {
		return nil, make([]byte, size)
	}
	p, _ := g.buffers.Get().(*[]byte)
	if p == nil || cap(*p) < size {
		b := make([]byte, max(size, 4<<10))
		p = &b
	}
	return p, (*p)[:size]
}

const maxPooledBytes = 512 << 10
