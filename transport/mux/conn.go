package mux

import (
	"net"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Conn is a peer connection that has completed its handshake.
type Conn struct {
	net.Conn
	Peer Identity

	keys [][]byte // the keys with which it was authenticated
	port *Port
	once sync.Once
}

// Close closes the connection. Later calls do nothing.
func (c *Conn) Close() (err error) {
	c.once.Do(func() {
		c.port.untrack(c)
		err = c.Conn.Close()
	})
	return err
}

// keepAlive detects a dead peer on an idle connection, and userTimeout (TCP_USER_TIMEOUT) does so
// while data is unacknowledged. Without the latter, a connection could stay silent after a
// partition has healed for as long as the partition lasted.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: time.Second, Count: 5}

const userTimeout = 8 * time.Second

// retransmitMax caps the kernel's TCP retransmission timeout. By default the timeout doubles on
// each attempt, up to two minutes, so a four-second outage would interrupt traffic for two more
// seconds. The option needs Linux 6.15 or later, and has no effect elsewhere.
const retransmitMax = time.Second

func setSocketOptions(c net.Conn) {
	t, ok := c.(*net.TCPConn)
	if !ok {
		return
	}
	// Errors are ignored. Without these options the connection still works, but failures take
	// longer to detect.
	_ = t.SetNoDelay(true)
	_ = t.SetKeepAliveConfig(keepAlive)
	if raw, err := t.SyscallConn(); err == nil {
		_ = setTCP(raw, optUserTimeout, userTimeout)
		_ = setTCP(raw, optRetransmitMax, retransmitMax)
	}
}

// dialer sets retransmitMax before connecting, so that it also applies to the SYN.
var dialer = net.Dialer{Control: func(_, _ string, raw syscall.RawConn) error {
	_ = setTCP(raw, optRetransmitMax, retransmitMax)
	return nil
}}

// Quiet reports whether an idle connection is still open and has no unread data. Callers check this
// before reusing a connection. A call on one that the peer has closed would fail with an unknown
// outcome, and so could not be retried.
//
// For TLS, Quiet checks the underlying connection. Session tickets are disabled, so TLS sends
// nothing while it is idle.
func (c *Conn) Quiet() bool { return quiet(c.Conn) }

func quiet(c net.Conn) bool {
	if session, ok := c.(interface{ NetConn() net.Conn }); ok {
		c = session.NetConn()
	}
	if c, ok := c.(interface{ Quiet() bool }); ok { // a simulated connection; see Network
		return c.Quiet()
	}
	t, ok := c.(*net.TCPConn)
	if !ok {
		return false
	}
	raw, err := t.SyscallConn()
	if err != nil {
		return false
	}
	open := false
	// raw.Read would fail once the deadline of the connection's last use has passed.
	err = raw.Control(func(fd uintptr) {
		var b [1]byte
		_, _, err := unix.Recvfrom(int(fd), b[:], unix.MSG_PEEK|unix.MSG_DONTWAIT)
		open = err == unix.EAGAIN
	})
	return err == nil && open
}
