package cluster

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/cluster/bulk"
	"github.com/triagemq/triagemq/cluster/guard"
	"github.com/triagemq/triagemq/transport/mux"
)

// largeRequests are an instance's ways for what has many bytes, see cluster/bulk, with one idle connection to each server: guard.Hooks.Large and SendAhead send, and what
// arrives of raft's goes to guard.Transport.Append. A server of an earlier version refuses the protocol, and gets raft's requests as all others.
type largeRequests struct {
	layer *streamLayer

	mu      sync.Mutex // guards what follows
	idle    map[raft.ServerID]*largeSender
	refused map[raft.ServerID]time.Time // when a server refused the protocol
}

// largeSender is a connection to a server.
type largeSender struct {
	*bulk.Sender
	c     *layerConn
	since time.Time // when it was used last
}

// refusalKept is how long a server is not asked again. It may be upgraded at any time, and one that is only just starting refuses as well.
const refusalKept = 10 * time.Second

func newLargeRequests(layer *streamLayer) *largeRequests {
	return &largeRequests{layer: layer, idle: map[raft.ServerID]*largeSender{}, refused: map[raft.ServerID]time.Time{}}
}

// send is guard.Hooks.Large.
func (a *largeRequests) send(id raft.ServerID, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	err := a.request(context.Background(), id, func(s *largeSender) error { return s.Append(req, resp) })
	if errors.Is(err, bulk.ErrTooLarge) {
		return guard.ErrNotLarge
	}
	return err
}

// request makes one request, and breaks it off when ctx ends.
func (a *largeRequests) request(ctx context.Context, id raft.ServerID, do func(*largeSender) error) error {
	s, err := a.take(ctx, id)
	if err != nil {
		return err
	}
	unbroken := context.AfterFunc(ctx, func() { s.c.Close() })
	err = do(s)
	var answered *bulk.AnsweredError
	if unbroken() && (err == nil || errors.Is(err, bulk.ErrTooLarge) || errors.As(err, &answered)) {
		a.put(id, s)
	} else {
		s.c.Close()
	}
	return err
}

// take returns a connection to a server that nobody uses.
func (a *largeRequests) take(ctx context.Context, id raft.ServerID) (*largeSender, error) {
	a.mu.Lock()
	kept, refused := a.idle[id], time.Since(a.refused[id]) < refusalKept
	delete(a.idle, id)
	a.mu.Unlock()
	if kept != nil {
		if time.Since(kept.since) < bulk.IdleMax/2 && kept.c.Quiet() {
			return kept, nil
		}
		kept.c.Close()
	}
	if refused {
		return nil, guard.ErrNotLarge
	}
	c, err := a.layer.dial(ctx, string(id), mux.ProtocolBulk, dialBound)
	if errors.Is(err, mux.ErrProtocol) {
		a.mu.Lock()
		a.refused[id] = time.Now()
		a.mu.Unlock()
		return nil, guard.ErrNotLarge
	}
	if err != nil {
		return nil, err
	}
	return &largeSender{Sender: bulk.NewSender(c, &a.layer.g.contents), c: c}, nil
}

func (a *largeRequests) put(id raft.ServerID, s *largeSender) {
	s.since = time.Now()
	a.mu.Lock()
	old := a.idle[id]
	a.idle[id] = s
	a.mu.Unlock()
	if old != nil {
		old.c.Close()
	}
}

// accept serves the requests of other nodes until the listener closes.
func (a *largeRequests) accept(l *mux.Listener, to *guard.Transport) {
	g := a.layer.g
	for {
		c, err := l.AcceptConn()
		if err != nil {
			return
		}
		kept, err := a.layer.keep(c, c.Peer.Server)
		if err != nil {
			continue // closing
		}
		g.wg.Go(func() {
			defer kept.Close()
			err := bulk.Serve(kept, largeHandler{to, g.stores.Logs}, &g.contents)
			g.log.Trace("a connection for large requests ended", "from", c.Peer.Server, "cause", err)
		})
	}
}

// largeHandler is bulk.Handler.
type largeHandler struct {
	to  *guard.Transport
	log *guard.LogStore
}

func (h largeHandler) Buffer(size int) []byte { return h.log.Buffer(size) }

func (h largeHandler) Append(req *raft.AppendEntriesRequest) (*raft.AppendEntriesResponse, error) {
	return h.to.Append(req)
}
