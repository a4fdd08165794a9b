package link

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"time"

	"github.com/triagemq/triagemq/transport/wire"
)

// Conn is an open connection. It is safe for concurrent use.
type Conn struct {
	Server Server // from the handshake

	socket     net.Conn
	in         *wire.Reader // belongs to the reader goroutine
	frameMax   uint32
	channelMax uint16
	heartbeat  time.Duration // 0 disables heartbeats

	wake   chan struct{} // wakes the writer goroutine; capacity 1
	failed chan struct{} // closed when cause is set
	done   chan struct{} // closed when both goroutines have exited

	mu             sync.Mutex // guards the fields below
	out            []byte     // frames to write
	channels       map[uint16]*Channel
	lastChannel    uint16  // the most recently allocated channel number
	calls          []*call // pending calls on channel 0
	cause          error
	blocked        string        // why the broker blocks publishers; empty if it does not
	blockedChanged chan struct{} // closed and replaced when blocked changes
}

const (
	closeTimeout         = 2 * time.Second // limits the wait for close-ok
	reusedBufferBytesMax = 1 << 20         // a larger output buffer is not reused
)

func (c *Conn) start() {
	var both sync.WaitGroup
	both.Go(c.readLoop)
	both.Go(c.writeLoop)
	go func() {
		both.Wait()
		c.in.Close()
		close(c.done)
	}()
}

// Done returns a channel that is closed when the connection has ended and all its events have been
// reported.
func (c *Conn) Done() <-chan struct{} { return c.done }

// Err returns nil while the connection is open. Afterward it returns the cause, which is an *Error,
// a network error or ErrClosed.
func (c *Conn) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.cause
}

// Blocked returns the reason that the broker is blocking publishers, or "" if it is not. The
// returned channel is closed at the next change.
func (c *Conn) Blocked() (reason string, changed <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.blocked, c.blockedChanged
}

// Close sends connection.close and waits for the reply until ctx ends, but for at most two seconds.
// It closes the socket in any case.
func (c *Conn) Close(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, closeTimeout)
	defer cancel()
	err := c.call(ctx, nil, nil, &wire.ConnectionClose{ReplyCode: 200, ReplyText: "bye"}, &wire.ConnectionCloseOk{})
	c.fail(ErrClosed)
	<-c.done
	if errors.Is(err, ErrClosed) {
		return nil
	}
	return err
}

// Abort closes the socket without waiting for the broker. Err then returns cause.
func (c *Conn) Abort(cause error) {
	c.fail(cause)
	<-c.done
}

// UpdateSecret sends the broker a new password or token, to replace one that is about to expire.
func (c *Conn) UpdateSecret(ctx context.Context, secret string) error {
	return c.call(ctx, nil, nil, &wire.ConnectionUpdateSecret{NewSecret: []byte(secret), Reason: "refresh"}, &wire.ConnectionUpdateSecretOk{})
}

// fail ends the connection. Only the first cause is kept.
func (c *Conn) fail(cause error) {
	c.setCause(cause)
	_ = c.socket.Close() // unblocks both goroutines
}

func (c *Conn) setCause(cause error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cause == nil {
		c.cause = cause
		close(c.failed)
	}
}

// readLoop is the reader goroutine. It handles frames until the connection ends, and then ends all
// calls and channels.
func (c *Conn) readLoop() {
	c.fail(c.readFrames())
	c.mu.Lock()
	cause, channels, calls := c.cause, c.channels, c.calls
	c.channels, c.calls = map[uint16]*Channel{}, nil
	c.mu.Unlock()
	failCalls(calls, cause)
	for _, ch := range channels {
		ch.end(cause)
	}
}

func (c *Conn) readFrames() error {
	for {
		f, ok, err := c.in.Next()
		switch {
		case err != nil:
			return err
		case ok:
			err = c.handleFrame(f)
		default:
			err = c.fill()
		}
		if err != nil {
			return err
		}
	}
}

// fill reads more input. The broker sends heartbeats when it is idle, so two intervals of silence
// mean that it is down or unreachable.
func (c *Conn) fill() error {
	if c.heartbeat > 0 {
		if err := c.socket.SetReadDeadline(time.Now().Add(2 * c.heartbeat)); err != nil {
			return err
		}
	}
	err := c.in.Fill(c.socket)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return fmt.Errorf("missed heartbeats: the broker has been silent for %v: %w", 2*c.heartbeat, err)
	}
	return err
}

func (c *Conn) handleFrame(f wire.Frame) error {
	if f.Type == wire.FrameHeartbeat {
		return nil
	}
	if f.Channel == 0 {
		return c.handleConnectionFrame(f)
	}
	c.mu.Lock()
	ch := c.channels[f.Channel]
	c.mu.Unlock()
	if ch != nil {
		return ch.handleFrame(f)
	}
	if id, _, err := wire.SplitMethod(f.Payload); err == nil && f.Type == wire.FrameMethod && id == wire.IDChannelCloseOk {
		return nil // some brokers reply after a simultaneous close, and some do not
	}
	return fmt.Errorf("%w: frame on channel %d, which is not open", wire.ErrFrame, f.Channel)
}

// handleConnectionFrame handles a frame on channel 0.
func (c *Conn) handleConnectionFrame(f wire.Frame) error {
	if f.Type != wire.FrameMethod {
		return fmt.Errorf("%w: unexpected frame of type %d on channel 0", wire.ErrFrame, f.Type)
	}
	id, arguments, err := wire.SplitMethod(f.Payload)
	if err != nil {
		return err
	}
	switch id {
	case wire.IDConnectionClose:
		cause := decodeClose(arguments, true)
		// Set the cause first. If the broker has stopped reading, the deadline below makes a
		// blocked write fail, and that error must not become the cause.
		c.setCause(cause)
		_ = c.socket.SetWriteDeadline(time.Now().Add(closeTimeout))
		// This is best effort. The contents of the output buffer are lost either way.
		_, _ = c.socket.Write(wire.AppendMethod(nil, 0, &wire.ConnectionCloseOk{}))
		return cause
	case wire.IDConnectionBlocked:
		var m wire.ConnectionBlocked
		if err := m.Decode(arguments); err != nil {
			return err
		}
		c.setBlocked(cmp.Or(m.Reason, "no reason given"))
		return nil
	case wire.IDConnectionUnblocked:
		c.setBlocked("")
		return nil
	}
	return c.completeCall(&c.calls, id, arguments)
}

func (c *Conn) setBlocked(reason string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.blocked = reason
	close(c.blockedChanged)
	c.blockedChanged = make(chan struct{})
}

// writeLoop is the writer goroutine. It writes a single frame immediately. Under load, each write
// contains everything that was queued during the previous one.
//
// Writes have no deadline, because the broker may block publishers indefinitely. The reader detects
// a dead broker instead.
func (c *Conn) writeLoop() {
	beat := time.NewTicker(max(c.heartbeat/2, 100*time.Millisecond))
	defer beat.Stop()
	if c.heartbeat == 0 {
		beat.Stop()
	}
	var spare []byte
	for {
		idle := false
		select {
		case <-c.wake:
		case <-beat.C:
			idle = true
		case <-c.failed:
			return
		}
		c.mu.Lock()
		out := c.out
		c.out = spare[:0]
		c.mu.Unlock()
		if idle && len(out) == 0 {
			out = wire.AppendHeartbeat(out)
		}
		if len(out) > 0 {
			if _, err := c.socket.Write(out); err != nil {
				c.fail(err)
				return
			}
		}
		if spare = out; cap(spare) > reusedBufferBytesMax {
			spare = nil
		}
	}
}

// ErrFrameSize means that a frame was not sent because it exceeds the negotiated frame_max, which
// would make the broker close the connection. Methods and content headers cannot be split across
// frames.
var ErrFrameSize = errors.New("larger than the broker's frame_max")

// sendLocked appends frames to the output buffer atomically and wakes the writer. The buffer is
// unbounded, so callers must limit how much they queue. The caller must hold c.mu.
func (c *Conn) sendLocked(frames func(dst []byte) []byte) error {
	start := len(c.out)
	c.out = frames(c.out)
	if err := c.checkFrames(c.out[start:]); err != nil {
		c.out = c.out[:start]
		return err
	}
	select {
	case c.wake <- struct{}{}:
	default:
	}
	return nil
}

func (c *Conn) checkFrames(b []byte) error {
	for len(b) >= wire.FrameOverhead {
		// The payload size follows the frame's type and channel.
		size := wire.FrameOverhead + int(binary.BigEndian.Uint32(b[3:]))
		if size > int(c.frameMax) {
			return fmt.Errorf("a frame of %d bytes is %w of %d; put large values in the body", size, ErrFrameSize, c.frameMax)
		}
		b = b[min(size, len(b)):]
	}
	return nil
}
