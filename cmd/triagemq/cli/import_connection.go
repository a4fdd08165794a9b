package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

const (
	importHeartbeat = 10 * time.Second

	// After an interrupt, the connections stay open for this long so that the current batch can
	// finish. The source outlives the target, because messages may have to be put back.
	targetGrace = 5 * time.Second
	sourceGrace = 15 * time.Second
)

// importConnection is an AMQP connection to one virtual host of the source or the target.
type importConnection struct {
	*amqp.Connection
	socket *pausableSocket
	vhost  string
	user   string
	stop   func() bool // stops waiting for an interrupt
}

// dialForImport connects to a broker. The socket is closed when grace has passed after ctx ends,
// which is the only way to end a call of amqp091-go.
func dialForImport(ctx context.Context, u url.URL, vhost string, grace time.Duration) (*importConnection, error) {
	c := &importConnection{vhost: vhost, user: u.User.Username()}
	var err error
	c.Connection, err = amqp.DialConfig(u.String(), amqp.Config{
		Vhost: vhost, Heartbeat: importHeartbeat, Properties: amqp.Table{"connection_name": "triagemq import-from"},
		Dial: func(network, address string) (net.Conn, error) {
			d := net.Dialer{Timeout: 5 * time.Second}
			conn, err := d.DialContext(ctx, network, address)
			if err != nil {
				return nil, err
			}
			c.socket = &pausableSocket{Conn: conn}
			return c.socket, conn.SetDeadline(time.Now().Add(10 * time.Second)) // the handshake clears it
		},
	})
	if err != nil {
		if c.socket != nil {
			c.socket.Close()
		}
		return nil, fmt.Errorf("%s: %w", u.Host, err)
	}
	c.stop = context.AfterFunc(ctx, func() { time.AfterFunc(grace, func() { c.socket.Close() }) })
	return c, nil
}

// serves reports whether c is an open connection to the virtual host. c may be nil.
func (c *importConnection) serves(vhost string) bool {
	return c != nil && c.vhost == vhost && !c.IsClosed()
}

// close ends the connection. c may be nil or closed already.
func (c *importConnection) close() {
	if c != nil {
		c.stop()
		_ = c.CloseDeadline(time.Now().Add(5 * time.Second)) // an error means that it has ended
	}
}

// lockQueue is an exclusive queue that an import holds on both brokers. It keeps a second import
// out. It also makes a new connection wait until the broker has cleaned up after the previous one,
// so that no transaction or unacknowledged message of that connection turns up later.
const lockQueue = journalPrefix + "lock"

func (c *importConnection) lock() error {
	ch, err := c.Channel()
	if err != nil {
		return err
	}
	defer ch.Close()
	if _, err = ch.QueueDeclare(lockQueue, false, false, true, false, nil); replyCode(err) == amqp.ResourceLocked {
		return fmt.Errorf("another import is using this virtual host, or has just ended: %w", err)
	}
	return err
}

// inspect returns the current number of ready messages and consumers of a queue.
func (c *importConnection) inspect(queue string) (amqp.Queue, error) {
	ch, err := c.Channel()
	if err != nil {
		return amqp.Queue{}, err
	}
	defer ch.Close()
	return ch.QueueDeclarePassive(queue, true, false, false, false, nil)
}

// sameBroker reports whether two connections lead to the same virtual host of the same cluster.
func sameBroker(a, b *importConnection) bool {
	ch, err := a.Channel()
	if err != nil {
		return false
	}
	defer ch.Close()
	probe, err := ch.QueueDeclare("", false, false, true, false, nil)
	if err != nil {
		return false
	}
	defer ch.QueueDelete(probe.Name, false, false, false)
	_, err = b.inspect(probe.Name)
	return replyCode(err) == amqp.ResourceLocked
}

// connectSource opens and locks the source's virtual host, unless it is open.
func (m *migration) connectSource(ctx context.Context, vhost string) (err error) {
	if m.source.serves(vhost) {
		return nil
	}
	m.source.close()
	if m.source, err = dialForImport(ctx, m.from.amqp, vhost, sourceGrace); err != nil {
		return fmt.Errorf("the source broker: %w", err)
	}
	// A login that may only read queues can import without the lock.
	if err := m.source.lock(); err != nil && !isFinal(err) {
		m.source.close()
		return fmt.Errorf("the source broker: %w", err)
	}
	return nil
}

// connectTarget opens and locks the virtual host on any node of this cluster, unless it is open.
func (m *migration) connectTarget(ctx context.Context, vhost string) error {
	if m.target.serves(vhost) {
		return nil
	}
	m.target.close()
	var errs []error
	for _, address := range m.here {
		u, err := url.Parse(address)
		if err != nil {
			return err
		}
		if m.to.user != "" {
			u.User = url.UserPassword(m.to.user, m.to.password)
		}
		if u.User == nil {
			u.User = url.UserPassword(defaultLogin, defaultLogin)
		}
		u.Path, m.publisher = "", u.User.Username()
		if m.target, err = dialForImport(ctx, *u, vhost, targetGrace); err != nil {
			errs = append(errs, err)
			continue
		}
		if err = m.target.lock(); replyCode(err) == amqp.ResourceLocked && sameBroker(m.target, m.source) {
			err = finalError{errors.New("the source is this cluster itself")}
		}
		if err != nil {
			m.target.close()
		}
		return err
	}
	return errors.Join(errs...)
}

func (m *migration) disconnect() {
	m.source.close()
	m.target.close()
}

// pausableSocket lets the import stop reading from a broker. amqp091-go buffers deliveries without
// a limit, and RabbitMQ has no prefetch limit in bytes, so only TCP can hold large messages back.
type pausableSocket struct {
	net.Conn
	paused   sync.Mutex // locked while reads are paused
	received atomic.Int64
}

// Read implements net.Conn.
func (s *pausableSocket) Read(b []byte) (int, error) {
	if !s.paused.TryLock() {
		s.paused.Lock()
		// The heartbeat deadline may have passed during the pause. If this fails, so does the read.
		_ = s.SetReadDeadline(time.Now().Add(2 * importHeartbeat))
	}
	s.paused.Unlock()
	n, err := s.Conn.Read(b)
	s.received.Add(int64(n))
	return n, err
}

// finalError marks an error that another attempt would not cure.
type finalError struct{ error }

func (e finalError) Unwrap() error { return e.error }

// isFinal reports whether another attempt would fail in the same way.
func isFinal(err error) bool {
	switch replyCode(err) {
	case amqp.AccessRefused, amqp.NotFound, amqp.PreconditionFailed, amqp.NotAllowed, amqp.NotImplemented:
		return true
	}
	return errors.As(err, new(finalError))
}

// replyCode is the code with which a broker closed a channel or connection, or 0 for other errors.
func replyCode(err error) int {
	if e := (*amqp.Error)(nil); errors.As(err, &e) && e.Server {
		return e.Code
	}
	return 0
}

// whyClosed replaces an error that only says that a channel is closed by the broker's reason.
func whyClosed(err error, closed <-chan *amqp.Error) error {
	if !errors.Is(err, amqp.ErrClosed) && !errors.As(err, new(*net.OpError)) {
		return err
	}
	select {
	case why := <-closed:
		if why != nil {
			return why
		}
	case <-time.After(time.Second):
	}
	return err
}
