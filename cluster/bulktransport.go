package cluster

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/cluster/bulk"
	"github.com/triagemq/triagemq/cluster/guard"
	"github.com/triagemq/triagemq/transport/mux"
)

// bulkTransport sends and receives log entries and large commands with the protocol of package
// bulk. Raft (through guard.Hooks.Send) and SendAhead use it to send, and it passes received
// AppendEntries requests to guard.Transport.
//
// A server with version 0.2 refuses the protocol, and receives all requests through Raft's normal
// transport.
type bulkTransport struct {
	layer *streamLayer

	mu           sync.Mutex                    // guards the fields below
	idle         map[raft.ServerID][]*bulkConn // the most recently used connection is last
	refused      map[raft.ServerID]time.Time   // when each server last refused the protocol
	lacksNotices map[raft.ServerID]bool        // see takesNotices
}

// bulkIdleMax is the number of idle connections to one server that are kept. Replication needs one,
// and each SendAhead needs another.
const bulkIdleMax = 1 + maxConcurrentSendAheads

// bulkConn is an outbound connection of a bulkTransport.
type bulkConn struct {
	*bulk.Sender
	c        *trackedConn
	lastUsed time.Time
}

// bulkRetryInterval is how long the protocol is avoided after a server has refused it. The server
// may be upgraded at any time.
const bulkRetryInterval = 10 * time.Second

// bulkTrustedIdle is how long an idle connection is reused without a system call that checks it.
// A connection that was idle for longer may have timed out during a partition, and
// guard.PastBroken does not retry after a timeout.
const bulkTrustedIdle = time.Second

func newBulkTransport(layer *streamLayer) *bulkTransport {
	return &bulkTransport{
		layer: layer, idle: map[raft.ServerID][]*bulkConn{},
		refused: map[raft.ServerID]time.Time{}, lacksNotices: map[raft.ServerID]bool{},
	}
}

// send sends an AppendEntries request, and its commit notice if the server takes notices. It
// implements guard.Hooks.Send.
func (t *bulkTransport) send(id raft.ServerID,
	req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse, notice guard.Notice,
) error {
	if !t.takesNotices(id) {
		notice = nil
	}
	err := t.request(context.Background(), id, func(s *bulkConn) error {
		s.SetDistant(t.layer.g.isInOtherSite(id))
		err := s.AppendWithNotice(req, resp, notice)
		if err == nil {
			t.setTakesNotices(id, s.TakesNotices())
		}
		return err
	})
	switch {
	case errors.Is(err, guard.ErrUnsupported):
		t.setTakesNotices(id, false)
	case errors.Is(err, bulk.ErrTooLarge):
		return guard.ErrUnsupported
	}
	return err
}

// takesNotices reports whether a commit notice may follow a request to the server on the same
// connection. That is assumed until the server shows that it is too old. An old server responds to
// the request and then closes the connection, so a wrong guess costs only a new connection.
func (t *bulkTransport) takesNotices(id raft.ServerID) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return !t.lacksNotices[id]
}

func (t *bulkTransport) setTakesNotices(id raft.ServerID, takes bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lacksNotices[id] = !takes
}

// request calls do with a connection to the server, and interrupts it when ctx is done. The server
// may have closed an idle connection, so callers use guard.PastBroken.
func (t *bulkTransport) request(ctx context.Context, id raft.ServerID, do func(*bulkConn) error) error {
	s, err := t.get(ctx, id)
	if err != nil {
		return err
	}
	stopInterrupt := context.AfterFunc(ctx, func() { s.c.Close() })
	err = do(s)
	var remote *bulk.RemoteError
	if stopInterrupt() && (err == nil || errors.Is(err, bulk.ErrTooLarge) || errors.As(err, &remote)) {
		t.put(id, s)
	} else {
		s.c.Close()
	}
	return err
}

// get returns an idle connection to a server, or dials a new one.
func (t *bulkTransport) get(ctx context.Context, id raft.ServerID) (*bulkConn, error) {
	for s := t.takeIdle(id); s != nil; s = t.takeIdle(id) {
		idle := time.Since(s.lastUsed)
		if idle < bulkTrustedIdle || idle < bulk.IdleMax/2 && s.c.Quiet() {
			return s, nil
		}
		s.c.Close()
	}
	t.mu.Lock()
	refused := time.Since(t.refused[id]) < bulkRetryInterval
	t.mu.Unlock()
	if refused {
		return nil, guard.ErrUnsupported
	}
	c, err := t.layer.dial(ctx, string(id), mux.ProtocolBulk, dialTimeout)
	if errors.Is(err, mux.ErrProtocol) {
		return nil, t.handleRefusal(ctx, id)
	}
	if err != nil {
		return nil, err
	}
	return &bulkConn{Sender: bulk.NewSender(c, &t.layer.g.aheadCache), c: c}, nil
}

// handleRefusal finds out why a server has refused the protocol, and returns guard.ErrUnsupported
// if it is too old. A server that is starting or stopping refuses Raft's own protocol too.
func (t *bulkTransport) handleRefusal(ctx context.Context, id raft.ServerID) error {
	c, err := t.layer.dial(ctx, string(id), mux.ProtocolRaft, dialTimeout)
	if err != nil {
		return err
	}
	c.Close()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.refused[id] = time.Now()
	return guard.ErrUnsupported
}

// takeIdle returns the idle connection to a server that was used last, or nil.
func (t *bulkTransport) takeIdle(id raft.ServerID) *bulkConn {
	t.mu.Lock()
	defer t.mu.Unlock()
	idle := t.idle[id]
	if len(idle) == 0 {
		return nil
	}
	last := len(idle) - 1
	s := idle[last]
	t.idle[id] = slices.Delete(idle, last, last+1)
	return s
}

func (t *bulkTransport) put(id raft.ServerID, s *bulkConn) {
	s.lastUsed = time.Now()
	t.mu.Lock()
	keep := len(t.idle[id]) < bulkIdleMax
	if keep {
		t.idle[id] = append(t.idle[id], s)
	}
	t.mu.Unlock()
	if !keep {
		s.c.Close()
	}
}

// accept serves requests from other nodes until the listener is closed.
func (t *bulkTransport) accept(l *mux.Listener, to *guard.Transport) {
	g := t.layer.g
	for {
		c, err := l.AcceptConn()
		if err != nil {
			return
		}
		tracked, err := t.layer.track(c, c.Peer.Server)
		if err != nil {
			continue // the layer is closing
		}
		g.wg.Go(func() {
			defer tracked.Close()
			err := bulk.Serve(tracked, to, &g.aheadCache)
			g.log.Trace("a connection for log entries closed", "from", c.Peer.Server, "cause", err)
		})
	}
}
