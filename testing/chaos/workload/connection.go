package workload

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/chaos/history"
	"github.com/triagemq/triagemq/testing/harness"
)

const (
	heartbeat = 10 * time.Second
	// responseGrace is how long a client still waits for responses after its context has ended.
	responseGrace = 5 * time.Second
	// closeTimeout is how long a node may take to acknowledge the close of a connection.
	closeTimeout = 2 * time.Second
	// retryEvery is the pause between attempts to reach a node.
	retryEvery = 100 * time.Millisecond
)

// dialer connects a client to one fixed node.
type dialer struct {
	node Node
	role string // part of the connection name, for operators
	// lifetime is the average time after which a connection is cut, with whatever is in flight. If
	// it is 0, connections are not cut.
	lifetime time.Duration
}

// connection is an AMQP connection that is bound to a context. amqp091-go waits for responses
// without a timeout, and a paused node sends none. The socket is therefore closed responseGrace
// after the context ends, which makes all waiting calls fail.
type connection struct {
	*amqp.Connection
	socket       net.Conn
	stopWatching func() bool // detaches the connection from its context
}

// withConnection calls use with a new connection, if it can open one. It then waits for at least
// retryEvery.
func (d dialer) withConnection(ctx context.Context, use func(*connection)) {
	if conn, err := d.connect(ctx); err == nil {
		use(conn)
		conn.close()
	} else {
		rest(ctx, d.node.extraPause)
	}
	rest(ctx, retryEvery)
}

func (d dialer) connect(ctx context.Context) (*connection, error) {
	c := &connection{}
	conn, err := amqp.DialConfig(d.node.URL, amqp.Config{
		Heartbeat:  heartbeat,
		Properties: amqp.Table{"connection_name": d.role + " on " + d.node.Name},
		Dial: func(network, addr string) (net.Conn, error) {
			socket, err := harness.Dial(network, addr)
			if err != nil {
				return nil, err
			}
			cut := func() { _ = socket.Close() }
			c.socket, c.stopWatching = socket, context.AfterFunc(ctx, func() { time.AfterFunc(responseGrace, cut) })
			if d.lifetime > 0 {
				// The jitter keeps connections from being cut at the same moment.
				time.AfterFunc(d.lifetime/2+rand.N(d.lifetime), cut)
			}
			return socket, nil
		},
	})
	if err != nil {
		if c.socket != nil {
			c.stopWatching()
			_ = c.socket.Close()
		}
		return nil, err
	}
	c.Connection = conn
	return c, nil
}

// close closes the connection. It may be called more than once.
func (c *connection) close() {
	c.stopWatching()
	timer := time.AfterFunc(closeTimeout, func() { _ = c.socket.Close() })
	defer timer.Stop()
	_ = c.Close() // An error means that the connection is already closed.
}

// outcome classifies the result of a synchronous request. A channel exception is a refusal, so the
// request had no effect. After a lost connection, the request is indeterminate.
func (c *connection) outcome(err error) history.Type {
	var e *amqp.Error
	switch {
	case err == nil:
		return history.OK
	// amqp091-go marks the connection as closed before it fails any request.
	case errors.As(err, &e) && e.Server && !c.IsClosed():
		return history.Fail
	}
	return history.Info
}

// errClientClosed is recorded if a connection ended without a reported reason.
var errClientClosed = errors.New("the client closed the connection")

// closeReason returns the error that a NotifyClose channel has received, or errClientClosed.
func closeReason(closed <-chan *amqp.Error) error {
	select {
	case e := <-closed:
		if e != nil {
			return e
		}
	default:
	}
	return errClientClosed
}
