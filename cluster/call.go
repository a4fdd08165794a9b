package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"github.com/triagemq/triagemq/transport/mux"
)

// A call is a request and a response between two nodes. A connection carries one call at a time.
// Integers are big-endian.
//
//	request:  uint8 kind, uint32 timeout in milliseconds, uint32 length, body
//	response: uint8 status, uint32 length, body or error text
const (
	callMachine   byte = 1 // handled by Machine.Answer
	callReadIndex byte = 2 // asks the leader for a read index, a uint64
	callFailover  byte = 3 // a failover.Request and its failover.Reply
	callAdmin     byte = 4 // an adminRequest and its adminResponse, as JSON
	callOffer     byte = 5 // a segmentOffer and the segments that the receiver holds, as JSON

	callOK       byte = 0
	callFailed   byte = 1
	callNoLeader byte = 2

	maxCallBytes    = 1 << 20 // for a request or a response
	callTimeout     = 30 * time.Second
	callIdleTimeout = 2 * time.Minute
)

// Call sends a request to another member's Machine.Answer and returns the response. Both are
// limited to 1 MiB.
//
// Call returns replicated.ErrNoSuchServer for an unknown server, the context's error, or an error
// with the text of the remote error. After a connection error, the request may or may not have been
// handled.
func (g *Group) Call(ctx context.Context, server string, request []byte) ([]byte, error) {
	if server == g.self {
		return g.machine.Answer(ctx, g.self, request)
	}
	return g.call(ctx, server, callMachine, request)
}

func (g *Group) call(ctx context.Context, server string, kind byte, request []byte) ([]byte, error) {
	if len(request) > maxCallBytes {
		return nil, fmt.Errorf("a request of %d bytes to another node exceeds the limit of %d", len(request), maxCallBytes)
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := g.calls.get(server)
	if c == nil && err == nil {
		c, err = g.dialForCall(ctx, server)
	}
	if err != nil {
		return nil, err
	}
	response, reusable, err := roundTrip(ctx, c, kind, request)
	if !reusable {
		c.Close()
		if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			// The peer's host may have restarted, which also breaks the idle connections.
			g.calls.discard(server)
		}
		return nil, errors.Join(ctx.Err(), err)
	}
	g.calls.put(server, c)
	return response, err
}

// dialForCall opens a connection for calls. If ctx ends first, the handshake continues, and a later
// call uses the connection. The handshake takes several round trips, so a call with a short timeout
// could otherwise never reach a distant site.
func (g *Group) dialForCall(ctx context.Context, server string) (*mux.Conn, error) {
	type result struct {
		conn *mux.Conn
		err  error
	}
	dialed := make(chan result)
	err := g.spawn(func() {
		c, err := g.dial(g.ctx, server, mux.ProtocolCall)
		select {
		case dialed <- result{c, err}:
		case <-ctx.Done():
			if err == nil {
				g.calls.put(server, c)
			}
		}
	})
	if err != nil {
		return nil, err
	}
	select {
	case r := <-dialed:
		return r.conn, r.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// roundTrip makes one call on c. reusable reports whether c can be used for another call.
func roundTrip(ctx context.Context, c net.Conn, kind byte, request []byte) (response []byte, reusable bool, err error) {
	deadline, _ := ctx.Deadline()
	if err := c.SetDeadline(deadline); err != nil {
		return nil, false, err
	}
	stopInterrupt := context.AfterFunc(ctx, func() { _ = c.SetDeadline(time.Unix(1, 0)) })
	b := append(make([]byte, 0, 9+len(request)), kind)
	b = binary.BigEndian.AppendUint32(b, uint32(max(1, time.Until(deadline).Milliseconds())))
	b = append(binary.BigEndian.AppendUint32(b, uint32(len(request))), request...)
	var status byte
	if _, err = c.Write(b); err == nil {
		status, response, err = readCallResponse(c)
	}
	if !stopInterrupt() || err != nil {
		return nil, false, err
	}
	switch status {
	case callOK:
		return response, true, nil
	case callNoLeader:
		return nil, true, ErrNoLeader
	}
	return nil, true, remoteError{string(response)}
}

// remoteError is an error that another node reported as text.
type remoteError struct{ text string }

func (e remoteError) Error() string { return "the other node replied: " + e.text }

func readCallResponse(c net.Conn) (status byte, response []byte, err error) {
	var header [5]byte
	if _, err := io.ReadFull(c, header[:]); err != nil {
		return 0, nil, err
	}
	response, err = readCallBody(c, header[1:])
	return header[0], response, err
}

func readCallBody(c net.Conn, length []byte) ([]byte, error) {
	size := binary.BigEndian.Uint32(length)
	if size > maxCallBytes {
		return nil, errMalformedFrame
	}
	b := make([]byte, size)
	_, err := io.ReadFull(c, b)
	return b, err
}

// acceptCalls serves calls from other nodes until the listener is closed.
func (g *Group) acceptCalls(l *mux.Listener) {
	for {
		c, err := l.AcceptConn()
		if err != nil {
			return
		}
		g.wg.Go(func() {
			defer c.Close()
			for g.ctx.Err() == nil {
				if err := g.serveCall(c); err != nil {
					return // the caller disconnected or sent a malformed request
				}
			}
		})
	}
}

func (g *Group) serveCall(c *mux.Conn) error {
	if err := c.SetDeadline(time.Now().Add(callIdleTimeout)); err != nil {
		return err
	}
	var header [9]byte
	if _, err := io.ReadFull(c, header[:]); err != nil {
		return err
	}
	timeout := min(time.Duration(binary.BigEndian.Uint32(header[1:]))*time.Millisecond, callTimeout)
	if err := c.SetDeadline(time.Now().Add(timeout + writeTimeout)); err != nil {
		return err
	}
	request, err := readCallBody(c, header[5:])
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(g.ctx, timeout)
	defer cancel()
	status, response := g.dispatchCall(ctx, c.Peer.Server, header[0], request)
	b := append(make([]byte, 0, 5+len(response)), status)
	_, err = c.Write(append(binary.BigEndian.AppendUint32(b, uint32(len(response))), response...))
	return err
}

func (g *Group) dispatchCall(ctx context.Context, from string, kind byte, request []byte) (status byte, response []byte) {
	var err error
	switch kind {
	case callMachine:
		response, err = g.machine.Answer(ctx, from, request)
	case callReadIndex:
		response, err = g.serveReadIndex(ctx)
	case callAdmin:
		response, err = g.serveAdmin(ctx, from, request)
	case callOffer:
		response, err = g.serveOffer(ctx, request)
	case callFailover:
		response, err = g.serveFailoverRequest(ctx, request)
	default:
		err = fmt.Errorf("unknown request kind %d", kind)
	}
	if len(response) > maxCallBytes {
		err = fmt.Errorf("a response of %d bytes exceeds the limit of %d", len(response), maxCallBytes)
	}
	switch {
	case err == nil:
		return callOK, response
	case errors.Is(err, ErrNoLeader):
		return callNoLeader, nil
	}
	text := err.Error()
	return callFailed, []byte(text[:min(len(text), 4<<10)])
}

func (g *Group) serveReadIndex(ctx context.Context) ([]byte, error) {
	index, err := g.leaderReads.Await(ctx)
	if err != nil {
		return nil, err
	}
	return binary.BigEndian.AppendUint64(nil, index), nil
}
