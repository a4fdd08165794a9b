package client

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// reconnectingConn maintains one connection to the cluster, and connects to any available node when
// that connection ends. Publishers and consumers use separate connections, because a broker that is
// low on memory stops reading from publishers, and acks must not be stuck behind their messages.
//
// Callers wait for a connection, open their channels on it, and start over when it ends. Channels
// are never restored implicitly.
type reconnectingConn struct {
	client *Client
	start  sync.Once

	mu      sync.Mutex  // guards the fields below
	conn    *connection // nil while disconnected
	lastErr error       // error of the latest connection or attempt
	changed chan struct{}
}

func newReconnectingConn(c *Client) *reconnectingConn {
	return &reconnectingConn{client: c, changed: make(chan struct{})}
}

// await waits for an open connection. If ctx ends first, the error includes the reason that there
// is none.
func (rc *reconnectingConn) await(ctx context.Context) (*connection, error) {
	return rc.wait(ctx, func(error) bool { return false })
}

// awaitUnlessRefused is like await, but fails immediately if the broker refuses the login, because
// retrying a wrong password does not help.
func (rc *reconnectingConn) awaitUnlessRefused(ctx context.Context) (*connection, error) {
	return rc.wait(ctx, func(failure error) bool { return errors.Is(failure, ErrRefused) })
}

func (rc *reconnectingConn) wait(ctx context.Context, isFatal func(failure error) bool) (*connection, error) {
	rc.start.Do(func() { rc.client.spawn(rc.run) })
	for {
		rc.mu.Lock()
		conn, failure, changed := rc.conn, rc.lastErr, rc.changed
		rc.mu.Unlock()
		switch {
		case ctx.Err() != nil:
			return nil, rc.withConnectError(fmt.Errorf("client: %w", context.Cause(ctx)))
		case conn != nil && conn.Err() == nil: // run may not have noticed the end yet
			return conn, nil
		case isFatal(failure):
			return nil, fmt.Errorf("client: %w", failure)
		}
		select {
		case <-changed:
		case <-ctx.Done():
		case <-rc.client.ctx.Done():
			return nil, ErrClosed
		}
	}
}

// do runs an idempotent operation on the connection. If the connection is lost during the
// operation, it runs the operation again on the next one.
func (rc *reconnectingConn) do(ctx context.Context, operation func(*connection) error) error {
	for {
		conn, err := rc.awaitUnlessRefused(ctx)
		if err != nil {
			return err
		}
		if err = operation(conn); err == nil || errors.Is(err, ErrRefused) || ctx.Err() != nil || conn.Err() == nil {
			return err
		}
	}
}

// withConnectError adds to err the reason that the client is disconnected. It returns err unchanged
// if the client is connected.
func (rc *reconnectingConn) withConnectError(err error) error {
	rc.mu.Lock()
	defer rc.mu.Unlock()
	if rc.conn != nil {
		return err
	}
	if reason := errors.Join(append(rc.client.endpoints.pendingErrors(time.Now()), rc.lastErr)...); reason != nil {
		return fmt.Errorf("%w; not connected to the cluster: %w", err, reason)
	}
	return err
}

func (rc *reconnectingConn) set(conn *connection, failure error) {
	rc.mu.Lock()
	defer rc.mu.Unlock()
	rc.conn, rc.lastErr = conn, failure
	close(rc.changed)
	rc.changed = make(chan struct{})
}

// run connects, restores the topology and waits for the connection to end, repeatedly, until ctx
// ends.
func (rc *reconnectingConn) run(ctx context.Context) {
	// Open waits for the first consumeConn and returns a refusal to its caller, so that refusal is
	// not logged.
	opening := rc == rc.client.consumeConn
	for failures := 0; ctx.Err() == nil; {
		conn, err := rc.open(ctx, failures)
		if err != nil {
			failures++
			rc.set(nil, err)
			if ctx.Err() == nil && !(opening && errors.Is(err, ErrRefused)) {
				rc.client.conf.Logger.Warn("client: cannot connect to the cluster, retrying", "attempts", failures, "error", err)
			}
			sleep(ctx, rc.client.reconnectDelay(failures))
			continue
		}
		failures, opening = 0, false
		if rc == rc.client.publishConn {
			// The cached checks were made before this connection, and the virtual host may have
			// been recreated since.
			rc.client.existence.invalidate("")
		}
		rc.set(conn, nil)
		rc.monitor(ctx, conn)
	}
}

func (rc *reconnectingConn) open(ctx context.Context, failures int) (*connection, error) {
	conn, err := rc.client.connect(ctx, failures)
	if err != nil {
		return nil, err
	}
	if err := rc.client.restoreTopology(ctx, conn); err != nil {
		now, cancel := context.WithCancel(ctx)
		cancel()
		_ = conn.Close(now) // the broker may be unresponsive, so do not wait for close-ok
		return nil, err
	}
	return conn, nil
}

// monitor waits for the connection to end, and renews its credentials in the meantime. It ends the
// connection if its cluster is superseded.
func (rc *reconnectingConn) monitor(ctx context.Context, conn *connection) {
	renewal := credentialRenewal{client: rc.client, conn: conn, login: conn.login}
	renew := time.NewTimer(renewal.delay(time.Now()))
	defer renew.Stop()
	for {
		superseded, changed := rc.client.superseded.has(conn.Server.ClusterID)
		if superseded {
			conn.Abort(errSuperseded)
		}
		select {
		case <-changed:
		case <-conn.Done():
			rc.set(nil, conn.Err())
			if ctx.Err() == nil {
				rc.client.endpoints.record(conn.addr, true, time.Now())
				rc.client.conf.Logger.Info("client: connection lost, reconnecting", "addr", conn.addr, "error", conn.Err())
			}
			return
		case <-renew.C:
			renewal.run(ctx)
			renew.Reset(renewal.delay(time.Now()))
		case <-ctx.Done():
			rc.set(nil, ErrClosed)
			closeCtx, cancel := context.WithTimeout(context.Background(), closeTimeout)
			defer cancel()
			_ = conn.Close(closeCtx) // best effort
			return
		}
	}
}

// closeTimeout limits the wait for the broker's reply when a channel, consumer or connection is
// closed.
const closeTimeout = time.Second

// sleep waits for d or until ctx ends.
func sleep(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
}
