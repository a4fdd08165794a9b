package cluster

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/bulk"
	"github.com/triagemq/triagemq/transport/mux"
)

// Stream forwards this node's proposals to the leader of one term. A proposal is data for the log,
// normally a batch of client commands such as publishes. A follower sends its proposals over the
// network, and the leader puts its own directly into its queue. inboundStream is the other end. A
// Group has at most one open Stream.
//
// A Stream closes permanently when the term or the leader changes, when the connection fails or
// times out, or when the leader closes it. Proposals that are not in the log by then are lost, so
// the caller resends everything that it has not applied on the next Stream.
type Stream struct {
	g      *Group
	leader string
	term   uint64
	done   chan struct{} // closed when the stream closes

	local *inboundStream // set if this node is the leader
	conn  net.Conn       // set if another node is the leader
	pacer *connPacer     // paces conn; nil if the leader does not send frameArrived

	share atomic.Uint32 // the last one that a remote leader announced, or 0

	room chan struct{} // wakes Send; capacity 1
	wake chan struct{} // wakes writeLoop; capacity 1

	mu       sync.Mutex // guards the fields below
	closed   bool
	cause    string
	writeBuf []byte // encoded frames that are waiting for writeLoop
	sent     uint64 // total bytes of proposals that Send has accepted
	enqueued uint64 // total bytes of proposals that the leader has enqueued
}

const (
	// Send blocks while the write buffer holds maxWriteBufBytes or more.
	maxWriteBufBytes = 256 << 10
	// streamWindowBytes limits the proposals that have been sent but not yet enqueued by the
	// leader. Send blocks above the limit, but a single proposal may exceed it.
	streamWindowBytes   = 2 << 20
	maxRetainedBufBytes = 1 << 20 // a larger write buffer is not reused
	openStreamTimeout   = leaderReadyTimeout + time.Second
)

// OpenStream opens a Stream that forwards proposals to the current leader, and closes the previous
// Stream. It returns ErrNoLeader if there is no leader, or the error from dialing it.
func (g *Group) OpenStream(ctx context.Context) (replicated.Stream, error) {
	s, err := g.openStream(ctx)
	if err != nil {
		return nil, err // avoid returning a typed nil
	}
	return s, nil
}

func (g *Group) openStream(ctx context.Context) (*Stream, error) {
	g.openStreamMu.Lock()
	defer g.openStreamMu.Unlock()
	g.mu.Lock()
	l, old := g.leadership, g.stream
	g.stream = nil
	g.mu.Unlock()
	if old != nil {
		old.closeWithCause("replaced by a newer stream")
	}
	if l.Node == "" {
		return nil, ErrNoLeader
	}
	s := &Stream{
		g: g, leader: l.Node, term: l.Term,
		done: make(chan struct{}), room: make(chan struct{}, 1), wake: make(chan struct{}, 1),
	}
	open := s.openRemote
	if l.Node == g.self {
		open = s.openLocal
	}
	if err := open(ctx); err != nil {
		return nil, err
	}
	return s, g.registerStream(s)
}

// registerStream makes s the Group's open stream, unless the leader has changed while s was being
// opened.
func (g *Group) registerStream(s *Stream) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closing || g.leadership.Term != s.term || g.leadership.Node != s.leader {
		s.closeWithCause("the leader changed")
		return ErrStreamOver
	}
	g.stream = s
	return nil
}

// openLocal connects the stream directly to this node's own leaderState.
func (s *Stream) openLocal(context.Context) error {
	ls := s.g.readyLeader()
	if ls == nil || ls.term != s.term {
		return ErrNoLeader
	}
	in, err := ls.attachStream(s.g.self)
	if err != nil {
		return ErrNoLeader
	}
	s.local = in
	err = s.g.spawn(func() {
		select {
		case <-in.done:
			s.closeWithCause(in.closeCause())
		case <-s.done:
			in.close("closed by the sending node")
		}
	})
	if err != nil {
		in.close("shutting down")
	}
	return err
}

// openRemote dials the leader and starts the stream's two goroutines.
func (s *Stream) openRemote(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, openStreamTimeout)
	defer cancel()
	ctx, stop := s.g.withLeaderContext(ctx, s.leader)
	defer stop()
	c, err := s.g.dial(ctx, s.leader, mux.ProtocolForward)
	if err != nil {
		return errors.Join(context.Cause(ctx), err)
	}
	frames := newFrameReader(c)
	stopInterrupt := context.AfterFunc(ctx, func() { c.Close() })
	err = s.handshake(c, frames)
	if !stopInterrupt() {
		err = errors.Join(context.Cause(ctx), err)
	}
	if err != nil {
		c.Close()
		return err
	}
	s.conn = c
	err = s.g.spawn(func() {
		s.g.wg.Go(s.writeLoop)
		s.readLoop(frames)
	})
	if err != nil {
		c.Close()
	}
	return err
}

func (s *Stream) handshake(c net.Conn, frames *frameReader) error {
	_, boot := s.g.dir.Identity()
	hello := forwardHello{boot: boot, term: s.term}.encode()
	if err := writeWithTimeout(c, writeTimeout, hello); err != nil {
		return err
	}
	kind, payload, err := frames.next(nil)
	switch {
	case err != nil:
		return err
	case kind == frameClose:
		return fmt.Errorf("%w: %s replied: %s", ErrNoLeader, s.leader, payload)
	case kind != frameWelcome:
		return errMalformedFrame
	case len(payload) > 0:
		s.pacer = newConnPacer(len(hello))
		s.pacer.distant = s.g.isInOtherSite(raft.ServerID(s.leader))
	}
	return c.SetWriteDeadline(time.Time{})
}

// Send forwards a proposal to the leader. On a follower, it buffers the proposal for writeLoop, and
// on the leader it enqueues it directly. It blocks while the leader is not accepting more data.
//
// The caller must not modify data afterward. ErrStreamOver means that the stream has closed, and
// the proposal may or may not reach the log. Only one goroutine may call Send.
func (s *Stream) Send(data []byte) error {
	if len(data) > ItemMax {
		return fmt.Errorf("a proposal of %d bytes exceeds the limit of %d", len(data), ItemMax)
	}
	if s.local != nil {
		if err := s.local.enqueue(proposal{data: data}); err != nil {
			s.closeWithCause(s.local.closeCause())
			return ErrStreamOver
		}
		return nil
	}
	for {
		sent, closed := s.tryBuffer(data)
		if closed {
			return ErrStreamOver
		}
		if sent {
			signal(s.wake)
			return nil
		}
		select {
		case <-s.room:
		case <-s.done:
		}
	}
}

// signal wakes the goroutine that receives from c, without blocking.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// tryBuffer adds a proposal to the write buffer if the buffer and the window have room for it.
func (s *Stream) tryBuffer(data []byte) (sent, closed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return false, true
	}
	inFlight, size := s.sent-s.enqueued, uint64(len(data))
	if len(s.writeBuf) >= maxWriteBufBytes || inFlight > 0 && inFlight+size > streamWindowBytes {
		return false, false
	}
	s.writeBuf = s.appendProposal(s.writeBuf, data)
	s.sent += size
	return true, false
}

// appendProposal appends the frame for a proposal to b. A large command that SendAhead has already
// transferred is replaced by a reference. If the leader no longer has the command, it closes the
// stream, and a later stream sends the proposal in full.
func (s *Stream) appendProposal(b, data []byte) []byte {
	if len(data) >= bulk.MinAheadBytes {
		if ref := s.g.aheadCache.Claim(data, s.term); ref.Size > 0 {
			return appendProposalRef(b, ref, data)
		}
	}
	return appendFrame(b, frameProposal, data)
}

// writeLoop writes buffered proposals and heartbeats to the leader. It writes the whole buffer each
// time, so a single proposal leaves immediately, and under load each write carries everything that
// arrived during the previous one.
//
// Writes have no deadline, because the leader stops reading when its queue is full. readLoop
// detects a dead leader.
func (s *Stream) writeLoop() {
	defer s.conn.Close()
	tick := time.NewTicker(streamHeartbeatInterval)
	defer tick.Stop()
	var spare []byte
	for {
		var heartbeat []byte
		select {
		case <-s.wake:
		case <-tick.C:
			heartbeat = s.g.heartbeatPayload()
		case <-s.done:
			// This is best effort, and succeeds only if no earlier data is stuck.
			_ = writeWithTimeout(s.conn, closeFrameTimeout, appendFrame(nil, frameClose, []byte(s.closeCause())))
			return
		}
		s.mu.Lock()
		out := s.writeBuf
		s.writeBuf = spare[:0]
		s.mu.Unlock()
		signal(s.room)
		if heartbeat != nil {
			out = appendFrame(out, frameHeartbeat, heartbeat)
		}
		if len(out) > 0 {
			if err := s.pacer.write(s.conn, out, s.done); err != nil {
				s.closeWithCause(err.Error())
				return
			}
		}
		if spare = out; cap(spare) > maxRetainedBufBytes {
			spare = nil
		}
	}
}

// readLoop handles the frames from the leader until the stream closes.
func (s *Stream) readLoop(frames *frameReader) {
	defer s.conn.Close() // unblocks writeLoop
	for {
		kind, payload, err := frames.next(nil)
		if err == nil {
			err = s.handleFrame(kind, payload)
		}
		if err != nil {
			s.closeWithCause(err.Error())
			return
		}
	}
}

func (s *Stream) handleFrame(kind byte, payload []byte) error {
	switch kind {
	case frameArrived:
		total, err := decodeCount(payload)
		if err != nil || s.pacer == nil {
			return errMalformedFrame
		}
		s.pacer.markArrived(total)
		return nil
	case frameEnqueued:
		total, err := decodeCount(payload)
		if err != nil {
			return err
		}
		if len(payload) >= 8+4 {
			s.share.Store(binary.BigEndian.Uint32(payload[8:]))
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		if total < s.enqueued || total > s.sent {
			return fmt.Errorf("%w: the leader accepted %d bytes, but only %d were sent", errMalformedFrame, total, s.sent)
		}
		s.enqueued = total
		signal(s.room)
		return nil
	case frameHeartbeat:
		s.g.machine.Heard(s.leader, payload)
		return nil
	case frameClose:
		return fmt.Errorf("closed by the leader: %s", payload)
	}
	return errMalformedFrame
}

// Share implements replicated.Stream. An older leader announces no share, so it stays at
// shareInitial.
func (s *Stream) Share() int {
	share := &s.share
	if s.local != nil {
		share = &s.local.leader.share
	}
	return int(min(cmp.Or(share.Load(), shareInitial), shareMax))
}

// Done returns a channel that is closed when the stream closes.
func (s *Stream) Done() <-chan struct{} { return s.done }

// Close closes the stream.
func (s *Stream) Close() { s.closeWithCause("closed by this node") }

// closeWithCause closes the stream. Only the first cause is kept. It takes no lock other than s.mu
// and does not block.
func (s *Stream) closeWithCause(cause string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return
	}
	s.closed, s.cause = true, cause
	close(s.done)
	if s.conn != nil {
		// The deadline unblocks writeLoop if the leader is not reading.
		_ = s.conn.SetDeadline(time.Now().Add(closeFrameTimeout))
	}
	s.g.log.Debug("closed the stream to the leader", "leader", s.leader, "term", s.term, "cause", cause)
}

func (s *Stream) closeCause() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cause
}
