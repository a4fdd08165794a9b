package kafka

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/refusal"
	"github.com/triagemq/triagemq/fsm"
)

const (
	readBufferBytes = 4 << 10
	// pipelinedMax limits a connection's requests that have been started but not answered.
	pipelinedMax = 64
	// crowdedPause slows down a client whose request could not wait, because it will ask again.
	crowdedPause = 250 * time.Millisecond
	// lingerTimeout is how long a client has to read its last response and close its socket.
	lingerTimeout = time.Second
)

// connection is one client's socket.
type connection struct {
	server   *Server
	tcp      net.Conn
	socket   net.Conn // tcp, or TLS on top of it
	secure   bool
	accepted time.Time
	traffic  broker.Traffic

	// ctx ends when nothing more can be done for the client. Its cause says why.
	ctx    context.Context
	cancel context.CancelCauseFunc
	// input ends when no further request may be read, which is also when the server stops.
	input    context.Context
	endInput context.CancelFunc

	// These fields belong to the reader.
	in                        *bufio.Reader
	clientID                  string
	software, softwareVersion string
	greeted                   bool   // the client has sent a request
	isOtherThanKafkaJS        bool   // it has sent one that KafkaJS does not send
	connectedAt               uint64 // see command.TransactionRequest
	lastEnd                   answeredEnd
	unread                    unreadRequests
	cursors                   fetchPlaces
	blockedBatches            blockedBatches
	login

	pipeline   chan *call     // from the reader to the writer
	unanswered sync.WaitGroup // counts the calls that were sent to pipeline
	writer     sync.WaitGroup
	lastWrite  time.Time // belongs to the writer while a call is unanswered, and else to the reader

	// unreachable means that the client has closed the connection, and a response has failed.
	unreachable atomic.Bool
	// isEvicted means that an eviction from a group has been reported, and no join has followed.
	isEvicted atomic.Bool

	allowanceUsed    atomic.Int64
	budgetUsed       [budgetKinds]atomic.Int64
	reading, writing progress
}

func newConnection(s *Server, tcp net.Conn, tlsConfig *tls.Config) *connection {
	c := &connection{server: s, tcp: tcp, socket: tcp, accepted: time.Now(), pipeline: make(chan *call, pipelinedMax)}
	if tlsConfig != nil {
		c.socket, c.secure = tls.Server(tcp, tlsConfig), true
	}
	c.in = bufio.NewReaderSize(countedReader{c}, readBufferBytes)
	c.ctx, c.cancel = context.WithCancelCause(context.Background())
	c.input, c.endInput = context.WithCancel(c.ctx)
	return c
}

// countedReader reads from a connection's socket and counts the traffic.
type countedReader struct{ c *connection }

func (r countedReader) Read(p []byte) (int, error) {
	n, err := r.c.socket.Read(p)
	r.c.traffic.Reads.Add(1)
	r.c.traffic.ReceivedBytes.Add(int64(n))
	return n, err
}

// serve runs the connection until it has ended.
func (c *connection) serve() {
	_ = c.socket.SetWriteDeadline(c.loginDeadline())
	interrupted := make(chan struct{})
	context.AfterFunc(c.input, func() {
		c.interruptRead()
		close(interrupted)
	})
	err := c.readRequests()
	c.cursors.close()
	c.endInput()
	<-interrupted
	close(c.pipeline)
	c.writer.Wait()
	c.cancel(err)
	c.reportEnd(context.Cause(c.ctx))
	if half, ok := c.socket.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite()
	}
	if c.session != nil {
		c.session.Close(c.server.running)
	}
	// Closing a socket that has unread input resets it, and the client may lose the last responses.
	_ = c.tcp.SetReadDeadline(c.lastWrite.Add(lingerTimeout))
	_, _ = io.Copy(io.Discard, c.tcp)
	_ = c.tcp.Close()
}

// abort ends the connection without answering its requests. Any goroutine may call it.
func (c *connection) abort(reason error) {
	c.cancel(reason)
	_ = c.tcp.Close()
}

func (c *connection) readRequests() error {
	if err := c.awaitNode(); err != nil {
		return err
	}
	c.server.node.View(func(s *fsm.State) { c.connectedAt = s.Applied() })
	for c.input.Err() == nil {
		if err := c.awaitRequest(); err != nil {
			return err
		}
		if err := c.serveRequest(); err != nil {
			return err
		}
	}
	return errStopping
}

// awaitRequest waits for the first byte of the next request.
func (c *connection) awaitRequest() error {
	c.allowRead(c.server.config.IdleTimeout)
	began := time.Now()
	_, err := c.in.Peek(1)
	c.unread.notePause(time.Since(began))
	// A client without credentials may open a connection long before it needs it.
	isQuiet := errors.Is(err, os.ErrDeadlineExceeded) && c.input.Err() == nil
	if !isQuiet {
		return err
	}
	if c.session != nil {
		return errIdle
	}
	if err := c.loginQuietClient(); err != nil {
		return err
	}
	return c.awaitRequest()
}

// serveRequest reads one request and runs its handler.
func (c *connection) serveRequest() error {
	if c.bareSASL {
		return c.serveBareSASL()
	}
	h, err := c.readHeader()
	if err != nil {
		return err
	}
	c.greeted = true
	c.isOtherThanKafkaJS = c.isOtherThanKafkaJS || !h.mayBeFromKafkaJS()
	call := &call{ctx: c.ctx, server: c.server, node: c.server.node, header: h, conn: c, api: c.server.apis[h.key]}
	if c.unreachable.Load() && !call.api.pipelined { // Only records with acks=0 still matter.
		_, err := c.in.Discard(h.restBytes)
		return err
	}
	if err := call.begin(); err != nil {
		call.end()
		return err
	}
	c.reviewRefusal()
	if call.api.pipelined {
		c.unanswered.Add(1)
		c.pipeline <- call
		return nil
	}
	if err := call.respond(); err != nil {
		return err
	}
	if call.crowded {
		pause(c.input, crowdedPause)
	}
	return c.refusal
}

// begin checks a request, waits for its turn, reads it and runs its handler.
func (c *call) begin() error {
	conn, a := c.conn, c.api
	c.started = time.Now()
	if limit := c.server.requestBytesMax(a); c.restBytes > limit {
		return closeFor(refusal.TooLarge, "a %s request of %d bytes exceeds the limit of %d", c.key.Name(), c.restBytes, limit)
	}
	if !a.offers(c.version) && a.key != kmsg.ApiVersions {
		return closeFor(refusal.Unsupported, "version %d of %s is not supported; use %d to %d",
			c.version, c.key.Name(), a.versionMin, a.versionMax)
	}
	if !a.needsNoLogin {
		if err := conn.requireLogin(); err != nil {
			return err
		}
	}
	c.who = conn.who
	if a.pipelined {
		if err := c.awaitSend(); err != nil {
			return err
		}
	} else {
		conn.unanswered.Wait()
	}
	conn.allowRead(c.server.config.StallTimeout)
	if !a.offers(c.version) {
		c.version = 0
		c.finish = func() (kmsg.Response, error) { return unsupportedAPIVersions(a), nil }
		_, err := conn.in.Discard(c.restBytes)
		return err
	}
	request, err := c.readRequest()
	if err != nil {
		return err
	}
	c.finish, err = a.start(c, request)
	return err
}

// writeResponses answers the pipelined requests, and ends the connection when its session ends.
func (c *connection) writeResponses() {
	ended := c.session.Done()
	for {
		select {
		case call, ok := <-c.pipeline:
			if !ok {
				return
			}
			if err := call.respond(); err != nil {
				c.abort(err)
			}
			c.unanswered.Done()
		case <-ended:
			c.cancel(fmt.Errorf("%w: %s", errSessionEnded, c.session.EndReason()))
			ended = nil
		}
	}
}

// allowRead sets the deadline for the next reads. Before the login, that is the login's deadline.
func (c *connection) allowRead(timeout time.Duration) {
	deadline := c.loginDeadline()
	if c.session != nil {
		deadline = time.Now().Add(timeout)
	}
	_ = c.socket.SetReadDeadline(deadline)
	if c.input.Err() != nil { // The new deadline may have replaced that of interruptRead.
		c.interruptRead()
	}
}

func (c *connection) interruptRead() { _ = c.socket.SetReadDeadline(time.Unix(1, 0)) }

// watchForClose calls closed if the client closes its socket. It cannot see past a read buffer's
// worth of further requests. The reader must not read until it has called stop.
func (c *connection) watchForClose(closed func()) (stop func()) {
	_ = c.socket.SetReadDeadline(time.Time{})
	var watcher sync.WaitGroup
	watcher.Go(func() {
		_, err := c.in.Peek(c.in.Size())
		if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			closed()
		}
	})
	return func() {
		c.interruptRead()
		watcher.Wait()
	}
}

// pause waits for a duration, or until ctx ends.
func pause(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}
