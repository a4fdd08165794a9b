package amqp

import (
	"crypto/tls"
	"errors"
	"time"

	"github.com/triagemq/triagemq/transport/wire"
)

// A connection ends in two steps. First all is said: the session ends, and connection.close, or close-ok, is the last word. Then the socket stays open, and what
// comes is read and dropped, until the client has closed it. A socket that is closed with input unread, or that gets some afterwards, resets the client's, which
// loses what it has not read yet; and a client that finds the socket closed before its own Close has come back takes that for a fault.
//
//	the client closes ──▶ close-ok ─────────────────────────────▶ dropping input ──▶ the client has closed, or its time is up
//	we close ───────────▶ connection.close ──▶ its close-ok ──▶ our end of the socket ──▶ dropping input ──▶ the same
//
// A connection at which all is said is none any more for those who count them, and has no session, no buffers and no place: whoever comes when all are taken
// gets that of the one that has been leaving for the longest.

// end says the last word, as the reason asks for, once the session has ended: with that all that the client sent before is carried out and answered, its exclusive queues
// are gone and its messages returned.
func (c *connection) end(reason error) {
	defer c.closeReplies()
	var x *exception
	isException := errors.As(reason, &x)
	clientCloses := !isException && errors.Is(reason, errClientCloses)
	if c.session != nil && !isException && !clientCloses && !errors.Is(reason, errEnded) {
		if errors.Is(reason, errSilent) {
			c.resetOnClose()
		}
		c.setPhase(phaseClosed)
		c.abandon()
	}
	c.closeSession(clientCloses)
	switch {
	case isException:
		c.mu.Lock()
		c.closeLocked(x)
		c.mu.Unlock()
	case clientCloses:
		c.answerClose()
	case !errors.Is(reason, errEnded): // the socket is lost, or it is refused without a word, or with one that is written
		c.setPhase(phaseClosed)
		c.finishWriter(true)
	}
}

// answerClose says close-ok, once for each connection.close.
func (c *connection) answerClose() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.flushConfirms()
	c.encoder().b = (&wire.ConnectionCloseOk{}).AppendFrame(c.out.b, 0)
	if c.phase != phaseClosing { // else ours crossed the client's, which will answer it
		c.phase = phaseClosed
		c.finishing = true
	}
	c.signalWriter()
}

// seeOff keeps the socket open until the client has closed it, or its time is up.
func (c *connection) seeOff() {
	defer c.lost(nil)
	c.mu.Lock()
	c.channels, c.recent, c.confirming, c.due = nil, nil, nil, nil
	c.saidAt = time.Now()
	c.limitLeave()
	closes := c.phase == phaseClosing
	c.mu.Unlock()
	if closes {
		if isTimeout(c.awaitCloseOk()) && c.server.stop.Err() == nil {
			c.resetOnClose()
		}
		c.finishWriter(true)
	}
	c.in.Close()
	var err error
	for dropped := make([]byte, 4<<10); err == nil; {
		_, err = c.socket.Read(dropped)
	}
	<-c.writerDone
	_ = c.socket.Close()
}

// limitLeave sets the deadline for all that is still read and written. Called with mu held, once all is said and again when the server stops.
func (c *connection) limitLeave() {
	limit := c.config.CloseTimeout
	if c.session == nil || c.server.stop.Err() != nil {
		limit = min(limit, c.config.StopTimeout)
	}
	_ = c.socket.SetDeadline(c.saidAt.Add(limit))
}

// awaitCloseOk reads until the client has answered connection.close, or will not: after a malformed frame there are no frames to find any more.
func (c *connection) awaitCloseOk() error {
	for {
		f, ok, err := c.in.Next()
		if err != nil {
			return err
		}
		if !ok {
			if err := c.in.Fill(c.socket); err != nil {
				return err
			}
			continue
		}
		if f.Type != wire.FrameMethod || f.Channel != 0 {
			continue
		}
		switch id, _, _ := wire.SplitMethod(f.Payload); id {
		case wire.IDConnectionCloseOk:
			return nil
		case wire.IDConnectionClose: // both at once: answer, and go on waiting
			c.answerClose()
		}
	}
}

// endOutput tells the client that nothing more will come: in TLS's words, where there are any, and in TCP's.
func (c *connection) endOutput() {
	if t, ok := c.socket.(*tls.Conn); ok {
		_ = t.CloseWrite()
	}
	if half, ok := c.tcp.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite()
	}
}

// resetOnClose makes closing the socket send a TCP reset. It is for a client that has stopped
// responding. After an orderly close that client's next write would succeed, and a message
// published without confirms would vanish unnoticed. After a reset the write fails.
func (c *connection) resetOnClose() {
	if socket, ok := c.tcp.(interface{ SetLinger(seconds int) error }); ok {
		_ = socket.SetLinger(0) // fails only if the socket is closed already
	}
}

// abandon gives the socket up: reads, writes and waits end at once. Any goroutine.
func (c *connection) abandon() {
	c.lost(nil)
	_ = c.tcp.Close() // not TLS's way, which would write, and wait for it
}

// shutdown ends the connection because the server does. Any goroutine.
func (c *connection) shutdown() {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case !c.saidAt.IsZero():
		c.limitLeave()
	case c.phase == phaseOpening:
		c.abandon()
	case c.asked: // close-ok comes
	default:
		c.closeLocked(exceptionf(connectionForced, 0, "broker forced connection closure with reason 'shutdown'"))
	}
}
