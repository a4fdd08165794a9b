package nemesis

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

const (
	locateEvery    = 500 * time.Millisecond
	relayDialBound = time.Second
)

// place is where a node listens.
type place struct{ amqp, http string }

// relays give each node addresses on loopback that stay, and pass connections on to where the node is now: a pod comes back under another address.
type relays struct {
	work sync.WaitGroup

	mu     sync.Mutex // guards places
	places map[string]place
}

// Discover is Attach for the nodes that entry tells of, wherever they go until the arena is closed.
func Discover(ctx context.Context, entry *harness.Node) (*Arena, error) {
	st, err := entry.Status(ctx)
	if err != nil {
		return nil, err
	}
	a, r := Attach(), &relays{places: map[string]place{}}
	life, end := context.WithCancel(context.Background())
	a.relays, a.closers = r, append(a.closers, func() error {
		end()
		r.work.Wait()
		return nil
	})
	for _, n := range st.Nodes {
		r.note(n.ID, place{n.AMQP, n.HTTP})
		amqp, err1 := r.listen(life, func() string { return r.placeOf(n.ID).amqp })
		http, err2 := r.listen(life, func() string { return r.placeOf(n.ID).http })
		if err := errors.Join(err1, err2); err != nil {
			return nil, errors.Join(err, a.Close())
		}
		a.Cluster.Nodes = append(a.Cluster.Nodes, &harness.Node{Name: n.ID, AMQP: amqp, HTTP: http, Login: entry.Login, VirtualHost: entry.VirtualHost})
	}
	r.work.Go(func() { r.locate(life, append([]*harness.Node{entry}, a.Cluster.Nodes...)) })
	return a, nil
}

// placeOf is where a node itself listens.
func (a *Arena) placeOf(n *harness.Node) place {
	if a == nil || a.relays == nil {
		return place{n.AMQP, n.HTTP}
	}
	return a.relays.placeOf(n.Name)
}

func (r *relays) placeOf(node string) place {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.places[node]
}

func (r *relays) note(node string, p place) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.places[node] = place{p.amqp, strings.TrimPrefix(p.http, "http://")}
}

// locate asks one after the other where the nodes are.
func (r *relays) locate(ctx context.Context, sources []*harness.Node) {
	tick := time.NewTicker(locateEvery)
	defer tick.Stop()
	for turn := 0; ; turn++ {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		st, err := sources[turn%len(sources)].Status(ctx)
		if err != nil {
			continue
		}
		for _, n := range st.Nodes {
			if n.State != "unreachable" && n.AMQP != "" {
				r.note(n.ID, place{n.AMQP, n.HTTP})
			}
		}
	}
}

func (r *relays) listen(ctx context.Context, target func() string) (addr string, err error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	context.AfterFunc(ctx, func() { l.Close() })
	r.work.Go(func() {
		for {
			near, err := l.Accept()
			if errors.Is(err, net.ErrClosed) {
				return
			} else if err == nil {
				r.work.Go(func() { r.pass(ctx, near, target()) })
			}
		}
	})
	return l.Addr().String(), nil
}

// pass copies both ways until either side ends.
func (r *relays) pass(ctx context.Context, near net.Conn, target string) {
	defer near.Close()
	far, err := (&net.Dialer{Timeout: relayDialBound}).DialContext(ctx, "tcp", target)
	if err != nil {
		return
	}
	defer far.Close()
	ctx, end := context.WithCancel(ctx)
	defer end()
	for to, from := range map[net.Conn]net.Conn{near: far, far: near} {
		r.work.Go(func() {
			_, _ = io.Copy(to, from) // the client sees its connection end
			end()
		})
	}
	<-ctx.Done()
}
