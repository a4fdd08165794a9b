package client

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// line keeps one connection to the cluster: when it ends, another is made, to whichever node answers. Publishers and consumers have one each: a broker that is short
// of memory stops reading the sockets of publishers, and acknowledgements must not wait behind them.
//
// Those who use it wait for a connection, open their channels on it, and come again when it has ended: nothing is restored behind their backs.
type line struct {
	c     *Client
	start sync.Once

	mu      sync.Mutex  // guards what follows
	conn    *connection // nil while there is none
	failure error       // of the latest attempts
	changed chan struct{}
}

func newLine(c *Client) *line { return &line{c: c, changed: make(chan struct{})} }

// await returns a live connection, however long it takes; after ctx's end, why there is none.
func (l *line) await(ctx context.Context) (*connection, error) {
	return l.wait(ctx, func(error) bool { return false })
}

// reach is await for who need not wait where the broker refuses this client: a wrong password does not get better.
func (l *line) reach(ctx context.Context) (*connection, error) {
	return l.wait(ctx, func(failure error) bool { return errors.Is(failure, ErrRefused) })
}

func (l *line) wait(ctx context.Context, hopeless func(failure error) bool) (*connection, error) {
	l.start.Do(func() { l.c.spawn(l.run) })
	for {
		l.mu.Lock()
		conn, failure, changed := l.conn, l.failure, l.changed
		l.mu.Unlock()
		switch {
		case ctx.Err() != nil:
			return nil, l.explain(fmt.Errorf("client: %w", context.Cause(ctx)))
		case conn != nil && conn.Err() == nil: // else run is about to see that it has ended
			return conn, nil
		case hopeless(failure):
			return nil, fmt.Errorf("client: %w", failure)
		}
		select {
		case <-changed:
		case <-ctx.Done():
		case <-l.c.ctx.Done():
			return nil, ErrClosed
		}
	}
}

// carryOut takes a step that may be taken twice: again on the next connection, where one was lost in the middle.
func (l *line) carryOut(ctx context.Context, step func(*connection) error) error {
	for {
		conn, err := l.reach(ctx)
		if err != nil {
			return err
		}
		if err = step(conn); err == nil || errors.Is(err, ErrRefused) || ctx.Err() != nil || conn.Err() == nil {
			return err
		}
	}
}

// explain adds why there is no connection, where there is none, to an error that came of it.
func (l *line) explain(err error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conn != nil {
		return err
	}
	if why := errors.Join(append(l.c.endpoints.silent(time.Now()), l.failure)...); why != nil {
		return fmt.Errorf("%w; there is no connection to the cluster: %w", err, why)
	}
	return err
}

func (l *line) set(conn *connection, failure error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conn, l.failure = conn, failure
	close(l.changed)
	l.changed = make(chan struct{})
}

// run is the life of the line: connect, restore the topology, wait for the end, again.
func (l *line) run(ctx context.Context) {
	opening := l == l.c.working // Open waits for it, and returns a refusal itself
	for failures := 0; ctx.Err() == nil; {
		conn, err := l.open(ctx)
		if err != nil {
			failures++
			l.set(nil, err)
			if ctx.Err() == nil && !(opening && errors.Is(err, ErrRefused)) {
				l.c.conf.Logger.Warn("client: no connection to the cluster, trying again", "attempts", failures, "error", err)
			}
			pause(ctx, l.c.conf.Reconnect.pause(failures))
			continue
		}
		failures, opening = 0, false
		if l == l.c.publishing {
			l.c.found.forget("") // of another node, and perhaps of another life of the virtual host
		}
		l.set(conn, nil)
		l.attend(ctx, conn)
	}
}

func (l *line) open(ctx context.Context) (*connection, error) {
	conn, err := l.c.connect(ctx)
	if err != nil {
		return nil, err
	}
	if err := l.c.restore(ctx, conn); err != nil {
		now, cancel := context.WithCancel(ctx)
		cancel()
		_ = conn.Close(now) // it may be open, and silent: no waiting for a goodbye
		return nil, err
	}
	return conn, nil
}

// attend waits for the end of the connection, and renews its secret meanwhile.
func (l *line) attend(ctx context.Context, conn *connection) {
	renew := conn.renewal()
	defer renew.Stop()
	for {
		select {
		case <-conn.Done():
			l.set(nil, conn.Err())
			if ctx.Err() == nil {
				l.c.endpoints.note(conn.addr, true, time.Now())
				l.c.conf.Logger.Info("client: a connection was lost, making another", "addr", conn.addr, "error", conn.Err())
			}
			return
		case <-renew.C:
			if err := l.c.renew(ctx, conn); err != nil {
				l.c.conf.Logger.Warn("client: the secret of a connection could not be renewed, trying again", "addr", conn.addr, "error", err)
			}
			renew = conn.renewal()
		case <-ctx.Done():
			l.set(nil, ErrClosed)
			bye, cancel := context.WithTimeout(context.Background(), goodbye)
			defer cancel()
			_ = conn.Close(bye) // a courtesy
			return
		}
	}
}

const goodbye = time.Second

func pause(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
}
