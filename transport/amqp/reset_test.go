package amqp

import (
	"crypto/tls"
	"net"
	"testing"
	"time"

	"github.com/triagemq/triagemq/transport/wire"
)

// TestHeartbeatTimeoutResets checks that the first write after a heartbeat timeout fails. After an
// orderly close the client's kernel would accept that write, and the message would vanish.
func TestHeartbeatTimeoutResets(t *testing.T) {
	if testing.Short() {
		t.Skip("takes the two seconds that two missed heartbeats take")
	}
	a := newAuthority(t)
	plain := serve(t, newFakeBroker(), testConfig())
	secured := serveTLS(t, newFakeBroker(), testConfig(), a.server())
	clients := map[*Server]net.Conn{
		plain:   dial(t, plain),
		secured: tls.Client(dial(t, secured), &tls.Config{RootCAs: a.pool, ServerName: "127.0.0.1"}),
	}
	for _, conn := range clients {
		p := &peer{t: t, conn: conn, in: wire.NewReader()}
		p.play("protocol")
		p.play("0 connection.start-ok Mechanism=PLAIN Response=:guest:guest")
		tune := (&wire.ConnectionTuneOk{ChannelMax: 1, FrameMax: 4096, Heartbeat: 1}).AppendFrame(nil, 0)
		p.send((&wire.ConnectionOpen{VirtualHost: "/"}).AppendFrame(tune, 0))
		p.await(wire.IDConnectionOpenOk)
	}
	for s, conn := range clients {
		expectReset(t, s, conn)
	}
}

// TestUnansweredCloseResets covers a client that never reads the broker's connection.close.
func TestUnansweredCloseResets(t *testing.T) {
	config := testConfig()
	config.CloseTimeout = 10 * time.Millisecond
	p, _, s := openFake(t, config, nil)
	p.send((&wire.ChannelOpen{}).AppendFrame(nil, 1)) // it is open already: a connection error
	expectReset(t, s, p.conn)
}

// expectReset waits until the server has dropped its only client, whose next write must then fail.
func expectReset(t *testing.T, s *Server, client net.Conn) {
	t.Helper()
	waitFor(t, "the server to close the socket", func() bool { return len(s.sockets()) == 0 })
	if _, err := client.Write(wire.AppendHeartbeat(nil)); err == nil {
		t.Errorf("%T: a write succeeded after the server had dropped the connection", client)
	}
}
