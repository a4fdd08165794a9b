package cluster

import (
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/triagemq/triagemq/transport/mux"
)

func TestCallConnectionIsReusedOnlyIfItIsLikelyOpen(t *testing.T) {
	withPipeCluster(t, "E1 w1 w2", func(t *testing.T, c *pipeCluster) {
		c.prepare("w2").open()
		g := c.prepare("w1").open().group
		for name, test := range map[string]struct {
			idle           time.Duration
			isOpen, reused bool
		}{
			"an open connection":                           {callReuseMax - time.Second, true, true},
			"a closed connection":                          {0, false, false},
			"a connection that the peer is about to close": {callIdleTimeout - time.Second, true, false},
		} {
			first, err := g.dial(t.Context(), "w2-id", mux.ProtocolCall)
			mustSucceed(t, err)
			first.Conn = checkedConn{first.Conn, test.isOpen}
			pool := callPool{idle: map[string][]idleCallConn{"w2-id": {{first, time.Now().Add(-test.idle)}}}}
			second, err := pool.get("w2-id")
			mustSucceed(t, err)
			first.Close()
			if reused := second == first; reused != test.reused {
				t.Errorf("%s: reused = %t, want %t", name, reused, test.reused)
			}
		}
	})
}

// failingConn looks open, but fails every write.
type failingConn struct {
	net.Conn
	err error
}

func (failingConn) Quiet() bool                 { return true }
func (c failingConn) Write([]byte) (int, error) { return 0, c.err }

// TestResetDiscardsIdleCallConnections checks that a restart of a peer's host fails only one call.
// A timeout says nothing about the other connections, so they are kept.
func TestResetDiscardsIdleCallConnections(t *testing.T) {
	withPipeCluster(t, "E1 w1 w2", func(t *testing.T, c *pipeCluster) {
		c.prepare("w2").open()
		g := c.prepare("w1").open().group
		const server = "a server that only this test calls"
		for failure, wantKept := range map[error]bool{syscall.ECONNRESET: false, os.ErrDeadlineExceeded: true} {
			for range 2 {
				conn, err := g.dial(t.Context(), "w2-id", mux.ProtocolCall)
				mustSucceed(t, err)
				conn.Conn = failingConn{conn.Conn, failure}
				g.calls.put(server, conn)
			}
			if _, err := g.call(t.Context(), server, callReadIndex, nil); err == nil {
				t.Fatalf("the call succeeded, want the error %q", failure)
			}
			other, err := g.calls.get(server)
			mustSucceed(t, err)
			if other != nil {
				other.Close()
			}
			if kept := other != nil; kept != wantKept {
				t.Errorf("after %q, the other connection was kept = %t, want %t", failure, kept, wantKept)
			}
		}
	})
}
